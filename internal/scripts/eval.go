package scripts

import "slices"

// An Eval is a script with its keys and arguments. It never changes, so the nodes of a quorum share
// one.
type Eval struct {
	script *Script
	keys   int
	words  Words // the keys, then the arguments
	more   Words // further arguments, which other Evals share
}

// Words are strings that have been converted to what go-redis takes. Each conversion allocates.
type Words []any

// With appends texts to w.
func (w Words) With(texts ...string) Words {
	w = slices.Grow(w, len(texts))
	for _, text := range texts {
		if text == None {
			w = append(w, None) // Converting a constant allocates nothing.
		} else {
			w = append(w, text)
		}
	}
	return w
}

func (w Words) texts() []string {
	all := make([]string, len(w))
	for i, word := range w {
		all[i] = word.(string)
	}
	return all
}

// Eval returns a run of the script. It needs at least one key and one argument, which may be None.
func (s *Script) Eval(keys []string, args ...string) Eval {
	return s.EvalOf(make(Words, 0, len(keys)+len(args)).With(keys...).With(args...), len(keys))
}

// EvalOf is like Eval, for words that begin with so many keys. They must not change afterwards.
func (s *Script) EvalOf(words Words, keys int) Eval { return Eval{script: s, keys: keys, words: words} }

// EvalOn is Eval with one key.
func (s *Script) EvalOn(key string, args ...string) Eval { return s.Eval([]string{key}, args...) }

// With returns e with more arguments.
func (e Eval) With(args ...string) Eval {
	e.more = slices.Clip(e.more).With(args...)
	return e
}

// WithWords is like With, but allocates nothing. Call it before any With or From, whose arguments it would replace.
func (e Eval) WithWords(args Words) Eval {
	e.more = args
	return e
}

// From returns e with more arguments, which begin at a place that e has not reached. Any that are missing before it are None.
func (e Eval) From(place int, args ...string) Eval {
	missing := place - 1 - (len(e.words) - e.keys + len(e.more))
	return e.With(append(slices.Repeat([]string{None}, missing), args...)...)
}

// WithKey returns e with one more key.
func (e Eval) WithKey(key string) Eval {
	e.words, e.keys = slices.Insert(slices.Clip(e.words), e.keys, any(key)), e.keys+1
	return e
}

// As returns a run of another script, with the keys and arguments of e.
func (e Eval) As(s *Script) Eval {
	e.script = s
	return e
}

// OnFirstKey returns e without its other keys.
func (e Eval) OnFirstKey() Eval { return e.script.EvalOn(e.Key(), e.Args()...) }

// WithoutKeys returns e without any key. A master of a Cluster runs that even while the Cluster is down.
func (e Eval) WithoutKeys() Eval { return e.script.Eval(nil, e.Args()...) }

// Script returns the script that e runs.
func (e Eval) Script() *Script { return e.script }

// Key returns the first key, which chooses the server.
func (e Eval) Key() string { return e.words[0].(string) }

// Keys returns a copy of the keys.
func (e Eval) Keys() []string { return e.words[:e.keys].texts() }

// Args returns a copy of the arguments.
func (e Eval) Args() []string { return slices.Concat(e.words[e.keys:], e.more).texts() }

// FirstKey is the position of the first key in a command.
const FirstKey = 3

// Command returns the words of EVALSHA, or those of EVAL if withSource is set. It uses the memory of buffer if that is enough.
func (e Eval) Command(buffer []any, withSource bool) []any {
	words := append(slices.Grow(buffer[:0], FirstKey+len(e.words)+len(e.more)), "evalsha", e.script.shaWord(), e.keys)
	if withSource {
		words[0], words[1] = "eval", e.script.Source()
	}
	return append(append(words, e.words...), e.more...)
}
