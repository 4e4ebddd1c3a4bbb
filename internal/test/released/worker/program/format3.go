//go:build integration && long

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/lilith/distlock"
)

func init() { kindOption, answerFormat3 = parseKind, answerSinceFormat3 }

func parseKind(kind string) distlock.Option {
	if kind == "shared" {
		return distlock.WithShared()
	}
	n, _ := strconv.Atoi(strings.TrimPrefix(kind, "permits=")) // WithPermits refuses 0
	return distlock.WithPermits(n)
}

func answerSinceFormat3(locker *distlock.Locker, held map[string]*distlock.Handle, request []string) (string, error) {
	switch op, key := request[0], request[1]; op {
	case "permit":
		return strconv.Itoa(held[key].Permit()), nil
	case "list":
		entries, err := locker.List(context.Background(), key)
		var keys []string
		for _, e := range entries {
			keys = append(keys, e.Key)
		}
		return strings.Join(keys, " "), err
	case "detach":
		info, err := held[key].Detach()
		if err != nil {
			return "", err
		}
		text, err := json.Marshal(info)
		return string(text), err
	case "resume":
		var info distlock.Info
		if err := json.Unmarshal([]byte(request[2]), &info); err != nil {
			return "", err
		}
		handle, err := locker.Resume(context.Background(), info, distlock.WithAutoExtend())
		if err != nil {
			return "", err
		}
		held[key] = handle
		return fmt.Sprintf("%d %s", handle.FencingToken(), handle.Token()), nil
	default:
		return "", fmt.Errorf("unknown request %q", op)
	}
}
