package remedy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/topology"
)

// IsPermissionError reports whether the text of an error of Redis says that the user lacks a right.
func IsPermissionError(text string) bool {
	for _, part := range []string{"NOPERM", "no permissions", "No permissions", "can't run this command"} {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}

// ACLLine returns the command that gives the client's user all rights that locks need.
func ACLLine(c *topology.Client, patterns []string) string {
	words := []string{"ACL SETUSER", cmp.Or(user(c), "default")}
	for _, pattern := range patterns {
		words = append(words, "'~"+pattern+"'")
	}
	words = append(words, "'&"+scripts.ChannelPrefix+"*'",
		"+evalsha +eval +get +set +del +exists +pttl +pexpire +time +info +zadd +zrem +zrange +ping +publish +subscribe")
	if c.Kind == topology.Cluster {
		words = append(words, "'+cluster|shards' '+cluster|slots' +asking")
	}
	return strings.Join(words, " ")
}

func user(c *topology.Client) string {
	switch client := c.Inner.(type) {
	case *redis.Client:
		return client.Options().Username
	case *redis.ClusterClient:
		return client.Options().Username
	case *redis.Ring:
		return client.Options().Username
	}
	return ""
}

// programPart returns how many bytes of a lock's key are probably common to all keys of its program: up to a colon.
func programPart(key string) int {
	if i := strings.IndexByte(key, ':'); i >= 0 {
		return i + 1
	}
	return len(key)
}

// KeyPatterns returns the patterns of the locks whose keys begin with the same bytes as key, and of the keys beside
// them, such as {key}:fence.
func KeyPatterns(key string, common int) []string {
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "'", "?", " ", "?")
	begin, beside := key[:common], scripts.FenceKey(key)
	beside = beside[:strings.Index(beside, begin)+common]
	if common == 0 {
		beside = ""
	}
	return slices.Compact([]string{escape.Replace(begin) + "*", escape.Replace(beside) + "*"})
}
