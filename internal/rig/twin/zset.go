package twin

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	lua "github.com/yuin/gopher-lua"
)

// A zset is a sorted set in its order. It is never modified, because a snapshot may share it.
type zset []member

type member struct {
	score float64
	name  string
}

// scoreText returns the score as a script receives it.
func (m member) scoreText() string { return printNumber(lua.LNumber(m.score), 'g', 17) }

func (z zset) names() []string {
	names := make([]string, len(z))
	for i := range z {
		names[i] = z[i].name
	}
	return names
}

// without returns z without the member.
func (z zset) without(name string) zset {
	return slices.DeleteFunc(slices.Clone(z), func(m member) bool { return m.name == name })
}

// with returns z with the member at this score.
func (z zset) with(score float64, name string) zset {
	rest := z.without(name)
	m := member{score, name}
	at, _ := slices.BinarySearchFunc(rest, m, func(a, b member) int {
		return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.name, b.name))
	})
	return slices.Insert(rest, at, m)
}

// zset returns the sorted set at key, empty if there is none, or false if the key has another type.
func (n *Node) zset(key string, nowMS int64) (entry, bool) {
	e, exists := n.keys.find(key, nowMS)
	if !exists {
		return entry{kind: zsetKind}, true
	}
	return e, e.kind == zsetKind
}

// zadd supports one member.
func zadd(n *Node, now time.Duration, args []string) (any, error) {
	score, err := strconv.ParseFloat(args[1], 64)
	if err != nil {
		return nil, Error("ERR value is not a valid float")
	}
	e, ok := n.zset(args[0], now.Milliseconds())
	if !ok {
		return nil, errWrongType
	}
	before := len(e.zset)
	e.zset = e.zset.with(score, args[2])
	n.keys.put(args[0], e, now.Milliseconds())
	return int64(len(e.zset) - before), nil
}

// zrem supports one member.
func zrem(n *Node, now time.Duration, args []string) (any, error) {
	return n.removeMembers(args[0], now.Milliseconds(), func(m member) bool { return m.name == args[1] })
}

// zremRangeByScore supports inclusive bounds.
func zremRangeByScore(n *Node, now time.Duration, args []string) (any, error) {
	low, lowErr := strconv.ParseFloat(args[1], 64)
	high, highErr := strconv.ParseFloat(args[2], 64)
	if lowErr != nil || highErr != nil {
		return nil, Error("ERR min or max is not a float")
	}
	return n.removeMembers(args[0], now.Milliseconds(), func(m member) bool { return low <= m.score && m.score <= high })
}

// removeMembers removes the members that match, and returns their number. It deletes the key with
// the last member.
func (n *Node) removeMembers(key string, nowMS int64, matches func(member) bool) (any, error) {
	e, ok := n.zset(key, nowMS)
	if !ok {
		return nil, errWrongType
	}
	before := len(e.zset)
	if e.zset = slices.DeleteFunc(slices.Clone(e.zset), matches); len(e.zset) == 0 {
		n.keys.remove(key, nowMS)
	} else {
		n.keys.put(key, e, nowMS)
	}
	return int64(before - len(e.zset)), nil
}

func zscore(n *Node, now time.Duration, args []string) (any, error) {
	e, ok := n.zset(args[0], now.Milliseconds())
	if !ok {
		return nil, errWrongType
	}
	for _, m := range e.zset {
		if m.name == args[1] {
			return m.scoreText(), nil
		}
	}
	return nil, redis.Nil
}

// zrange supports indexes, and the option WITHSCORES.
func zrange(n *Node, now time.Duration, args []string) (any, error) {
	withScores := len(args) == 4 && strings.EqualFold(args[3], "withscores")
	if len(args) > 3 && !withScores {
		return nil, errSyntax
	}
	e, ok := n.zset(args[0], now.Milliseconds())
	if !ok {
		return nil, errWrongType
	}
	size := int64(len(e.zset))
	var bounds [2]int64
	for i := range bounds {
		if bounds[i], ok = integer(args[1+i]); !ok {
			return nil, errNoInteger
		}
		if bounds[i] < 0 {
			bounds[i] += size
		}
	}
	list := []any{}
	for i := max(bounds[0], 0); i <= min(bounds[1], size-1); i++ {
		list = append(list, e.zset[i].name)
		if withScores {
			list = append(list, e.zset[i].scoreText())
		}
	}
	return list, nil
}

func publish(n *Node, _ time.Duration, args []string) (any, error) {
	if n.Published == nil {
		return int64(0), nil
	}
	return int64(n.Published(args[0], args[1])), nil
}
