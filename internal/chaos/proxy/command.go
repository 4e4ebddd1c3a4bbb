package proxy

import "strings"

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

// isOneWay reports whether the server may send data without a request, or no reply, after a
// command. Replies can then no longer be matched with requests.
func isOneWay(name string) bool {
	switch name {
	case "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR", "PSYNC", "SYNC":
		return true
	}
	return false
}
