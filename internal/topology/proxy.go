package topology

import (
	"slices"

	"github.com/redis/go-redis/v9"
)

// proxyFailures are what proxies answer in place of a server that they cannot reach.
var proxyFailures = []string{
	// Envoy (redis_proxy/command_splitter_impl.h)
	"no upstream host", "upstream failure", "upstream protocol error",
	// Predixy (Response.cpp), and Codis (proxy/backend.go, proxy/forward.go)
	"no server avaliable", "no server connection avaliable", //nolint:misspell // sic
	"server connection close", "deliver request fail",
	"handle response, backend conn", "handle request, slot is not ready",
}

// IsProxyFailure reports whether err is a proxy's report that its server is away. The script may have run.
func IsProxyFailure(err error) bool {
	return slices.ContainsFunc(proxyFailures, func(text string) bool { return redis.HasErrorPrefix(err, text) })
}
