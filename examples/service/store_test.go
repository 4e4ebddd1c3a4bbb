package main

import (
	"context"
	"net/http"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/memory"
)

func TestAnOrderIsShippedOnlyOnce(t *testing.T) {
	db, shipped := chaos.Embedded(t, 1).Dial()[0].(*redis.Client), 0
	s := newService(t, new(memory.Server), distlock.Config{})
	s.ship = newStore(db).shipOnce(func(context.Context, uint64) error { shipped++; return nil })
	require.Equal(t, http.StatusNoContent, s.post("42"))
	require.Equal(t, http.StatusNoContent, s.post("42"))
	require.Equal(t, 1, shipped)
}
