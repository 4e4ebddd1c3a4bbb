package deployment

import (
	"cmp"
	"net"
	"regexp"
	"strconv"
	"strings"
)

// Replicas are those of a master, as its INFO lists them. A tool that only reads the data, such as redis-cli --rdb, is
// no replica. Neither is the second connection of a Valkey replica in a full sync, or a slot migration of Redis 8,
// which has no line. A line with the address 0.0.0.0:0 is the placeholder of a service for a replica, because no tool
// connects from there. The scripts count in the same way: see lib/replicas.lua.
type Replicas struct {
	IsKnown   bool // INFO has their number
	Connected int

	// If INFO has no line at all, it may hide them, and each connection counts for both.
	Online  int // of those connected: the full sync is over
	Working int // of those online: they would confirm a write

	Addrs []string // of those online, as far as INFO has them

	// HasPlaceholder means that the numbers may be too high, because a service lists its placeholder also without a replica.
	HasPlaceholder bool
}

var (
	replicaCount = regexp.MustCompile(`(?m)^connected_slaves:(\d+)`)
	replicaLine  = regexp.MustCompile(`(?m)^slave\d+:(.*?)\r?$`)

	// otherLag matches the servers whose lag counts writes or bytes, and so does not show that a replica hangs.
	otherLag = regexp.MustCompile(`(?m)^(kvrocks|dragonfly|garnet)_version:`)
)

// maxLag is the lag in seconds above which a replica is taken to hang. A replica reports to its master once a second.
// One that hangs stays connected for a minute.
const maxLag = 2

// ParseReplicas returns the replicas in an answer to INFO. Working needs the section "server" too, which names the product.
func ParseReplicas(info string) Replicas {
	count := replicaCount.FindStringSubmatch(info)
	if count == nil {
		return Replicas{}
	}
	lines := replicaLine.FindAllStringSubmatch(info, -1)
	connections, _ := strconv.Atoi(count[1])
	listed := cmp.Or(len(lines), connections)
	r := Replicas{IsKnown: true, Connected: listed, Online: listed, Working: listed}
	for _, line := range lines {
		fields := make(map[string]string)
		for field := range strings.SplitSeq(line[1], ",") {
			name, value, _ := strings.Cut(field, "=")
			fields[name] = value
		}
		lag, _ := strconv.Atoi(fields["lag"])
		isPlaceholder := fields["ip"] == "0.0.0.0" && fields["port"] == "0"
		isTool := fields["port"] == "0" && fields["offset"] == "0" && !isPlaceholder // It has acknowledged no write.
		r.HasPlaceholder = r.HasPlaceholder || isPlaceholder
		switch {
		case isTool, fields["type"] == "rdb-channel":
			r.Connected, r.Online, r.Working = r.Connected-1, r.Online-1, r.Working-1
			continue
		case fields["state"] != "online" && fields["state"] != "":
			r.Online, r.Working = r.Online-1, r.Working-1
			continue
		case lag > maxLag && !otherLag.MatchString(info):
			r.Working--
		}
		if fields["ip"] != "" && fields["port"] != "" && fields["port"] != "0" {
			r.Addrs = append(r.Addrs, net.JoinHostPort(fields["ip"], fields["port"]))
		}
	}
	return r
}
