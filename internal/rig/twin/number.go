package twin

import (
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// text returns an argument of a command as it is sent.
func text(arg any) (string, bool) {
	switch a := arg.(type) {
	case string:
		return a, true
	case []byte:
		return string(a), true
	case int:
		return strconv.Itoa(a), true
	case int64:
		return strconv.FormatInt(a, 10), true
	}
	return "", false
}

// integer parses an argument like string2ll of Redis, which accepts only the form in which Redis prints
// integers.
func integer(s string) (int64, bool) {
	digits := strings.TrimPrefix(s, "-")
	if digits == "" || digits[0] < '0' || digits[0] > '9' || digits[0] == '0' && s != "0" {
		return 0, false
	}
	i, err := strconv.ParseInt(s, 10, 64)
	return i, err == nil
}

// useNumbersOfRedis replaces the functions with which gopher-lua reads or prints numbers otherwise
// than the C library behind Redis's Lua.
func useNumbersOfRedis(l *lua.LState) {
	l.SetGlobal("tonumber", l.NewFunction(func(l *lua.LState) int {
		l.Push(toNumber(l.CheckAny(1)))
		return 1
	}))
	l.SetGlobal("tostring", l.NewFunction(func(l *lua.LState) int {
		text := l.CheckAny(1).String()
		if f, ok := l.Get(1).(lua.LNumber); ok {
			text = printNumber(f, 'g', 14)
		}
		l.Push(lua.LString(text))
		return 1
	}))
	l.SetField(l.GetGlobal("string"), "format", l.NewFunction(func(l *lua.LState) int {
		f, ok := toNumber(l.CheckAny(2)).(lua.LNumber)
		if !ok || l.CheckString(1) != "%.0f" {
			l.RaiseError("string.format supports only %q with a number", "%.0f")
		}
		l.Push(lua.LString(printNumber(f, 'f', 0)))
		return 1
	}))
}

// printNumber is C's printf, which writes inf and nan where Go writes +Inf and NaN.
func printNumber(f lua.LNumber, format byte, precision int) string {
	return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(float64(f), format, precision, 64), "+"))
}

func toNumber(value lua.LValue) lua.LValue {
	switch v := value.(type) {
	case lua.LNumber:
		return v
	case lua.LString:
		if f, ok := luaNumber(string(v)); ok {
			return lua.LNumber(f)
		}
	}
	return lua.LNil
}

// luaNumber is Lua's tonumber on the server: C's strtod, without surrounding blanks, up to a NUL.
func luaNumber(s string) (float64, bool) {
	s, _, _ = strings.Cut(s, "\x00")
	s = strings.Trim(s, " \t\n\v\f\r")
	if strings.Contains(s, "_") { // valid only in Go
		return 0, false
	}
	unsigned := strings.ToLower(strings.TrimLeft(s, "+-"))
	if len(s)-len(unsigned) > 1 {
		return 0, false
	}
	if unsigned == "nan" || strings.HasPrefix(unsigned, "nan(") && strings.IndexByte(unsigned, ')') == len(unsigned)-1 {
		return math.NaN(), true
	}
	if strings.HasPrefix(unsigned, "0x") && !strings.Contains(unsigned, "p") {
		s += "p0" // required by Go, not by C
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || math.IsInf(f, 0)
}
