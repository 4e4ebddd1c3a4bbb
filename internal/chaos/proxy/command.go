package proxy

import (
	"strings"

	"github.com/lilith/distlock/internal/scripts"
)

// commandName returns the name of a request's command in upper case.
func commandName(request []string) string {
	if len(request) == 0 {
		return ""
	}
	return strings.ToUpper(request[0])
}

// IsHandshake reports whether a command only prepares a connection.
func IsHandshake(name string) bool {
	switch name {
	case "HELLO", "CLIENT", "AUTH", "SELECT", "READONLY", "READWRITE", "QUIT":
		return true
	}
	return false
}

// IsWatch reports whether a request only asks whether the server has restarted. A Locker with leases sends one twice a
// second. No call waits for it, so it must not use up a fault that hits a number of requests.
func IsWatch(request []string) bool {
	return len(request) > 1 && (request[1] == scripts.Watch.SHA() || request[1] == scripts.Watch.Source())
}

// isOneWay reports whether the server may send data without a request, or no reply, after a
// command. Replies can then no longer be matched with requests.
func isOneWay(name string) bool {
	switch name {
	case "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR", "PSYNC", "SYNC":
		return true
	}
	return false
}
