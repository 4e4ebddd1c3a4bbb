package twin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Carry executes a command that the client sent over the wire, and returns the node's reply.
func (w *Wire) Carry(words []string) string {
	switch name := strings.ToLower(words[0]); name {
	case "subscribe":
		return w.change(name, words[1:], true)
	case "unsubscribe":
		return w.change(name, words[1:], false)
	case "psubscribe":
		return w.addPatterns(words[1:])
	case "ping":
		payload := ""
		if len(words) > 1 {
			payload = words[1]
		}
		return push("pong", payload)
	default:
		return fmt.Sprintf("-ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context\r\n", name)
	}
}

// change subscribes to channels or unsubscribes from them. Without channels it unsubscribes from all,
// in the order of subscription. In Redis this order is undefined.
func (w *Wire) change(kind string, channels []string, on bool) string {
	if !on && len(channels) == 0 {
		if len(w.channels) == 0 {
			return "*3\r\n" + bulk(kind) + "$-1\r\n" + w.count()
		}
		channels = slices.Clone(w.channels)
	}
	reply := ""
	for _, channel := range channels {
		w.channels = slices.DeleteFunc(w.channels, func(other string) bool { return other == channel })
		if on {
			w.channels = append(w.channels, channel)
		}
		reply += "*3\r\n" + bulk(kind) + bulk(channel) + w.count()
	}
	return reply
}

// addPatterns subscribes to patterns. The caller decides what they match.
func (w *Wire) addPatterns(patterns []string) (reply string) {
	for _, pattern := range patterns {
		if !slices.Contains(w.patterns, pattern) {
			w.patterns = append(w.patterns, pattern)
		}
		reply += "*3\r\n" + bulk("psubscribe") + bulk(pattern) + w.count()
	}
	return reply
}

func (w *Wire) count() string { return ":" + strconv.Itoa(len(w.channels)+len(w.patterns)) + "\r\n" }

// Hears reports whether the client has subscribed to the channel over this wire.
func (w *Wire) Hears(channel string) bool { return slices.Contains(w.channels, channel) }

// Message returns a message as a node sends it to a subscriber of the channel.
func Message(channel, message string) string { return push("message", channel, message) }

// PatternMessage is like Message, for a subscriber of a pattern that is the channel's name.
func PatternMessage(channel, message string) string {
	return push("pmessage", channel, channel, message)
}

func push(words ...string) string {
	text := "*" + strconv.Itoa(len(words)) + "\r\n"
	for _, word := range words {
		text += bulk(word)
	}
	return text
}

func bulk(s string) string { return "$" + strconv.Itoa(len(s)) + "\r\n" + s + "\r\n" }
