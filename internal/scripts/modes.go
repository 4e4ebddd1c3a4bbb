package scripts

// The places, from 1, at which the groups of arguments begin that may follow the first three of acquire.lua.
const (
	RestartGuardArgs  = 5 // see lib/guard.lua
	FailoverGuardArgs = 7
	ContendArgs       = 9
	OutwaitArgs       = 14
)

// SurveyGuardArgs is the place of the failover guard's arguments in survey.lua.
const SurveyGuardArgs = 3

// The modes are the arguments that choose what a script does. The head of the script explains them.
const (
	None = "none" // in place of a value that there is not

	// When release.lua, unshare.lua and complete.lua leave a tombstone.
	BuryIfMissing = "if-missing"
	BuryAlways    = "always"
	BuryResumed   = "resumed"

	// When enqueue.lua tells a process to try.
	TryIfFree       = "if-free"
	TryIfFreeOrDone = "if-free-or-done"
	TryIfNew        = "if-new"

	// How lib/later.lua recognizes a later grant.
	ByCounter = "by-counter"
	ByOwner   = "by-owner"
	ByAge     = "by-age"

	// The failover queries of lib/deciders.lua.
	AskSentinels     = "ask-sentinels"
	AskMasters       = "ask-masters"
	AskMastersIfLate = "ask-masters-if-late"

	Never = "never" // lib/guard.lua

	PassOn       = "pass-on"       // enqueue.lua
	Yield        = "yield"         // contend.lua
	OnlyExpiring = "only-expiring" // extend.lua
	Unexpired    = "unexpired"     // restore.lua
	NeedSuccess  = "need-success"  // inspect.lua
	ListReaders  = "list-readers"  // inspect.lua
	Overtake     = "overtake"      // share.lua
	AsWriter     = "writer"        // withdraw.lua
	AsReader     = "reader"        // withdraw.lua
)
