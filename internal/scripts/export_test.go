package scripts

// WithSource returns a script that has no file.
func WithSource(source string) *Script {
	return &Script{source: func() string { return source }, shaWord: func() any { return Hash(source) }}
}
