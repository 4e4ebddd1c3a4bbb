package diagnose

import (
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/transport"
)

const useKnownClient = "give the go-redis client itself, or a struct that embeds it"

// checkClient looks at the options of the node's client.
func (e *examination) checkClient() {
	switch {
	case e.client.Kind == transport.Unknown:
		e.report(finding.UnknownClient, fmt.Sprintf("no go-redis client was found in the %s, so the check cannot see its "+
			"timeouts, or more than one of its servers; waiters poll, and with a Ring inside a lock can have "+
			"two holders", e.client.Type), useKnownClient)
	case e.client.Settings.UsesSentinels:
		e.checkSentinelTimeouts()
	case slices.ContainsFunc(e.visits, (*visit).lacksReadTimeout):
		e.report(finding.NoReadTimeout,
			e.words.Sprintf("the client has no %s: it never closes a dead connection, "+
				"for example after its host name has moved", wording.ReadTimeout),
			e.words.Sprintf("set the client's %s to a few seconds, if its connections support deadlines", wording.ReadTimeout))
	}
}

func (v *visit) lacksReadTimeout() bool {
	server, _ := v.client.ServerOf(v.key)
	return server != nil && v.client.ReadTimeout(server) == transport.NoTimeout
}

// checkSentinelTimeouts looks for timeouts with which a Sentinel that hangs stops locks for long.
// go-redis asks its Sentinel during each dial, on an idle connection and then on a new one. It may
// keep the Sentinel if the dial times out first, and needs about four read timeouts in any case.
func (e *examination) checkSentinelTimeouts() {
	const maxReadTimeout, readsPerDial = 2 * time.Second, 2
	read, dial := e.client.Settings.ReadTimeout, e.client.Settings.DialTimeout
	if read > 0 && read <= max(maxReadTimeout, e.cfg.NodeTimeout) && (dial <= 0 || dial > readsPerDial*read) {
		return
	}
	problem := e.words.Sprintf("the client's %s is %s and its %s %s: one Sentinel that hangs can stop locks for a long time",
		wording.ReadTimeout, formatTimeout(read), wording.DialTimeout, formatTimeout(dial))
	e.report(finding.SentinelTimeouts, problem, remedy.SentinelSettings.In(e.words))
}

func formatTimeout(d time.Duration) string {
	if d <= 0 {
		return "off"
	}
	return d.String()
}
