package contest

type (
	Calls = traffic
	Tally = tally
)

var (
	RunTraffic     = traffic.run
	OverloadValues = overloadValues
)
