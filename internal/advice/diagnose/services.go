package diagnose

import (
	"regexp"
	"slices"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
)

// This file has the warnings of the table of services in docs/production.md, for those that can be recognized.

// The host names of services. They count too, because a service may refuse INFO, or change it.
var (
	upstashHost    = regexp.MustCompile(`(?i)\.upstash\.io\.?:\d+$`)
	serverlessHost = regexp.MustCompile(`(?i)\.serverless\.\w+\.cache\.amazonaws\.com(\.cn)?\.?:\d+$`)
)

func (s *settings) hasHost(pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(s.addrs, pattern.MatchString)
}

// isActiveReplica reports whether the server is a KeyDB that accepts writes while it follows another master.
func (s *settings) isActiveReplica() bool { return s.info["role"] == "active-replica" }

// checkService looks for a service that can give a lock two owners, whatever its settings are.
func (s *settings) checkService() *distlock.Finding {
	const (
		conflict  = ": each master can grant the same lock"
		oneMaster = "keep the locks on a database that has only one master"
	)
	onlyIfTolerable := "keep the locks on another server. Or, if two holders are tolerable, " + s.limitHarm() + " and accept the risk"
	isElastiCacheWithoutNodes := s.info["os"] == "Amazon ElastiCache" && s.info["run_id"] == ""
	switch {
	case s.isActiveReplica():
		return finding.SeveralMasters.New("it is an active replica of KeyDB"+conflict, oneMaster)
	case s.info["crdt_config_version"] != "" || s.info["crdt_replid"] != "":
		return finding.SeveralMasters.New("it is an Active-Active database"+conflict, oneMaster)
	case s.info["upstash_version"] != "" || s.hasHost(upstashHost):
		return finding.EventuallyConsistent.New(
			"it is Upstash, which is eventually consistent: a lock can have two holders", onlyIfTolerable)
	case isElastiCacheWithoutNodes || s.hasHost(serverlessHost):
		return finding.ServiceEvicts.New("it is ElastiCache Serverless, which always evicts: "+
			"at its limit of storage, it deletes locks that are held", onlyIfTolerable)
	}
	return nil
}

// checkReadLocks looks for a server whose SET NX replaces a key of another type, such as that of readers.
func (s *settings) checkReadLocks() *distlock.Finding {
	var product string
	switch {
	case s.info["kvrocks_version"] != "":
		product = "Kvrocks"
	case s.info["garnet_version"] != "":
		product = "Garnet"
	default:
		return nil
	}
	return finding.ReadersOverwritten.New("it is "+product+": the SET NX of another lock library overwrites a read lock",
		"take no read lock on a key that another library locks too")
}
