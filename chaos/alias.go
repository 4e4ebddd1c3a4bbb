package chaos

import (
	"io"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
)

// OpKind is [history.OpKind].
type OpKind = history.OpKind

// Outcome is [history.Outcome].
type Outcome = history.Outcome

// Op is [history.Op].
type Op = history.Op

// Injection is [history.Injection].
type Injection = history.Injection

// Assumption is [history.Assumption].
type Assumption = history.Assumption

// Sighting is [history.Sighting].
type Sighting = history.Sighting

// Level is [history.Level].
type Level = history.Level

// Erasure is [history.Erasure].
type Erasure = history.Erasure

// History is [history.History].
type History = history.History

// Limits is [history.Limits].
type Limits = history.Limits

// Row is [history.Row].
type Row = history.Row

// Column is [history.Column].
type Column = history.Column

// Matrix is [history.Matrix].
type Matrix = history.Matrix

// Register is [history.Register].
type Register = history.Register

// Ledger is [history.Ledger].
type Ledger = history.Ledger

// Violation is [history.Violation].
type Violation = history.Violation

// Demonstration is [history.Demonstration].
type Demonstration = history.Demonstration

// Verdict is [history.Verdict].
type Verdict = history.Verdict

// Latency is [history.Latency].
type Latency = history.Latency

// The values of [history.OpKind].
const (
	OpAcquire = history.OpAcquire
	OpExtend  = history.OpExtend
	OpRenew   = history.OpRenew
	OpRelease = history.OpRelease
	OpDetach  = history.OpDetach
	OpSignal  = history.OpSignal
	OpOpen    = history.OpOpen
	OpWrite   = history.OpWrite
	OpAdd     = history.OpAdd
	OpOnce    = history.OpOnce
	OpRun     = history.OpRun
)

// The values of [history.Outcome].
const (
	Done        = history.Done
	Held        = history.Held
	Unavailable = history.Unavailable
	Rejected    = history.Rejected
	Lost        = history.Lost
	Stale       = history.Stale
	Ended       = history.Ended
	Failed      = history.Failed
	Unknown     = history.Unknown
)

// The values of [history.Assumption].
const (
	SoundClocks = history.SoundClocks
	KeptMemory  = history.KeptMemory
)

// The values of [history.Row].
const (
	NodeCrash       = history.NodeCrash
	CrashMemoryLost = history.CrashMemoryLost
	DelayedRestart  = history.DelayedRestart
	OlderData       = history.OlderData
	NodeFrozen      = history.NodeFrozen
	SlowNode        = history.SlowNode
	Partition       = history.Partition
	ReplyLost       = history.ReplyLost
	ResetMidReply   = history.ResetMidReply
	ClockForward    = history.ClockForward
	ClockBackward   = history.ClockBackward
	ClockRate       = history.ClockRate
	ClientPause     = history.ClientPause
	HolderCrash     = history.HolderCrash
	KeysLost        = history.KeysLost
	ReadOnly        = history.ReadOnly
	Loading         = history.Loading
	OutOfMemory     = history.OutOfMemory
	Misconf         = history.Misconf
	NoScript        = history.NoScript
	WrongType       = history.WrongType
	AuthFailure     = history.AuthFailure
	TLSFailure      = history.TLSFailure
	HalfOpen        = history.HalfOpen
)

// The values of [history.Column].
const (
	AcquireColumn = history.AcquireColumn
	ExtendColumn  = history.ExtendColumn
	ReleaseColumn = history.ReleaseColumn
	WaitColumn    = history.WaitColumn
	RenewalColumn = history.RenewalColumn
	FenceColumn   = history.FenceColumn
)

// Rows returns all rows of the fault matrix in their order.
func Rows() []Row { return history.Rows() }

// Columns returns all columns of the fault matrix in their order.
func Columns() []Column { return history.Columns() }

// OutcomeOf returns the outcome for an error of the library.
func OutcomeOf(err error) Outcome { return history.OutcomeOf(err) }

// Report is [report.Report].
type Report = report.Report

// Conclusion is [report.Conclusion].
type Conclusion = report.Conclusion

// Finding is [report.Finding].
type Finding = report.Finding

// Scenario is [report.Scenario].
type Scenario = report.Scenario

// The outcomes of a [Scenario]: see [report.Outcome].
const (
	ScenarioPassed       = report.Passed
	ScenarioNeedsSetting = report.NeedsSetting
	ScenarioNeedsFencing = report.NeedsFencing
	ScenarioViolated     = report.Broken
	ScenarioNotRun       = report.NotRun
)

// The values of [report.Conclusion].
const (
	Safe         = report.Safe
	Violated     = report.Violated
	Inconclusive = report.Inconclusive
)

// ReadReport calls [report.Read].
func ReadReport(from io.Reader) (*Report, error) { return report.Read(from) }
