package connect

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
)

// No error or warning about a URL repeats a part of it. A character of a password that is not encoded
// can move the rest of the password into any other part.

const encode = "percent-encode all characters of a password but letters and digits, or use --password-file"

var errStrayPassword = errors.New("a password seems to have a character that means something else in a URL: " + encode)

// These errors are about what an unset variable leaves of an address. go-redis would fill in localhost, port 6379 or
// database 0, so this machine could lock in another place than the others.
var (
	errNoHost     = errors.New("the host is missing: look for a variable that is not set")
	errNoPort     = errors.New("the port is missing after the colon: look for a variable that is not set")
	errNoDatabase = errors.New("the number of the database is missing after db=: look for a variable that is not set")
	errNoAddress  = fmt.Errorf("it is empty, so %w", errNoHost)
)

// parseURL returns an address as a URL that go-redis understands as it was meant. Without a scheme,
// it uses TLS if secure is set.
func parseURL(k kind, address string, secure bool) (*url.URL, error) {
	raw := input.Bare(address)
	host, _, _ := strings.Cut(raw, "?")
	host, _, _ = strings.Cut(host, "/")
	switch {
	case raw == withheld:
		return nil, errors.New("an outer distlock run has withheld its value, which is malformed and may have a password: " +
			"correct it where it is set")
	case hasURLAsPort(raw):
		return nil, errors.New("its port is a URL, which Kubernetes puts into REDIS_PORT for a Service named redis: " +
			"use REDIS_SERVICE_PORT, or write the number")
	case k == nodes && hidesServer(raw):
		return nil, errors.New("it seems to name several servers: begin each with its scheme, or " + encode)
	case hasScheme(raw):
	case !isHostPort(host):
		return nil, whyNoURL(k, raw)
	case secure:
		raw = "rediss://" + raw
	default:
		raw = "redis://" + raw
	}
	u, err := url.Parse(raw)
	if err != nil {
		return nil, whyNoURL(k, raw)
	}
	u.Scheme = strings.Replace(u.Scheme, "valkey", "redis", 1)
	if err := checkServer(k, u); err != nil {
		return nil, err
	}
	if err := checkOptions(k, u); err != nil {
		return nil, err
	}
	u.RawQuery = withUsefulSizes(u.RawQuery)
	return u, nil
}

// hasURLAsPort matches host:tcp://host:port, as the server or as the option addr.
var hasURLAsPort = regexp.MustCompile(`(^|^\w+://([^/?]*@)?|[?&]addr=)[^/?&@]*:tcp://[^@]*$`).MatchString

var variable = regexp.MustCompile(`\$[{(A-Za-z_]|%\w\w+%`)

// whyNoURL returns the most likely reason for an address that cannot be parsed.
func whyNoURL(k kind, raw string) error {
	server := raw[strings.LastIndex(raw, "@")+1:]
	if _, rest, found := strings.Cut(server, "://"); found {
		server = rest
	}
	switch {
	case raw == "":
		return errNoAddress
	case variable.MatchString(server):
		return errors.New("it has the name of a variable instead of its value: cron and environment files expand none")
	case strings.ContainsAny(server, input.QuotationMarks) || strings.IndexAny(raw, input.QuotationMarks) == 0:
		return errors.New("it has a quotation mark: remove it")
	case strings.HasPrefix(raw, ":") && server == raw, strings.Contains(server, ",:"):
		return errNoHost
	case strings.ContainsAny(server, ",;"):
		return fmt.Errorf("an address names one server; %s", k.several)
	case strings.ContainsFunc(server, func(r rune) bool { return input.IsBlank(r) || unicode.IsControl(r) }):
		return errors.New("it has a space, a line end or an invisible character inside: " +
			"remove it, and any comment after the address")
	case strings.Trim(raw, "0123456789") == "": // with a scheme, the number would be a host
		return errors.New("it is only a number, but an address is host:port or a URL")
	case !hasScheme(raw):
		return fmt.Errorf("it is not host:port, so it must begin with a scheme: %s", k.schemes)
	case strings.Contains(raw, "@"):
		return errors.New("it is not a URL such as redis://:password@localhost:6379: check the port, and " + encode)
	}
	return errors.New("it is not a URL such as redis://localhost:6379 or redis://[::1]:6379: check the host and the port")
}

// checkServer checks the parts of a URL up to its options.
func checkServer(k kind, u *url.URL) error {
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	switch socket := u.Scheme == "unix" && k == nodes; {
	case !socket && u.Scheme != "redis" && u.Scheme != "rediss":
		return fmt.Errorf("the scheme must be %s", k.schemes)
	case u.Fragment != "":
		return errors.New("it has a #: remove a comment after the address, or " + encode)
	case socket && strings.Contains(u.Path, "@/") && (u.User != nil || u.Host != ""):
		return errStrayPassword
	case socket:
		return nil
	case strings.Contains(u.Path, "@"):
		return errStrayPassword
	case strings.ContainsAny(u.Host, `,;="'$`):
		return whyNoURL(k, u.Host)
	case u.Hostname() == "":
		return errNoHost
	case strings.HasSuffix(u.Host, ":"):
		return errNoPort
	case u.Port() != "" && (err != nil || port == 0):
		return errors.New("the port must be from 1 to 65535")
	}
	return nil
}

// checkOptions refuses options that go-redis would drop in silence, repeat in its errors, or panic at.
func checkOptions(k kind, u *url.URL) error {
	options, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return errors.New("its options have a ; or a % without two hexadecimal digits: separate them with &, and " + encode)
	}
	for name, values := range options {
		for _, value := range values {
			switch n, _ := strconv.Atoi(value); {
			case name == "password" && k != sentinels:
				return errors.New("a password goes before the host, as in redis://:password@localhost:6379")
			case name == "master_name" && k != sentinels:
				return errors.New("master_name is for Sentinels: give this URL to --sentinel")
			case name == "password":
			case strings.Contains(value, "password="):
				return errors.New("separate its options with &")
			case name == "db" && value == "":
				return errNoDatabase
			case name == "addr" && (value == "" || value[0] == ':'):
				return fmt.Errorf("in an option addr, %w", errNoHost)
			case name == "addr" && !isHostPort(value):
				return fmt.Errorf("addr must be one host:port; %s", k.several)
			case isSize(name) && (n > maxSize || n < -maxSize):
				return fmt.Errorf("the size of a pool or a buffer must be from 0 to %d", maxSize)
			}
		}
	}
	if k == sentinels { // go-redis asks all Sentinels at once, but the servers of a Cluster one by one.
		return checkCount(1 + len(options["addr"]))
	}
	return nil
}

var invalidOption = regexp.MustCompile(
	`^redis: (invalid [a-zA-Z_]+ (?:number|duration|boolean)|invalid URL path|empty unix socket path)`)

// withoutValues rewords an error of go-redis about u, which quotes the part that it concerns.
func withoutValues(u *url.URL, err error) error {
	if match := invalidOption.FindStringSubmatch(err.Error()); match != nil && !strings.Contains(u.RawQuery, "@") {
		return errors.New(match[1])
	}
	unknown, _ := strings.CutPrefix(err.Error(), "redis: unexpected option: ")
	for i, option := range strings.Split(u.RawQuery, "&") {
		name, _, _ := strings.Cut(option, "=")
		if name, _ = url.QueryUnescape(name); name != "" && strings.Contains(", "+unknown+", ", ", "+name+", ") {
			return fmt.Errorf("its option number %d is unknown: correct its name, or %s", i+1, encode)
		}
	}
	return errStrayPassword
}

var passwordWithPlus = regexp.MustCompile(`(^|&)password=[^&]*\+`)

// addPassword gives a URL the password where it has none of its own.
func addPassword(k kind, u *url.URL, password string) {
	if password == "" {
		return
	}
	// An empty password stands for Sentinels without one. Before Redis 6 they refuse any other.
	if own, written := u.User.Password(); own == "" && (!written || k != sentinels) {
		u.User = url.UserPassword(u.User.Username(), password)
	}
	if k == sentinels && u.Query().Get("password") == "" {
		u.RawQuery += "&password=" + url.QueryEscape(password) // the last one counts
	}
}

// hasLoneUser reports whether the URL has a user without a password. go-redis ignores it, and redis-cli
// takes it for the password.
func hasLoneUser(u *url.URL) bool {
	password, _ := u.User.Password()
	name := u.User.Username()
	return password == "" && name != "" && name != "default" && !strings.Contains(u.RawQuery, "auth_empty_password")
}
