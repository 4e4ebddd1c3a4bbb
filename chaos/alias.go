package chaos

import (
	"io"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
)

// Earlier versions defined these names here. "go fix" replaces them in a program.

// OpKind is an alias.
//
// Deprecated: Use [history.OpKind].
//
//go:fix inline
type OpKind = history.OpKind

// Outcome is an alias.
//
// Deprecated: Use [history.Outcome].
//
//go:fix inline
type Outcome = history.Outcome

// Op is an alias.
//
// Deprecated: Use [history.Op].
//
//go:fix inline
type Op = history.Op

// Injection is an alias.
//
// Deprecated: Use [history.Injection].
//
//go:fix inline
type Injection = history.Injection

// Assumption is an alias.
//
// Deprecated: Use [history.Assumption].
//
//go:fix inline
type Assumption = history.Assumption

// Sighting is an alias.
//
// Deprecated: Use [history.Sighting].
//
//go:fix inline
type Sighting = history.Sighting

// Level is an alias.
//
// Deprecated: Use [history.Level].
//
//go:fix inline
type Level = history.Level

// Erasure is an alias.
//
// Deprecated: Use [history.Erasure].
//
//go:fix inline
type Erasure = history.Erasure

// History is an alias.
//
// Deprecated: Use [history.History].
//
//go:fix inline
type History = history.History

// Limits is an alias.
//
// Deprecated: Use [history.Limits].
//
//go:fix inline
type Limits = history.Limits

// Row is an alias.
//
// Deprecated: Use [history.Row].
//
//go:fix inline
type Row = history.Row

// Column is an alias.
//
// Deprecated: Use [history.Column].
//
//go:fix inline
type Column = history.Column

// Matrix is an alias.
//
// Deprecated: Use [history.Matrix].
//
//go:fix inline
type Matrix = history.Matrix

// Register is an alias.
//
// Deprecated: Use [history.Register].
//
//go:fix inline
type Register = history.Register

// Ledger is an alias.
//
// Deprecated: Use [history.Ledger].
//
//go:fix inline
type Ledger = history.Ledger

// Violation is an alias.
//
// Deprecated: Use [history.Violation].
//
//go:fix inline
type Violation = history.Violation

// Demonstration is an alias.
//
// Deprecated: Use [history.Demonstration].
//
//go:fix inline
type Demonstration = history.Demonstration

// Verdict is an alias.
//
// Deprecated: Use [history.Verdict].
//
//go:fix inline
type Verdict = history.Verdict

// Latency is an alias.
//
// Deprecated: Use [history.Latency].
//
//go:fix inline
type Latency = history.Latency

// The values of [history.OpKind].
//
// Deprecated: Use those of package history.
//
//go:fix inline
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
//
// Deprecated: Use those of package history.
//
//go:fix inline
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
//
// Deprecated: Use those of package history.
//
//go:fix inline
const (
	SoundClocks = history.SoundClocks
	KeptMemory  = history.KeptMemory
)

// The values of [history.Row].
//
// Deprecated: Use those of package history.
//
//go:fix inline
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
//
// Deprecated: Use those of package history.
//
//go:fix inline
const (
	AcquireColumn = history.AcquireColumn
	ExtendColumn  = history.ExtendColumn
	ReleaseColumn = history.ReleaseColumn
	WaitColumn    = history.WaitColumn
	RenewalColumn = history.RenewalColumn
	FenceColumn   = history.FenceColumn
)

// Rows returns all rows of the fault matrix in their order.
//
// Deprecated: Use [history.Rows].
//
//go:fix inline
func Rows() []history.Row { return history.Rows() }

// Columns returns all columns of the fault matrix in their order.
//
// Deprecated: Use [history.Columns].
//
//go:fix inline
func Columns() []history.Column { return history.Columns() }

// OutcomeOf returns the outcome for an error of the library.
//
// Deprecated: Use [history.OutcomeOf].
//
//go:fix inline
func OutcomeOf(err error) history.Outcome { return history.OutcomeOf(err) }

// Report is an alias.
//
// Deprecated: Use [report.Report].
//
//go:fix inline
type Report = report.Report

// Conclusion is an alias.
//
// Deprecated: Use [report.Conclusion].
//
//go:fix inline
type Conclusion = report.Conclusion

// Finding is an alias.
//
// Deprecated: Use [report.Finding].
//
//go:fix inline
type Finding = report.Finding

// Scenario is an alias.
//
// Deprecated: Use [report.Scenario].
//
//go:fix inline
type Scenario = report.Scenario

// The values of [report.Outcome].
//
// Deprecated: Use those of package report.
//
//go:fix inline
const (
	ScenarioPassed       = report.Passed
	ScenarioNeedsSetting = report.NeedsSetting
	ScenarioNeedsFencing = report.NeedsFencing
	ScenarioViolated     = report.Broken
	ScenarioNotRun       = report.NotRun
)

// The values of [report.Conclusion].
//
// Deprecated: Use those of package report.
//
//go:fix inline
const (
	Safe         = report.Safe
	Violated     = report.Violated
	Inconclusive = report.Inconclusive
)

// ReadReport calls [report.Read].
//
// Deprecated: Use [report.Read].
//
//go:fix inline
func ReadReport(from io.Reader) (*report.Report, error) { return report.Read(from) }
