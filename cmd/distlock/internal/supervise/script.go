package supervise

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/transport"
)

// A firstLine is the beginning of a program's file, with its line end. It decides how the system
// runs the file. distlock reads it only after a failure, so whatever the system can run is run.
type firstLine string

// readFirstLine returns false unless path is an executable, readable, regular file.
func readFirstLine(path string) (firstLine, bool) {
	const limit = 512 // no system reads more of a #! line
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
		return "", false
	}
	file, err := os.Open(path)
	if err != nil {
		return "", false
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, limit))
	return firstLine(strings.SplitAfterN(string(head), "\n", 2)[0]), err == nil
}

// hasByteOrderMark knows the marks of UTF-8 and UTF-16.
func (l firstLine) hasByteOrderMark() bool {
	s := string(l)
	return strings.HasPrefix(s, "\xef\xbb\xbf") || strings.HasPrefix(s, "\xff\xfe") || strings.HasPrefix(s, "\xfe\xff")
}

// isBinary reports whether the line has a control character that text does not have.
func (l firstLine) isBinary() bool {
	return strings.ContainsFunc(string(l), func(r rune) bool {
		return r == '\x7f' || r < ' ' && !strings.ContainsRune("\a\b\t\n\v\f\r\x1b", r)
	})
}

// wrongLineEnd returns advice if the line does not end in LF alone, or "". A carriage return inside a
// command may be meant; inside a comment or after #!, it hides the lines that follow.
func (l firstLine) wrongLineEnd() string {
	switch s := string(l); {
	case l.isBinary():
	case strings.HasSuffix(s, "\r\n"):
		return "its first line ends in CRLF: convert the Windows line ends to LF, as with dos2unix"
	case strings.HasSuffix(s, "\r"), strings.HasPrefix(s, "#") && strings.Contains(s, "\r"):
		return "its lines end in CR: convert the line ends to LF, as with mac2unix"
	}
	return ""
}

// interpreter returns the program that follows #!, or "".
func (l firstLine) interpreter() string {
	rest, ok := strings.CutPrefix(string(l), "#!")
	if words := strings.Fields(rest); ok && len(words) > 0 {
		return words[0]
	}
	return ""
}

// isShellScript reports whether /bin/sh should run a file whose format the system does not know.
// With other line ends or a byte order mark, the shell would run other commands than those that an
// editor shows, and might still exit with 0.
func (l firstLine) isShellScript() bool {
	return l.interpreter() == "" && !l.isBinary() && l.wrongLineEnd() == "" && !l.hasByteOrderMark()
}

// explain returns why the start of the file has failed with err, or "" if the line does not tell.
func (l firstLine) explain(err error) string {
	isMissing, isUnknownFormat := errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOEXEC)
	switch {
	case l.hasByteOrderMark():
		return "its first line begins with a byte order mark, which hides a #!: save it as UTF-8 without one"
	case l.wrongLineEnd() != "":
		return l.wrongLineEnd()
	case l.interpreter() != "" && isMissing:
		return fmt.Sprintf("the interpreter %q in its first line (#!) was not found", l.interpreter())
	case l.interpreter() != "" && (isUnknownFormat || errors.Is(err, fs.ErrPermission) && !canRun(l.interpreter())):
		return fmt.Sprintf("the interpreter %q in its first line (#!) cannot be run: %v", l.interpreter(), errors.Unwrap(err))
	case l.isBinary() && isMissing:
		return "the file exists, but its dynamic loader does not: it was built for another system or C library"
	case l.isBinary() && isUnknownFormat:
		return "exec format error: it is neither a script nor a program for this system and processor"
	}
	return ""
}

func canRun(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

// lookLikeShell searches PATH as execvp(3) does. Unlike [exec.LookPath], that accepts relative
// directories, takes an empty PATH for the working directory, and has a default for an unset one.
func lookLikeShell(name string) (path string, found bool) {
	if runtime.GOOS == "windows" {
		return "", false
	}
	dirs, isSet := os.LookupEnv("PATH")
	if !isSet {
		dirs = "/bin:/usr/bin"
	}
	for dir := range strings.SplitSeq(dirs, ":") {
		if path := cmp.Or(dir, ".") + "/" + name; canRun(path) {
			return path, true
		}
	}
	return "", false
}

// startCommand starts p.cmd. Like execvp(3), and so flock(1), it gives a script without #! to /bin/sh.
func (p *process) startCommand() error {
	err := p.cmd.Start()
	if !errors.Is(err, syscall.ENOEXEC) {
		return err
	}
	script := p.cmd
	if line, ok := readFirstLine(script.Path); !ok || !line.isShellScript() {
		return err
	}
	p.cmd = exec.Command("/bin/sh", append([]string{"--", script.Path}, script.Args[1:]...)...)
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = script.Stdin, script.Stdout, script.Stderr
	p.cmd.Env, p.cmd.SysProcAttr = script.Env, script.SysProcAttr
	if err := p.cmd.Start(); err != nil {
		return fmt.Errorf("%s has no #! in its first line, so it needs a shell: %w", script.Path, err)
	}
	return nil
}

// shellSyntax has characters that are common in a command line, and rare in the name of a program.
const shellSyntax = " \t\n|&;<>()$`*=~"

// startError explains why the program with the given name could not be started. path is its file, or
// "" if the search in PATH has found none.
func startError(name, path string, err error) error {
	code := exit.CannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = exit.NotFound
	}
	if line, ok := readFirstLine(path); ok && line.explain(err) != "" {
		return exit.Errorf(code, "cannot run the program: %s: %s", path, line.explain(err))
	}
	hint := ""
	if _, statErr := os.Stat(path); statErr != nil && strings.ContainsAny(name, shellSyntax) {
		hint = "\nthe first argument after -- is the name of a program, and no shell reads it: " +
			"for a command line, use -- sh -c 'COMMAND LINE'"
	}
	public := name
	if strings.ContainsAny(name, ":=") { // A path may have an "@", as in node_modules/@scope.
		public = transport.WithoutLogin(name)
	}
	public = arguments.ReplaceAllString(public, "$1...")
	text := strings.NewReplacer(strconv.Quote(name), strconv.Quote(public), name, public).Replace(err.Error())
	return exit.Errorf(code, "cannot run the program: %s%s", text, hint)
}

// arguments matches the part of a command line or an assignment that may have a password, as in "redis-cli -a secret".
var arguments = regexp.MustCompile(`(?s)(\s-|(?:^|\s)[\w-]+=).*`)

// failureHint returns a likely reason why the program at path has started and failed, or "". After
// "#!/usr/bin/env sh" or "#!/bin/sh -e", the carriage return reaches the interpreter as a part of its
// argument. Some interpreters accept that, so it is no reason to refuse the script.
func failureHint(path string) string {
	if line, ok := readFirstLine(path); ok && line.interpreter() != "" && line.wrongLineEnd() != "" {
		return path + " has failed, perhaps because " + line.wrongLineEnd()
	}
	return ""
}
