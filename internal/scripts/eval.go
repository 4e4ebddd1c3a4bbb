package scripts

import "slices"

// An Eval is a script with its keys and arguments. It never changes, so the nodes of a quorum share
// one.
type Eval struct {
	script *Script
	words  []any // the keys, then the arguments: strings, converted once to what go-redis takes
	keys   int
}

// Eval returns a run of the script. It needs at least one key and one argument, which may be None.
func (s *Script) Eval(keys []string, args ...string) Eval {
	words := make([]any, 0, len(keys)+len(args))
	return Eval{s, appendWords(appendWords(words, keys), args), len(keys)}
}

// EvalOn is Eval with one key.
func (s *Script) EvalOn(key string, args ...string) Eval { return s.Eval([]string{key}, args...) }

// With returns e with more arguments.
func (e Eval) With(args ...string) Eval {
	e.words = appendWords(slices.Clip(e.words), args)
	return e
}

// A Word is an argument that many Evals share, so it is converted only once.
type Word struct{ text any }

// NewWord returns text as a Word.
func NewWord(text string) Word { return Word{text} }

// WithWord returns e with one more argument.
func (e Eval) WithWord(w Word) Eval {
	e.words = slices.Concat(e.words, []any{w.text})
	return e
}

// WithKey returns e with one more key.
func (e Eval) WithKey(key string) Eval {
	return Eval{e.script, slices.Insert(slices.Clip(e.words), e.keys, any(key)), e.keys + 1}
}

// OnFirstKey returns e without its other keys.
func (e Eval) OnFirstKey() Eval { return e.script.EvalOn(e.Key(), e.Args()...) }

// WithoutKeys returns e without any key. A master of a Cluster runs that even while the Cluster is down.
func (e Eval) WithoutKeys() Eval { return Eval{e.script, e.words[e.keys:], 0} }

// Script returns the script that e runs.
func (e Eval) Script() *Script { return e.script }

// Key returns the first key, which chooses the server.
func (e Eval) Key() string { return e.words[0].(string) }

// Keys returns a copy of the keys.
func (e Eval) Keys() []string { return texts(e.words[:e.keys]) }

// Args returns a copy of the arguments.
func (e Eval) Args() []string { return texts(e.words[e.keys:]) }

// FirstKey is the position of the first key in a command.
const FirstKey = 3

// Command returns the words of EVALSHA, or those of EVAL if withSource is set.
func (e Eval) Command(withSource bool) []any {
	if withSource {
		return slices.Concat([]any{"eval", e.script.Source(), e.keys}, e.words)
	}
	return slices.Concat([]any{"evalsha", e.script.shaWord(), e.keys}, e.words)
}

func appendWords(words []any, texts []string) []any {
	for _, text := range texts {
		words = append(words, text)
	}
	return words
}

func texts(words []any) []string {
	all := make([]string, len(words))
	for i, word := range words {
		all[i] = word.(string)
	}
	return all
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
