package connect

import (
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/lilith/distlock/internal/majority"
)

// This file bounds the memory that a list of servers can make go-redis allocate.

const (
	maxSize      = 16 << 20 // the largest size of a pool or a buffer that a URL may have
	usefulBuffer = 32 << 10 // the default of go-redis, outside of pipelines

	// The pools of a server that hangs fill up, and then take several megabytes. So each of more than
	// manyNodes servers gets small ones.
	manyNodes = 64
	smallPool = 4
)

var isSize = regexp.MustCompile(`_(size|conns|dials)$`).MatchString

// usefulSizes has the most that the command uses of each option for which go-redis allocates in advance. A URL is
// often shared with a service that needs more, so a larger value is lowered, not refused.
var usefulSizes = map[string]int{
	"pool_size":         256,
	"min_idle_conns":    2,
	"read_buffer_size":  usefulBuffer,
	"write_buffer_size": usefulBuffer,
}

// withUsefulSizes applies usefulSizes to the options of a URL, and to their twins for the pool of pipelines. It keeps the
// order, because errors name an option by its number.
func withUsefulSizes(query string) string {
	options := strings.Split(query, "&")
	for i, option := range options {
		parsed, _ := url.ParseQuery(option) // checkOptions has parsed it
		for name := range parsed {
			most, isLimited := usefulSizes[strings.TrimPrefix(name, "pipeline_")]
			if n, _ := strconv.Atoi(parsed.Get(name)); isLimited && n > most {
				options[i] = name + "=" + strconv.Itoa(most)
			}
		}
	}
	return strings.Join(options, "&")
}

// checkCount refuses too long a list of servers.
func checkCount(servers int) error {
	if servers > majority.MaxNodes {
		return fmt.Errorf("it names %d servers, but the limit is %d: three or five are enough", servers, majority.MaxNodes)
	}
	return nil
}
