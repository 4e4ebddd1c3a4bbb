package topology

import (
	"reflect"
	"runtime"
	"strings"

	"github.com/redis/go-redis/v9"
)

// UsesSentinels reports whether the client asks Sentinels for its master. That includes the client
// of redis.NewFailoverClusterClient, which only its ClusterSlots function tells from a Cluster's.
func (c *Client) UsesSentinels() bool {
	if cluster, is := c.Inner.(*redis.ClusterClient); is && cluster.Options().ClusterSlots != nil {
		slots := runtime.FuncForPC(reflect.ValueOf(cluster.Options().ClusterSlots).Pointer())
		return strings.Contains(slots.Name(), ".NewFailoverClusterClient.")
	}
	return c.Kind == Sentinel
}
