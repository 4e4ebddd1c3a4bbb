package redistest

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/rig/tcp"
	"github.com/lilith/distlock/internal/test/memnet"
)

// An Answer returns the reply to a request, in the Redis protocol. The first word of a
// request, the command, is in lower case. An empty reply leaves the request unanswered.
// Several calls may run at the same time. forward sends a request to the server behind a
// filter and returns its reply.
type Answer func(request []string, forward func(request []string) string) string

// Break is the reply with which a filter closes the connection instead of answering.
const Break = "break"

// NewMock starts a server without data that answers each request with the result of answer.
// It ends with the test.
func NewMock(tb testing.TB, answer func(request []string) string) (addr string) {
	tb.Helper()
	return listen(tb, func(client net.Conn) {
		for requests := resp.NewScanner(client); ; {
			request := nextRequest(requests)
			if request == nil {
				return
			}
			if _, err := io.WriteString(client, answer(request)); err != nil {
				return
			}
		}
	})
}

// NewFilter starts a server that answers each request with the result of answer, which may
// ask target, "host:port". A connection that subscribes is forwarded as it is from then on.
// The filter ends with the test.
func NewFilter(tb testing.TB, target string, answer Answer) (addr string) {
	tb.Helper()
	return listen(tb, func(client net.Conn) {
		server, err := Dial(context.Background(), "tcp", target)
		if err != nil {
			return
		}
		defer server.Close()
		replies := resp.NewScanner(server)
		forward := func(request []string) string {
			if _, err := io.WriteString(server, resp.Array(request...)); err != nil || !replies.Scan() {
				return ""
			}
			return replies.Text()
		}
		for requests := resp.NewScanner(client); ; {
			request := nextRequest(requests)
			if request == nil {
				return
			}
			if strings.HasSuffix(request[0], "subscribe") {
				_, _ = io.WriteString(server, resp.Array(request...))
				tcp.Join(client, server, func() { copyValues(server, requests) }, func() { copyValues(client, replies) })
				return
			}
			reply := answer(request, forward)
			if reply == Break {
				return
			}
			if _, err := io.WriteString(client, reply); err != nil {
				return
			}
		}
	})
}

// copyValues copies until either side ends.
func copyValues(to io.Writer, from *bufio.Scanner) {
	for from.Scan() {
		if _, err := to.Write(from.Bytes()); err != nil {
			return
		}
	}
}

// listen starts a server that calls serve for each connection. It ends with the test.
func listen(tb testing.TB, serve func(net.Conn)) (addr string) {
	tb.Helper()
	var l *tcp.Listener
	if isVirtual() {
		l = tcp.Serve(memnet.Listen(memnet.NewAddr()), serve)
	} else {
		var err error
		l, err = tcp.Listen(serve)
		require.NoError(tb, err)
	}
	tb.Cleanup(l.Close)
	return l.Addr()
}

// IsScript reports whether a request runs a script.
func IsScript(request []string) bool {
	return strings.HasPrefix(request[0], "eval") || request[0] == "fcall"
}

// nextRequest reads a request and puts its command in lower case. It returns nil at the end.
func nextRequest(requests *bufio.Scanner) []string {
	if !requests.Scan() {
		return nil
	}
	request, _ := resp.ParseRequest(requests.Bytes())
	if len(request) == 0 {
		return nil
	}
	request[0] = strings.ToLower(request[0])
	return request
}
