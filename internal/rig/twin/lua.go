package twin

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	lua "github.com/yuin/gopher-lua"

	"github.com/lilith/distlock/internal/scripts"
)

// An interpreter runs the scripts of all nodes, one at a time. Scripts leave no state in it.
type interpreter struct {
	mu       sync.Mutex
	state    *lua.LState
	compiled map[string]*program // by source

	// Of the running script:
	node  *Node
	now   time.Duration
	wrote bool     // a command that writes was allowed
	words []string // of its last command
}

// A program is a compiled script.
type program struct {
	sha      string
	function *lua.LFunction
}

var sharedInterpreter = sync.OnceValue(newInterpreter)

func newInterpreter() *interpreter {
	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	in := &interpreter{state: l, compiled: make(map[string]*program)}
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenString, lua.OpenTable, lua.OpenMath} {
		l.Push(l.NewFunction(open))
		l.Call(0, 0)
	}
	useNumbersOfRedis(l)
	l.SetGlobal("redis", l.SetFuncs(l.NewTable(), map[string]lua.LGFunction{
		"call":        func(*lua.LState) int { return in.call(false) },
		"pcall":       func(*lua.LState) int { return in.call(true) },
		"error_reply": func(*lua.LState) int { l.Push(in.errorTable(l.CheckString(1))); return 1 },
	}))
	noGlobal := func(*lua.LState) int { l.RaiseError("no global variable %s", l.Get(2)); return 0 }
	l.SetMetatable(l.G.Global, l.SetFuncs(l.NewTable(), map[string]lua.LGFunction{"__index": noGlobal, "__newindex": noGlobal}))
	return in
}

func (in *interpreter) compile(source string) (*program, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if p := in.compiled[source]; p != nil {
		return p, nil
	}
	function, err := in.state.Load(strings.NewReader(source), "@user_script")
	if err != nil {
		return nil, fmt.Errorf("twin: Error compiling script: %w", err)
	}
	p := &program{sha: scripts.Hash(source), function: function}
	in.compiled[source] = p
	return p, nil
}

// run runs a script on a node. An error of a command is an [Error]; a bug in the script is not.
func (in *interpreter) run(n *Node, now time.Duration, p *program, keys, args []any) (any, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.node, in.now, in.wrote = n, now, false
	l := in.state
	defer l.SetTop(0)
	l.G.Global.RawSetString("KEYS", in.texts(keys))
	l.G.Global.RawSetString("ARGV", in.texts(args))
	l.Push(p.function)
	err := l.PCall(0, 1, nil)
	if err == nil {
		return fromLua(l.Get(-1))
	}
	if raised, ok := errors.AsType[*lua.ApiError](err); ok {
		if t, ok := raised.Object.(*lua.LTable); ok {
			return nil, Error(fmt.Sprintf("%s script: %s, on %s.", t.RawGetString("err"), p.sha, t.RawGetString("where")))
		}
	}
	return nil, fmt.Errorf("twin: %w", err)
}

// call is redis.call, or redis.pcall if it is protected.
func (in *interpreter) call(protected bool) int {
	l := in.state
	in.words = in.words[:0]
	for i := 2; i <= l.GetTop(); i++ {
		if f, ok := l.Get(i).(lua.LNumber); ok {
			in.words = append(in.words, printNumber(f, 'g', 17))
		} else {
			in.words = append(in.words, l.CheckString(i))
		}
	}
	value, err := in.node.execute(in.now, strings.ToLower(l.CheckString(1)), in.words, &in.wrote)
	if err == nil || errors.Is(err, redis.Nil) {
		l.Push(in.toLua(value))
		return 1
	}
	t := in.errorTable(err.Error())
	if !protected {
		t.RawSetString("where", lua.LString(strings.TrimSuffix(l.Where(1), ":")))
		l.Error(t, 0)
	}
	l.Push(t)
	return 1
}

func (in *interpreter) errorTable(text string) *lua.LTable {
	t := in.state.CreateTable(0, 2)
	t.RawSetString("err", lua.LString(text))
	return t
}

func (in *interpreter) texts(args []any) *lua.LTable {
	t := in.state.CreateTable(len(args), 0)
	for i, arg := range args {
		s, _ := text(arg)
		t.RawSetInt(i+1, lua.LString(s))
	}
	return t
}

// toLua converts the reply of a command. Unlike in Redis, a status becomes a string.
func (in *interpreter) toLua(value any) lua.LValue {
	switch v := value.(type) {
	case string:
		return lua.LString(v)
	case int64:
		return lua.LNumber(v)
	case []any:
		t := in.state.CreateTable(len(v), 0)
		for i := range v {
			t.RawSetInt(i+1, in.toLua(v[i]))
		}
		return t
	}
	return lua.LFalse
}

// fromLua converts the result of a script.
func fromLua(value lua.LValue) (any, error) {
	switch v := value.(type) {
	case lua.LString:
		return string(v), nil
	case lua.LNumber:
		return int64(v), nil // out of range, it depends on the processor, as in Redis
	case *lua.LTable:
		if text, ok := v.RawGetString("err").(lua.LString); ok {
			return nil, Error(text)
		}
		list := make([]any, 0, v.Len())
		for i := 1; v.RawGetInt(i) != lua.LNil; i++ {
			item, err := fromLua(v.RawGetInt(i))
			if err != nil && !errors.Is(err, redis.Nil) {
				item = err
			}
			list = append(list, item)
		}
		return list, nil
	}
	if value == lua.LTrue {
		return int64(1), nil
	}
	return nil, redis.Nil
}
