package connect

import (
	"net/url"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
)

// withheld replaces the value of a variable whose password cannot be told from the rest. If the variable were
// deleted, a distlock that the command starts could take its servers from another one.
const withheld = "(withheld by distlock run)"

// WithoutSecrets returns environment, whose entries have the form NAME=VALUE, without the passwords in the variables
// of distlock. The addresses stay, so a distlock that gets the result needs only --password-file.
func WithoutSecrets(environment []string) (public []string) {
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		if name == PasswordEnv {
			continue
		}
		for _, k := range []kind{nodes, cluster, sentinels} {
			if name == k.env && mayHavePassword(value) {
				variable = name + "=" + k.withoutPasswords(value)
			}
		}
		public = append(public, variable)
	}
	return public
}

// withoutPasswords returns the value of k's variable without passwords. A flag may have overridden the variable, so
// nothing else has checked the value.
func (k kind) withoutPasswords(value string) string {
	addresses, incomplete := source{kind: k, values: []string{value}}.addresses()
	if incomplete {
		return withheld
	}
	for i, address := range addresses {
		u, err := parseURL(k, address, false)
		if err != nil || !k.accepts(u) {
			return withheld
		}
		addresses[i] = withoutPasswords(*u)
		if !hasScheme(input.Bare(address)) { // Flags and other addresses decide whether this one uses TLS.
			addresses[i] = strings.TrimPrefix(addresses[i], "redis://")
		}
	}
	return strings.Join(addresses, ",")
}

// accepts reports whether go-redis knows each part of u. An unknown part may be the rest of a password.
func (k kind) accepts(u *url.URL) bool {
	var err error
	switch k {
	case cluster:
		_, err = redis.ParseClusterURL(u.String())
	case sentinels:
		_, err = redis.ParseFailoverURL(u.String())
	default:
		_, err = redis.ParseURL(u.String())
	}
	return err == nil
}

// withoutPasswords keeps an empty password before the host, because that stands for Sentinels without one.
func withoutPasswords(u url.URL) string {
	switch password, _ := u.User.Password(); {
	case password == "":
	case u.User.Username() == "":
		u.User = nil
	default:
		u.User = url.User(u.User.Username())
	}
	options := strings.Split(u.RawQuery, "&")
	u.RawQuery = strings.Join(slices.DeleteFunc(options, func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		name, _ = url.QueryUnescape(name) // checkOptions has parsed it
		return name == "password"
	}), "&")
	return u.String()
}
