package remedy

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

var (
	permissionError = regexp.MustCompile(`NOPERM|[Nn]o permissions|The user executing the script can't`)
	deniedCommand   = regexp.MustCompile(`permissions to run the '([\w|-]+)' command`)
	deniedKey       = regexp.MustCompile(`access .*\bkeys?\b`)
	deniedChannel   = regexp.MustCompile(`(access|publish to) .*\bchannels?\b`)
	deniedDatabase  = regexp.MustCompile(`access .*\bdatabases?\b`) // Valkey 9.1
	deniedInScript  = regexp.MustCompile(`executing the script|failure in script`)
)

// IsPermissionError reports whether err says that the client's user lacks a permission.
func IsPermissionError(err error) bool {
	if err == nil {
		return false
	}
	_, bare := Split(err)
	return permissionError.MatchString(bare.Error()) && !strings.Contains(bare.Error(), noSentinel)
}

// A Grant is an ACL SETUSER command that adds the permissions that locks need, and removes none.
//
// Redis refuses the whole command if it adds a pattern to a user who has all keys or all channels.
// So a Grant has the patterns only if there is a sign that they are missing.
type Grant struct {
	Keys, Channels bool // whether it has these patterns
	Sentinels      bool // whether it has the commands, and among the Channels the one, with which a Locker hears Sentinels

	user      string
	marker    string // the key of the failover guard, if the patterns of the locks do not cover it
	commands  []string
	databases bool // it has alldbs; db=N would remove the user's other databases
}

// NewGrant returns the Grant that mends the permission error err. If the user's name comes from the
// client's plain CredentialsProvider, NewGrant waits for it until ctx ends.
func NewGrant(ctx context.Context, c *transport.Client, err error) Grant {
	_, bare := Split(err)
	text := bare.Error()
	g := Grant{user: userOf(ctx, c, text), commands: commandsOf(c), Sentinels: c.Settings.UsesSentinels}
	denied := submatch(deniedCommand, text)
	covers := func(command string) bool { return strings.HasPrefix(command+"|", denied+"|") }
	if denied != "" && !slices.ContainsFunc(g.allCommands(), covers) {
		g.commands = append(g.commands, denied) // OnConnect or a hook sends it
	}
	switch {
	case deniedChannel.MatchString(text):
		g.Channels = true
	case deniedKey.MatchString(text):
		g.Keys = true
	case deniedDatabase.MatchString(text):
		g.databases = true
	case denied == "wait" || denied == "scan" || deniedInScript.MatchString(text): // Redis has admitted the script's keys
	default:
		isRedis6 := strings.Contains(text, "or its subcommand") // its users have all channels by default
		g.Keys, g.Channels = true, !isRedis6
	}
	return g
}

// Remedy returns the instruction to run the command, for the locks whose keys share their first
// common bytes with key. The command comes last, quoted for a shell.
func (g Grant) Remedy(key string, common int) string {
	words := []string{g.user}
	if g.Keys {
		words = append(words, keyPatterns(key, common)...)
	}
	if g.Keys && g.marker != "" {
		words = append(words, "~"+escape(g.marker))
	}
	if g.Channels {
		words = append(words, "&"+scripts.ChannelPrefix+"*")
	}
	if g.Channels && g.Sentinels {
		words = append(words, "(+psubscribe &"+helloChannel+")") // A plain pattern would let the user mislead the Sentinels.
	}
	text := "grant the permissions: ACL SETUSER"
	if g.databases {
		words = append(words, "alldbs")
		text = "with alldbs, or with db= and all databases that the user needs, " + text
	}
	for _, command := range g.allCommands() {
		words = append(words, "+"+command)
	}
	if g.Channels && g.Sentinels {
		text = "and on Redis 6 with &" + helloChannel + " for the part in parentheses, " + text
	}
	if g.Channels {
		text = "leaving out patterns that the user's ~* or &* covers, " + text
	}
	for _, word := range words {
		text += " " + wording.ShellQuote(word)
	}
	return text
}

// helloChannel is monitor.HelloChannel. That package imports this one.
const helloChannel = "__sentinel__:hello"

func (g Grant) allCommands() []string {
	if !g.Sentinels {
		return g.commands
	}
	more := slices.DeleteFunc([]string{"psubscribe", "pubsub|numsub"}, func(c string) bool { return slices.Contains(g.commands, c) })
	return slices.Concat(g.commands, more)
}

// WithMarker returns err, the result of [Explain] for key. marker is the key of the failover guard for prefix. If the
// remedy grants the lock's keys, the marker may be what the user lacks: a short prefix leaves it outside of their patterns.
func WithMarker(err error, key, prefix, marker string) error {
	r, bare := Split(err)
	if r.Grant == nil || !r.Grant.Keys {
		return err
	}
	grant := *r.Grant
	if !strings.HasPrefix(marker, key[:programPart(key)]) {
		grant.marker = marker
	}
	r = grant.remedyFor(key)
	if part, _, has := strings.Cut(strings.TrimPrefix(key, prefix), ":"); has && len(part) <= maxCommon {
		r.Message = wording.Messagef("if the user may use only the keys under a longer prefix, such as %q, "+
			"the failover guard's key needs that prefix too: give it as %s. Otherwise, %s",
			prefix+part+":", wording.GuardPrefix, r.Message)
	}
	return &Error{bare, r}
}

// remedyFor returns the Remedy for all locks of the program that has key.
func (g Grant) remedyFor(key string) Remedy {
	return Remedy{Message: wording.Messagef("%s", g.Remedy(key, programPart(key))), Grant: &g}
}

// commandsOf returns the commands that locks, the client's login and its routing need.
func commandsOf(c *transport.Client) []string {
	commands := strings.Fields("evalsha eval get set del exists pttl pexpire time info lastsave " +
		"zadd zrem zrange zscore ping publish subscribe wait scan strlen type")
	add := func(needed bool, more ...string) {
		if needed {
			commands = append(commands, more...)
		}
	}
	s, isUnknown := &c.Settings, c.Kind == transport.Unknown
	add(c.Kind == transport.Cluster || isUnknown, "cluster|shards", "cluster|slots", "cluster|nodes", "asking")
	add(c.IsSharded(), "command")
	add(s.SelectsDB || isUnknown, "select")
	add(s.ReadsReplicas || isUnknown, "readonly")
	add(s.HasName || isUnknown, "client|setname")
	add(s.HasCache, "client|tracking")
	return commands
}

// programPart returns how many bytes of a lock's key are probably common to all keys of its
// program: up to a colon.
func programPart(key string) int {
	if i := strings.IndexByte(key, ':'); i >= 0 {
		return i + 1
	}
	return len(key)
}

// maxCommon bounds the part of a key that a remedy repeats.
const maxCommon = 64

// keyPatterns returns the patterns of the locks whose keys share their first common bytes with key,
// and of their companions, such as {key}:fence.
func keyPatterns(key string, common int) []string {
	prefix := escape(key[:min(common, maxCommon)])
	switch {
	case common == 0 || scripts.HashTag(key[:common]) != key[:common]:
		return []string{"~" + prefix + "*"}
	case scripts.HashTag(key) == key && strings.Contains(key, "}"): // companions get a tag of their own
		return []string{"~" + prefix + "*", "~{*}" + prefix + "*"}
	}
	return []string{"~" + prefix + "*", "~{" + prefix + "*"}
}

// escape returns a glob pattern that matches text. A byte that ACL rules or a terminal cannot take
// becomes a wildcard.
func escape(text string) string {
	var pattern []byte
	for _, b := range []byte(text) {
		switch {
		case b <= ' ' || b > '~' || strings.IndexByte(`'()`, b) >= 0:
			pattern = append(pattern, '?')
		case strings.IndexByte(`\*?[`, b) >= 0:
			pattern = append(pattern, '\\', b)
		default:
			pattern = append(pattern, b)
		}
	}
	return string(pattern)
}

// submatch returns the text of the first group of re, or "".
func submatch(re *regexp.Regexp, text string) string {
	if m := re.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}
