package transport

// For go_redis_test.go.
var (
	ProcessOutsidePools = Server.processOutsidePools
	ReadTimeoutOf       = Server.readTimeout
)
