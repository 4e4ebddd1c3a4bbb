package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/lilith/distlock"
)

// requestTimeout limits the work of a request. Work that hangs would otherwise keep its lock for ever.
const requestTimeout = 10 * time.Second

func (s *service) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders/{id}/ship", s.shipOrder)
	s.probes.register(mux)
	return mux
}

func (s *service) shipOrder(w http.ResponseWriter, r *http.Request) {
	order, err := strconv.ParseUint(r.PathValue("id"), 10, 64) // so that 42 and 042 are one lock
	if err != nil {
		http.Error(w, "the order must be a number", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), requestTimeout) // go on if the client disconnects
	defer cancel()
	ran, err := s.locker.TryDo(ctx, lockOf(order), func(ctx context.Context) error {
		return s.ship(ctx, order)
	}, distlock.WithWait(2*time.Second)) // also outlasts a short stall or a quick restart of Redis
	switch {
	case ran && err == nil:
		w.WriteHeader(http.StatusNoContent)
	case ran:
		s.log.Error("shipping failed", "order", order, "error", err)
		http.Error(w, "the order may or may not be shipped", http.StatusInternalServerError)
	case err == nil:
		http.Error(w, "another request has this order", http.StatusConflict)
	default:
		if !errors.Is(err, distlock.ErrUnavailable) && !errors.Is(err, distlock.ErrRejected) { // sloglock logs outages
			s.log.Warn("order not locked", "order", order, "error", err)
		}
		w.Header().Set("Retry-After", "5")
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	}
}

// lockOf returns the key of an order's lock.
func lockOf(order uint64) string { return fmt.Sprint("order:", order) }
