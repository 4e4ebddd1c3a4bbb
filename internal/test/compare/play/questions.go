package play

import (
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/test/compare"
)

// This file counts the questions of the watch for restarts. They are a figure of their own, because their number grows
// with each process and each second. Among all requests, they would hide a growth in the requests that calls cause.

// isQuestion reports whether a request is the script of the watch. That is the only one with one key and a single argument
// of several words, which also recognizes it before the server has its source.
func (*server) isQuestion(words []string) bool {
	return strings.HasPrefix(words[0], "eval") && len(words) == 5 && strings.Contains(words[4], " ")
}

// questionWindow is the time over which compare.Questions is averaged.
const questionWindow = 5 * time.Second

// noteQuestion records a question of p, for each of whose Lockers the server may get as many.
func (s *server) noteQuestion(p *process) {
	s.mu.Lock()
	recent := slices.DeleteFunc(s.asked[p], func(at time.Time) bool { return time.Since(at) >= questionWindow })
	s.asked[p] = append(recent, time.Now())
	s.mu.Unlock()
	s.w.atLeast(compare.Questions, float64(len(recent)+1)/questionWindow.Seconds()/float64(1+s.w.setting.extraLockers))
}
