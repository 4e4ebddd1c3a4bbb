package connect

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// newClient returns a client for a URL, and the address that identifies the server.
func newClient(k kind, raw string, nodeTimeout time.Duration) (client redis.UniversalClient, addr string, err error) {
	if err := checkURL(k, raw); err != nil {
		return nil, "", err
	}
	// A server that refuses a connection is down. By default, go-redis dials it five times and
	// reports a timeout.
	const dials, pause = 1, time.Millisecond
	switch k.flag {
	case "--cluster":
		opts, err := redis.ParseClusterURL(raw)
		if err != nil {
			return nil, "", withoutPassword(raw, err)
		}
		opts.DialerRetries, opts.DialerRetryTimeout = dials, pause
		return redis.NewClusterClient(opts), "", nil
	case "--sentinel":
		opts, err := redis.ParseFailoverURL(raw)
		switch {
		case err != nil:
			return nil, "", withoutPassword(raw, err)
		case opts.MasterName == "":
			return nil, "", errors.New("the master's name is missing: add ?master_name=NAME")
		case opts.ReplicaOnly || opts.RouteByLatency || opts.RouteRandomly:
			return nil, "", errors.New("a lock needs the master: leave out options that read from replicas")
		}
		opts.DialerRetries, opts.DialerRetryTimeout = dials, pause
		// go-redis may keep a Sentinel that hangs unless its reads time out before the dial.
		const readsPerDial = 5
		opts.ReadTimeout = cmp.Or(opts.ReadTimeout, max(nodeTimeout, time.Second))
		opts.DialTimeout = cmp.Or(opts.DialTimeout, readsPerDial*max(opts.ReadTimeout, time.Second))
		return redis.NewFailoverClient(opts), "", nil
	default:
		opts, err := redis.ParseURL(raw)
		if err != nil {
			return nil, "", withoutPassword(raw, err)
		}
		opts.DialerRetries, opts.DialerRetryTimeout = dials, pause
		return redis.NewClient(opts), opts.Addr, nil
	}
}

var errNotURL = errors.New("not a URL such as redis://localhost:6379; " +
	"percent-encode all characters of a password but letters and digits")

// checkURL returns an error for mistakes that go-redis misinterprets. Its errors never quote parts
// of a password.
func checkURL(k kind, raw string) error {
	u, err := url.Parse(raw)
	switch {
	case err != nil, u.Fragment != "", u.Opaque != "":
		return errNotURL
	case u.Scheme == "unix" && k.flag == "--node":
		return nil
	case u.Scheme != "redis" && u.Scheme != "rediss":
		return fmt.Errorf("the scheme must be %s", k.schemes)
	case strings.Contains(u.Host, ","):
		return fmt.Errorf("a URL names one server; %s", k.several)
	case u.Port() != "" && !isPort(u.Port()):
		return errors.New("the port must be from 1 to 65535")
	default:
		return nil
	}
}

func isPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0
}

// withoutPassword replaces an error that may quote a password. A '/', '?' or '#' that is not
// encoded ends the host part, and the parser takes the rest of the password for a port, a path or
// an option.
func withoutPassword(raw string, err error) error {
	_, afterScheme, _ := strings.Cut(raw, "://")
	if end := strings.IndexAny(afterScheme, "/?#"); end >= 0 && strings.Contains(afterScheme[end:], "@") {
		return errNotURL
	}
	return err // it concerns the part after the credentials
}
