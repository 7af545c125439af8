// Package cli is what all commands share: the streams and global flags of a run, the client for
// the node's socket, prompts, output formats, errors and exit codes. It defines no command.
// Start with [App], [Client] and [Failure].
package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"unicode"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// systemDir is where a node run by the system lives.
const systemDir = "/var/lib/outrider"

// beganAsRoot is read at the start, because root switches to the data directory's owner later.
var beganAsRoot = os.Geteuid() == 0

// App is one run of the command: its streams and global flags.
type App struct {
	In       io.Reader
	Out, Err io.Writer
	Env      func(string) string
	Version  string
	Commands func() *cobra.Command // builds the command tree, to recognise commands in hints; may be nil

	JSON     bool
	Rooms    bool
	DirFlag  string
	WriteErr error // first error of writing to out

	alsoLocked bool // see AlsoLocked

	nodeAhead atomic.Value // the time.Duration by which the node's clock is ahead of the system's
}

// namedDir returns the data directory as the operator names it.
func (a *App) namedDir() (string, error) {
	for _, d := range []string{a.DirFlag, a.Env("OUTRIDER_DIR")} {
		if d != "" {
			return filepath.Abs(d)
		}
	}
	if beganAsRoot {
		return systemDir, nil
	}
	base := a.Env("XDG_DATA_HOME")
	if base == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", &Failure{Exit: ExitSetup, Code: "no_folder", Message: "cannot find the home directory: " + err.Error(), Hint: "set the data directory with --dir or OUTRIDER_DIR"}
		}
		base = filepath.Join(home, ".local", "share")
	}
	own := filepath.Join(base, "outrider")
	// Without a node of one's own, talk to the system's if there is one.
	if _, err := os.Stat(own); os.IsNotExist(err) {
		if _, err := os.Stat(filepath.Join(systemDir, SocketName)); err == nil {
			return systemDir, nil
		}
	}
	return own, nil
}

// Printf writes one line for people.
func (a *App) Printf(format string, args ...any) {
	if _, err := fmt.Fprintf(a.Out, format, args...); err != nil && a.WriteErr == nil {
		a.WriteErr = fmt.Errorf("write: %w", err)
	}
}

// Next says what can be typed now.
func (a *App) Next(format string, args ...any) {
	a.Printf("next: %s\n", a.InDir(fmt.Sprintf(format, args...)))
}

// InDir repeats --dir in commands to be typed next: without it they would be
// for another node.
func (a *App) InDir(commands string) string {
	if a.DirFlag == "" || a.Commands == nil || strings.HasSuffix(commands, "--help") {
		return commands
	}
	return withFlag(a.Commands(), commands, "--dir "+OneWord(a.DirFlag))
}

// OneWord quotes what a shell would otherwise split or act on.
func OneWord(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-+:@%,", r)
	}) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	return s
}

// Text writes a text as it is, or as one value of JSON.
func (a *App) Text(s string) error {
	if a.JSON {
		return a.Emit(map[string]string{"text": s})
	}
	a.Printf("%s", s)
	return a.WriteErr
}

// Emit writes a value as one line of JSON.
func (a *App) Emit(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	a.Printf("%s\n", CleanJSON(line))
	return a.WriteErr
}

// OnScreen reports whether what is printed goes to a person, and into no log.
func OnScreen(a *App) bool {
	f, ok := a.Out.(*os.File)
	return ok && !a.JSON && term.IsTerminal(int(f.Fd()))
}
