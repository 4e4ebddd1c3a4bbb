package scripts

// Notes are what a script has found out about its server, beside its answer. A healthy server gives no cause for any.
type Notes struct {
	Report   []any  // of lib/epoch.lua; nil if the server has the known fingerprint, or was not asked
	Evicts   string // the policy by which the server evicts keys, or ""
	Clock    int64  // the server's, in µs, if it doubts the hint for a fencing token, and otherwise 0
	Replicas int64  // their number if the failover guard does not protect with so many, and otherwise 0
}

// Open takes a script's answer out of the envelope of lib/envelope.lua, if the reply has one.
func Open(reply any) (answer any, notes Notes) {
	fields, _ := reply.([]any)
	if len(fields) != 6 || fields[0] != "noted" {
		return reply, Notes{}
	}
	report, _ := fields[2].([]any)
	return fields[1], Notes{Report: report, Evicts: Text(fields, 3), Clock: Number(fields, 4), Replicas: Number(fields, 5)}
}

// At returns the field i of a script's answer. It returns false if that field is missing or has another type.
func At[T any](fields []any, i int) (T, bool) {
	if i >= len(fields) {
		var zero T
		return zero, false
	}
	t, ok := fields[i].(T)
	return t, ok
}

// Text is like At, and returns "" for a field that is no text.
func Text(fields []any, i int) string {
	text, _ := At[string](fields, i)
	return text
}

// Number is like At, and returns 0 for a field that is no number.
func Number(fields []any, i int) int64 {
	number, _ := At[int64](fields, i)
	return number
}
