package main

import (
	"io"
	"net/url"
	"os"
	"strings"
)

// passwordEnv is the environment variable with the password for URLs that have none.
const passwordEnv = "DISTLOCK_PASSWORD"

// maxPasswordFile is the maximum size of a password file, in bytes.
const maxPasswordFile = 64 << 10

// readPassword returns the content of a file without its byte order mark and its last line end. If
// name is "", it returns the password in the environment, if any.
func readPassword(name string) (string, error) {
	if name == "" {
		return os.Getenv(passwordEnv), nil
	}
	file, err := os.Open(name)
	if err != nil {
		return "", usageError("--password-file: %v", err)
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxPasswordFile+1))
	password := strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(string(content), "\ufeff"), "\n"), "\r")
	switch {
	case err != nil:
		return "", usageError("--password-file: %v", err)
	case len(content) > maxPasswordFile:
		return "", usageError("--password-file: %s has more than %d bytes", shown(name), maxPasswordFile)
	case password == "":
		return "", usageError("--password-file: %s is empty", shown(name))
	}
	return password, nil
}

// withPassword returns a URL with the password, unless it has one of its own.
func withPassword(raw, password string) string {
	u, err := url.Parse(raw)
	if err != nil || password == "" {
		return raw
	}
	if own, _ := u.User.Password(); own == "" {
		u.User = url.UserPassword(u.User.Username(), password)
	}
	return u.String()
}
