// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

// Package released uses every exported name of an earlier version. It has to compile with every later one.
package released

import (
	context "context"
	tls "crypto/tls"
	distlock "github.com/lilith/distlock"
	chaos "github.com/lilith/distlock/chaos"
	redis "github.com/redis/go-redis/v9"
	io "io"
	rand "math/rand/v2"
	testing "testing"
	time "time"
)

func useChaos() {
	var _ chaos.Column = chaos.AcquireColumn
	_ = func(v *chaos.Aimed) {
	}
	_ = func(v *chaos.Assumption) {
	}
	var _ chaos.Row = chaos.AuthFailure
	var _ chaos.Condition = chaos.BadCertificate
	var _ chaos.Way = chaos.BothWays
	var _ func(h *chaos.History, l chaos.Limits) chaos.Verdict = chaos.Check
	_ = func(v *chaos.Client) {
	}
	var _ chaos.Row = chaos.ClientPause
	var _ chaos.Row = chaos.ClockBackward
	var _ chaos.Row = chaos.ClockForward
	var _ chaos.Row = chaos.ClockRate
	_ = func(v *chaos.Cluster) {
		var _ func() []byte = v.CA
		var _ func() []chaos.Client = v.Clients
		var _ func() error = v.Close
		var _ func(context.Context) (map[string]int, error) = v.Connections
		var _ func() []redis.UniversalClient = v.Dial
		var _ func(ctx context.Context) error = v.Heal
		var _ func() []chaos.Node = v.Nodes
		var _ func() string = v.Prefix
		var _ func(ctx context.Context, prefix string, at time.Duration) ([]chaos.Sighting, error) = v.Sightings
		var _ func() []string = v.URLs
	}
	_ = func(v *chaos.ClusterOptions) {
		is[bool](&v.TLS)
		is[string](&v.Dir)
		is[bool](&v.AllowDestructive)
		is[string](&v.Prefix)
		is[*tls.Config](&v.TLSConfig)
	}
	_ = func(v *chaos.Column) {
		var _ func() string = v.String
	}
	var _ func() []chaos.Column = chaos.Columns
	_ = func(v *chaos.Conclusion) {
	}
	_ = func(v *chaos.Condition) {
		var _ func() string = v.String
	}
	var _ func(urls []string, o chaos.ClusterOptions) (*chaos.Cluster, error) = chaos.Connect
	var _ func(h *chaos.History) map[string]int = chaos.Counts
	_ = func(v *chaos.Crash) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Row = chaos.CrashMemoryLost
	_ = func(v *chaos.Cut) {
		is[int](&v.Node)
		is[chaos.Way](&v.Way)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.CutReplies) {
		is[int](&v.Node)
		is[int](&v.Count)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Deaden) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Row = chaos.DelayedRestart
	_ = func(v *chaos.DeleteLock) {
		is[int](&v.Node)
		is[int](&v.Pick)
		var _ func(ctx context.Context, w chaos.World) error = v.Aim
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Demonstration) {
		is[chaos.Assumption](&v.Assumption)
		is[string](&v.Text)
		is[time.Duration](&v.At)
	}
	var _ chaos.Outcome = chaos.Done
	var _ func(tb testing.TB, n int) *chaos.Cluster = chaos.Embedded
	var _ chaos.Memory = chaos.Empty
	var _ chaos.Outcome = chaos.Ended
	_ = func(v *chaos.Erasure) {
		is[string](&v.Key)
		is[int64](&v.Value)
		is[int64](&v.By)
	}
	var _ error = chaos.ErrUnsupported
	_ = func(v *chaos.Evict) {
		is[int](&v.Node)
		is[int](&v.Pick)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Column = chaos.ExtendColumn
	var _ chaos.Outcome = chaos.Failed
	_ = func(v *chaos.Fault) {
	}
	var _ chaos.Column = chaos.FenceColumn
	_ = func(v *chaos.Finding) {
		is[string](&v.Severity)
		is[string](&v.Node)
		is[string](&v.Problem)
		is[string](&v.Remedy)
		var _ func() bool = v.Unsafe
	}
	_ = func(v *chaos.FlushAll) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.FlushScripts) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Condition = chaos.ForbidsScripts
	_ = func(v *chaos.Forget) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Freeze) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Way = chaos.FromNode
	_ = func(v *chaos.GoBack) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Row = chaos.HalfOpen
	var _ func(kinds []chaos.Kind) []chaos.Kind = chaos.Harmless
	var _ chaos.Condition = chaos.HasMisconf
	var _ chaos.Condition = chaos.Healthy
	var _ chaos.Outcome = chaos.Held
	_ = func(v *chaos.History) {
		is[[]chaos.Op](&v.Ops)
		is[[]chaos.Injection](&v.Injections)
		is[[]chaos.Sighting](&v.Sightings)
		is[[]chaos.Level](&v.Levels)
		is[[]chaos.Erasure](&v.Erased)
		is[time.Duration](&v.Healed)
		is[time.Duration](&v.Settled)
		is[time.Duration](&v.Elapsed)
		is[bool](&v.Partial)
	}
	var _ chaos.Row = chaos.HolderCrash
	var _ chaos.Conclusion = chaos.Inconclusive
	var _ func(ctx context.Context, f chaos.Fault, w chaos.World, r *chaos.Recorder) (heal func() error, err error) = chaos.Inject
	_ = func(v *chaos.Injection) {
		is[chaos.Row](&v.Row)
		is[string](&v.Fault)
		is[string](&v.Node)
		is[string](&v.Client)
		is[[]string](&v.Nodes)
		is[time.Duration](&v.Start)
		is[time.Duration](&v.End)
		is[chaos.Assumption](&v.Breaks)
		is[string](&v.Err)
	}
	var _ chaos.Condition = chaos.IsFull
	var _ chaos.Condition = chaos.IsLoading
	var _ chaos.Condition = chaos.IsReadOnly
	_ = func(v *chaos.JumpClock) {
		is[int](&v.Node)
		is[time.Duration](&v.By)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.JumpClocks) {
		is[chaos.NodeSet](&v.Nodes)
		is[time.Duration](&v.By)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.NodeSet = v.On
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Memory = chaos.Kept
	var _ chaos.Assumption = chaos.KeptMemory
	var _ chaos.Row = chaos.KeysLost
	_ = func(v *chaos.Kill) {
		is[int](&v.Client)
		is[chaos.OpKind](&v.In)
		var _ func(ctx context.Context, w chaos.World) error = v.Aim
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Kind) {
		is[chaos.Row](&v.Row)
		is[int](&v.Weight)
		is[bool](&v.Destructive)
		is[func(r *rand.Rand, nodes int, clients int, lease time.Duration) chaos.Fault](&v.New)
	}
	var _ func() []chaos.Kind = chaos.Kinds
	var _ func(names ...string) ([]chaos.Kind, error) = chaos.KindsOf
	_ = func(v *chaos.Lasting) {
	}
	var _ func(h *chaos.History) []chaos.Latency = chaos.Latencies
	_ = func(v *chaos.Latency) {
		is[chaos.OpKind](&v.Kind)
		is[bool](&v.Faulty)
		is[int](&v.Count)
		is[time.Duration](&v.P50)
		is[time.Duration](&v.P90)
		is[time.Duration](&v.P99)
		is[time.Duration](&v.Max)
	}
	_ = func(v *chaos.Ledger) {
		var _ func() []chaos.Erasure = v.Erased
		var _ func(key string) []int64 = v.Lost
		var _ func(key string, list []int64) = v.Put
		var _ func(key string) []int64 = v.Read
	}
	_ = func(v *chaos.Level) {
		is[string](&v.What)
		is[int](&v.Before)
		is[int](&v.After)
	}
	_ = func(v *chaos.Limits) {
		is[time.Duration](&v.Slack)
		is[bool](&v.Guarded)
		is[time.Duration](&v.Guard)
		is[time.Duration](&v.LongestTTL)
		is[time.Duration](&v.LiveWithin)
		is[float64](&v.DriftFactor)
		is[time.Duration](&v.Late)
		is[bool](&v.Unfenced)
	}
	var _ chaos.Row = chaos.Loading
	_ = func(v *chaos.LoseReplies) {
		is[int](&v.Node)
		is[int](&v.Count)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Outcome = chaos.Lost
	_ = func(v *chaos.Matrix) {
		var _ func(other *chaos.Matrix) = v.Add
		var _ func() ([]byte, error) = v.MarshalJSON
		var _ func(text []byte) error = v.UnmarshalJSON
	}
	_ = func(v *chaos.Memory) {
		var _ func() string = v.String
	}
	var _ chaos.Row = chaos.Misconf
	_ = func(v *chaos.Nemesis) {
		var _ func() []string = v.Active
		var _ func() int = v.Injected
		var _ func(ctx context.Context, plan []chaos.Planned, w chaos.World, r *chaos.Recorder) error = v.Run
		var _ func() int = v.Skipped
		var _ func() map[chaos.Row]string = v.Unsupported
	}
	_ = func(v *chaos.NemesisOptions) {
		is[uint64](&v.Seed)
		is[time.Duration](&v.TTL)
		is[[]chaos.Kind](&v.Kinds)
	}
	var _ func() *chaos.Recorder = chaos.NewRecorder
	var _ func(now func() time.Duration) *chaos.Recorder = chaos.NewRecorderAt
	var _ chaos.Row = chaos.NoScript
	_ = func(v *chaos.Node) {
	}
	var _ chaos.Row = chaos.NodeCrash
	var _ chaos.Row = chaos.NodeFrozen
	_ = func(v *chaos.NodeSet) {
		var _ func(i int) bool = v.Has
		var _ func() int = v.Len
		var _ func() []int = v.List
		var _ func() string = v.String
	}
	var _ chaos.Memory = chaos.Older
	var _ chaos.Row = chaos.OlderData
	_ = func(v *chaos.Op) {
		is[string](&v.Client)
		is[int](&v.Worker)
		is[chaos.OpKind](&v.Kind)
		is[string](&v.Key)
		is[time.Duration](&v.Start)
		is[time.Duration](&v.End)
		is[chaos.Outcome](&v.Outcome)
		is[string](&v.Token)
		is[int64](&v.Fencing)
		is[time.Duration](&v.Until)
		is[time.Duration](&v.TTL)
		is[int](&v.Attempts)
		is[int64](&v.Value)
		is[time.Duration](&v.Period)
		is[int](&v.Permit)
		is[int](&v.Permits)
		is[bool](&v.Shared)
		is[bool](&v.Resumed)
		is[time.Duration](&v.Bound)
		is[string](&v.Err)
	}
	var _ chaos.OpKind = chaos.OpAcquire
	var _ chaos.OpKind = chaos.OpAdd
	var _ chaos.OpKind = chaos.OpDetach
	var _ chaos.OpKind = chaos.OpExtend
	_ = func(v *chaos.OpKind) {
	}
	var _ chaos.OpKind = chaos.OpOnce
	var _ chaos.OpKind = chaos.OpOpen
	var _ chaos.OpKind = chaos.OpRelease
	var _ chaos.OpKind = chaos.OpRenew
	var _ chaos.OpKind = chaos.OpRun
	var _ chaos.OpKind = chaos.OpSignal
	var _ chaos.OpKind = chaos.OpWrite
	_ = func(v *chaos.Options) {
		is[uint64](&v.Seed)
		is[time.Duration](&v.Duration)
		is[int](&v.Nodes)
		is[int](&v.Clients)
		is[int](&v.Keys)
		is[time.Duration](&v.TTL)
		is[time.Duration](&v.Guard)
		is[string](&v.KeyPrefix)
		is[[]chaos.Kind](&v.Kinds)
		is[distlock.Config](&v.Config)
		is[bool](&v.Processes)
		is[bool](&v.Plain)
		is[[]string](&v.URLs)
		is[bool](&v.AllowDestructive)
		is[*tls.Config](&v.TLSConfig)
		is[func(chaos.Progress)](&v.Observe)
		is[string](&v.Command)
	}
	var _ chaos.Row = chaos.OutOfMemory
	_ = func(v *chaos.Outcome) {
	}
	var _ func(err error) chaos.Outcome = chaos.OutcomeOf
	var _ chaos.Row = chaos.Partition
	_ = func(v *chaos.Partitioned) {
		is[chaos.NodeSet](&v.Nodes)
		is[chaos.Way](&v.Way)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.NodeSet = v.On
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Pause) {
		is[int](&v.Client)
		is[chaos.OpKind](&v.In)
		var _ func(ctx context.Context, w chaos.World) error = v.Aim
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ func(seed uint64, kinds []chaos.Kind, nodes int, clients int, lease time.Duration, duration time.Duration) []chaos.Planned = chaos.Plan
	_ = func(v *chaos.Planned) {
		is[time.Duration](&v.At)
		is[time.Duration](&v.For)
		is[chaos.Fault](&v.Fault)
		var _ func() string = v.String
	}
	_ = func(v *chaos.PowerCut) {
		is[chaos.NodeSet](&v.Nodes)
		is[chaos.Memory](&v.With)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.NodeSet = v.On
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(chaos.World) (node string, client string) = v.Target
	}
	var _ func(tb testing.TB, n int) *chaos.Cluster = chaos.Processes
	_ = func(v *chaos.Progress) {
		is[time.Duration](&v.Elapsed)
		is[time.Duration](&v.Of)
		is[string](&v.Phase)
		is[int](&v.Faults)
		is[[]string](&v.Active)
		is[int](&v.Acquired)
		is[int](&v.Violations)
		is[[]chaos.Finding](&v.Findings)
	}
	var _ func(h *chaos.History) *chaos.Matrix = chaos.Reached
	var _ chaos.Row = chaos.ReadOnly
	var _ func(from io.Reader) (*chaos.Report, error) = chaos.ReadReport
	_ = func(v *chaos.Recorder) {
		var _ func(change func(*chaos.History)) = v.Amend
		var _ func() *chaos.History = v.History
		var _ func(in chaos.Injection) (healed func()) = v.Injection
		var _ func() time.Duration = v.Now
		var _ func(o chaos.Op) = v.Op
		var _ func(client string, key string) (end func()) = v.Section
		var _ func(client string) *distlock.Trace = v.Trace
	}
	_ = func(v *chaos.Register) {
		var _ func(key string, owner string, fencing int64) (value int64, ok bool) = v.Open
		var _ func(key string, owner string, fencing int64, value int64) bool = v.Write
	}
	var _ chaos.Outcome = chaos.Rejected
	var _ chaos.Column = chaos.ReleaseColumn
	_ = func(v *chaos.Remember) {
		is[int](&v.Node)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Column = chaos.RenewalColumn
	var _ chaos.Row = chaos.ReplyLost
	_ = func(v *chaos.Report) {
		is[string](&v.Layer)
		is[uint64](&v.Seed)
		is[int](&v.Seeds)
		is[string](&v.Command)
		is[map[string]string](&v.Version)
		is[time.Time](&v.Began)
		is[[]string](&v.Nodes)
		is[[]string](&v.Clients)
		is[time.Duration](&v.TTL)
		is[time.Duration](&v.Guard)
		is[string](&v.Stopped)
		is[chaos.Verdict](&v.Verdict)
		is[*chaos.Matrix](&v.Matrix)
		is[map[string]string](&v.Unreached)
		is[map[string]int](&v.Counts)
		is[[]chaos.Latency](&v.Latency)
		is[*chaos.History](&v.History)
		is[time.Duration](&v.NodeTimeout)
		is[int](&v.MinReplicas)
		is[string](&v.KeyPrefix)
		is[[]chaos.Finding](&v.Findings)
		is[[]string](&v.Doubts)
		var _ func() chaos.Conclusion = v.Conclusion
		var _ func() bool = v.OK
		var _ func() string = v.Summary
		var _ func(w io.Writer) error = v.WriteHTML
		var _ func(w io.Writer) error = v.WriteJSON
		var _ func(w io.Writer) error = v.WriteText
	}
	var _ chaos.Row = chaos.ResetMidReply
	_ = func(v *chaos.Row) {
		var _ func() ([]byte, error) = v.MarshalText
		var _ func() string = v.String
		var _ func(text []byte) error = v.UnmarshalText
	}
	var _ func() []chaos.Row = chaos.Rows
	var _ func(ctx context.Context, o chaos.Options) (*chaos.Report, error) = chaos.Run
	var _ chaos.Conclusion = chaos.Safe
	_ = chaos.ServerPrefix
	var _ func(nodes ...int) chaos.NodeSet = chaos.SetOf
	_ = func(v *chaos.Sighting) {
		is[string](&v.Node)
		is[string](&v.Key)
		is[string](&v.Value)
		is[time.Duration](&v.TTL)
		is[time.Duration](&v.At)
	}
	_ = func(v *chaos.SkewClock) {
		is[int](&v.Node)
		is[float64](&v.Rate)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Slow) {
		is[int](&v.Node)
		is[time.Duration](&v.By)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Row = chaos.SlowNode
	var _ chaos.Assumption = chaos.SoundClocks
	var _ chaos.Outcome = chaos.Stale
	var _ func(n int, o chaos.ClusterOptions) (*chaos.Cluster, error) = chaos.StartEmbedded
	var _ func(t testing.TB, w chaos.World, r *chaos.Recorder, o chaos.NemesisOptions) (stop func()) = chaos.StartNemesis
	var _ func(n int, o chaos.ClusterOptions) (*chaos.Cluster, error) = chaos.StartProcesses
	_ = func(v *chaos.StayDown) {
		is[int](&v.Node)
		is[time.Duration](&v.Down)
		is[chaos.Memory](&v.With)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() time.Duration = v.Lasts
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Suffer) {
		is[int](&v.Node)
		is[chaos.Condition](&v.From)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ chaos.Row = chaos.TLSFailure
	var _ chaos.Way = chaos.ToNode
	_ = func(v *chaos.Trouble) {
		is[time.Duration](&v.Delay)
		is[bool](&v.DropRequests)
		is[bool](&v.DropReplies)
		is[bool](&v.Refuse)
		is[int](&v.LoseReplies)
		is[int](&v.CutReplies)
		is[bool](&v.HalfOpen)
	}
	var _ chaos.Outcome = chaos.Unavailable
	var _ chaos.Outcome = chaos.Unknown
	_ = func(v *chaos.Usurp) {
		is[int](&v.Node)
		is[int](&v.Pick)
		is[bool](&v.Overwrite)
		var _ func(ctx context.Context, w chaos.World) error = v.Aim
		var _ func() chaos.Assumption = v.Breaks
		var _ func(ctx context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *chaos.Verdict) {
		is[[]chaos.Violation](&v.Violations)
		is[[]chaos.Demonstration](&v.Demonstrations)
		is[int](&v.Overlaps)
		is[int](&v.StaleWrites)
		is[int](&v.LostUpdates)
		is[int](&v.Undecided)
	}
	var _ func(t testing.TB, r *chaos.Recorder) = chaos.Verify
	var _ func(t testing.TB, r *chaos.Recorder) = chaos.VerifyReleased
	var _ chaos.Conclusion = chaos.Violated
	_ = func(v *chaos.Violation) {
		is[string](&v.Invariant)
		is[string](&v.Text)
		is[time.Duration](&v.At)
		is[[]string](&v.Clients)
		is[string](&v.Key)
	}
	var _ chaos.Column = chaos.WaitColumn
	var _ chaos.Condition = chaos.WantsPassword
	_ = func(v *chaos.Way) {
		var _ func() string = v.String
	}
	_ = func(v *chaos.Wide) {
	}
	var _ chaos.Way = chaos.WithReset
	var _ func() = chaos.Worker
	_ = func(v *chaos.World) {
	}
	var _ chaos.Row = chaos.WrongType
}

type ownChaosAimed struct{}

var _ chaos.Aimed = ownChaosAimed{}

func (ownChaosAimed) Aim(ctx context.Context, w chaos.World) error { panic(0) }

func (ownChaosAimed) Breaks() chaos.Assumption { panic(0) }

func (ownChaosAimed) Inject(ctx context.Context, w chaos.World) (heal func(context.Context) error, err error) {
	panic(0)
}

func (ownChaosAimed) Row() chaos.Row { panic(0) }

func (ownChaosAimed) String() string { panic(0) }

func (ownChaosAimed) Target(w chaos.World) (node string, client string) { panic(0) }

type ownChaosClient struct{}

var _ chaos.Client = ownChaosClient{}

func (ownChaosClient) Crash(ctx context.Context) error { panic(0) }

func (ownChaosClient) Name() string { panic(0) }

func (ownChaosClient) Pause(ctx context.Context) error { panic(0) }

func (ownChaosClient) Resume(ctx context.Context) error { panic(0) }

func (ownChaosClient) Start(ctx context.Context) error { panic(0) }

type ownChaosFault struct{}

var _ chaos.Fault = ownChaosFault{}

func (ownChaosFault) Breaks() chaos.Assumption { panic(0) }

func (ownChaosFault) Inject(ctx context.Context, w chaos.World) (heal func(context.Context) error, err error) {
	panic(0)
}

func (ownChaosFault) Row() chaos.Row { panic(0) }

func (ownChaosFault) String() string { panic(0) }

func (ownChaosFault) Target(w chaos.World) (node string, client string) { panic(0) }

type ownChaosLasting struct{}

var _ chaos.Lasting = ownChaosLasting{}

func (ownChaosLasting) Breaks() chaos.Assumption { panic(0) }

func (ownChaosLasting) Inject(ctx context.Context, w chaos.World) (heal func(context.Context) error, err error) {
	panic(0)
}

func (ownChaosLasting) Lasts() time.Duration { panic(0) }

func (ownChaosLasting) Row() chaos.Row { panic(0) }

func (ownChaosLasting) String() string { panic(0) }

func (ownChaosLasting) Target(w chaos.World) (node string, client string) { panic(0) }

type ownChaosNode struct{}

var _ chaos.Node = ownChaosNode{}

func (ownChaosNode) Crash(ctx context.Context) error { panic(0) }

func (ownChaosNode) Do(ctx context.Context, args ...any) (any, error) { panic(0) }

func (ownChaosNode) Freeze(ctx context.Context) error { panic(0) }

func (ownChaosNode) JumpClock(ctx context.Context, by time.Duration) error { panic(0) }

func (ownChaosNode) Name() string { panic(0) }

func (ownChaosNode) RateClock(ctx context.Context, rate float64) error { panic(0) }

func (ownChaosNode) Remember(ctx context.Context) error { panic(0) }

func (ownChaosNode) Start(ctx context.Context, with chaos.Memory) error { panic(0) }

func (ownChaosNode) Suffer(ctx context.Context, c chaos.Condition) error { panic(0) }

func (ownChaosNode) Thaw(ctx context.Context) error { panic(0) }

func (ownChaosNode) Trouble(ctx context.Context, t chaos.Trouble) error { panic(0) }

type ownChaosWide struct{}

var _ chaos.Wide = ownChaosWide{}

func (ownChaosWide) Breaks() chaos.Assumption { panic(0) }

func (ownChaosWide) Inject(ctx context.Context, w chaos.World) (heal func(context.Context) error, err error) {
	panic(0)
}

func (ownChaosWide) On() chaos.NodeSet { panic(0) }

func (ownChaosWide) Row() chaos.Row { panic(0) }

func (ownChaosWide) String() string { panic(0) }

func (ownChaosWide) Target(w chaos.World) (node string, client string) { panic(0) }

type ownChaosWorld struct{}

var _ chaos.World = ownChaosWorld{}

func (ownChaosWorld) Clients() []chaos.Client { panic(0) }

func (ownChaosWorld) Nodes() []chaos.Node { panic(0) }
