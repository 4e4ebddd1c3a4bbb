package redistest

import "github.com/redis/go-redis/v9"

// An IdleHook is a go-redis hook that changes nothing.
type IdleHook struct{}

// DialHook implements redis.Hook.
func (IdleHook) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (IdleHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

// ProcessPipelineHook implements redis.Hook.
func (IdleHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
