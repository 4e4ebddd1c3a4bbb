package scripts

import (
	"strconv"
	"strings"
	"sync"
)

// ChannelPrefix begins the name of the channel on which a process is notified.
const ChannelPrefix = "distlock:wake:"

// FenceKey names the fencing counter of a lock: {key}:fence.
func FenceKey(key string) string { return companion(key, ":fence") }

// TombstoneKey names the tombstone of one token of a lock: {key}:dead:token.
func TombstoneKey(key, token string) string { return companionOf(key, ":dead:", token) }

// QueueKey names the queue of processes that wait for a lock: {key}:queue.
func QueueKey(key string) string { return companion(key, ":queue") }

// SuccessKey names the record of the last success of a run: {key}:success.
func SuccessKey(key string) string { return companion(key, ":success") }

// TwinKey names the other lock that has the companions of key: {a} for a, and a for {a}. It returns "" if there is none.
func TwinKey(key string) string {
	switch tag := HashTag(key); key {
	case tag:
		return companion(key, "")
	case "{" + tag + "}":
		return tag
	}
	return ""
}

// WritersKey names the writers that wait for readers: {key}:distlock:writers.
func WritersKey(key string) string { return companion(key, ":distlock:writers") }

// ReadersKey names the readers that wait for their turn: {key}:distlock:readers.
func ReadersKey(key string) string { return companion(key, ":distlock:readers") }

// GuardKey names the marker of the failover guard: prefix + distlock:guard:N. A process that needs fewer replicas
// must not start the guard of the others, so each number has its own.
func GuardKey(prefix string, minReplicas int) string {
	return prefix + "distlock:guard:" + strconv.Itoa(minReplicas)
}

// PromotionKey names the marker of a promotion or a start: prefix + {tag}:distlock:promotion. The tag chooses the server, unless the
// prefix has one.
func PromotionKey(prefix string, tag int) string {
	return prefix + "{" + strconv.Itoa(tag) + "}" + promotionSuffix
}

// PromotionKeyBeside names the marker for a user who may touch only one lock: {key}:distlock:promotion.
func PromotionKeyBeside(key string) string { return companion(key, promotionSuffix) }

const promotionSuffix = ":distlock:promotion"

// PermitKey names a permit of a semaphore: key itself for permit 0, and {key}:distlock:permit:N for the
// others. Each is a lock with companions of its own.
func PermitKey(key string, permit int) string {
	if permit == 0 {
		return key
	}
	return companionOf(key, permitInfix, strconv.Itoa(permit))
}

const permitInfix = ":distlock:permit:"

// companion returns a name beside key that ends in suffix and falls into the same Cluster slot.
func companion(key, suffix string) string { return companionOf(key, suffix, "") }

// companionOf is like companion, with id after the suffix.
func companionOf(key, suffix, id string) string {
	if tag := HashTag(key); len(tag) < len(key) {
		return key + suffix + id // key has a hash tag, which serves both
	}
	if strings.IndexByte(key, '}') < 0 {
		return "{" + key + "}" + suffix + id
	}
	// Braces around this key would end at its own }. A tag that has the same slot serves instead.
	return "{" + slotTags()[Slot(key)] + "}" + key + suffix + id
}

// HashTag returns the part of key that decides about its slot or shard: the text between the
// first { and the first } after it, if there is any, else the whole key (redis.io, "Redis cluster
// specification", Hash tags).
func HashTag(key string) string {
	if open := strings.IndexByte(key, '{'); open >= 0 {
		if size := strings.IndexByte(key[open+1:], '}'); size > 0 {
			return key[open+1 : open+1+size]
		}
	}
	return key
}

const slots = 16384

// slotTags has a short hash tag for each slot. It is made when a key first needs one.
var slotTags = sync.OnceValue(func() []string {
	tags := make([]string, slots)
	for n, found := 0, 0; found < slots; n++ {
		tag := strconv.Itoa(n)
		if slot := Slot(tag); tags[slot] == "" {
			tags[slot] = tag
			found++
		}
	}
	return tags
})

// Slot returns the Cluster slot of key.
func Slot(key string) int { return int(crc16(HashTag(key)) % slots) }

// crc16 is CRC-16/XMODEM, polynomial 0x1021, as the Cluster specification demands.
func crc16(s string) uint16 {
	var crc uint16
	for i := range len(s) {
		crc ^= uint16(s[i]) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return crc
}
