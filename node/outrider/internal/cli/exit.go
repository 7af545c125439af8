package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"outrider/node/api"
)

// An ExitCode is a number a script can rely on. New ones are added at the
// end; none changes its meaning.
type ExitCode int

const (
	ExitOK ExitCode = iota
	ExitFailed
	ExitUsage
	ExitNotRunning
	ExitLogin
	ExitRefused
	ExitMissing
	ExitConflict
	ExitBusy
	ExitSetup
	ExitFault
)

// ExitCodes is the one table: help, man page and tests come from it.
var ExitCodes = []struct {
	Code ExitCode
	Text string
}{
	{ExitOK, "done"},
	{ExitFailed, "any other failure"},
	{ExitUsage, "usage error: an unknown command or flag, a missing or malformed argument"},
	{ExitNotRunning, "no node is running on this data directory"},
	{ExitLogin, "nobody is logged in, or the session has ended"},
	{ExitRefused, "refused: wrong password, or not allowed"},
	{ExitMissing, "no such user, message, node or file"},
	{ExitConflict, "conflict: already exists, ambiguous, or not complete yet"},
	{ExitBusy, "out of space or rate-limited: try again later"},
	{ExitSetup, "the data directory or the settings are unusable"},
	{ExitFault, "a check found a problem (doctor, archive), or a restore is incomplete"},
}

// A Failure is an error with all an operator needs: what happened, what to do
// about it, and the command to type next.
type Failure struct {
	Exit    ExitCode
	Code    string // stable word for programs
	Message string
	Hint    string
	Next    string // a command line
	Shown   bool   // it was shown already
}

func (f *Failure) Error() string { return f.Message }

// UsageError says that the command line itself is wrong.
func UsageError(format string, args ...any) error {
	return &Failure{Exit: ExitUsage, Code: "usage", Message: fmt.Sprintf(format, args...)}
}

// ExitFor gives the exit code of an API error: by its code where that says
// more than the HTTP status does.
func ExitFor(status int, code string) ExitCode {
	switch {
	case code == "no_network" || code == "loopback":
		return ExitSetup
	case code == "bad_password" || code == "bad_link" || code == "bad_config" || code == "bad_words" || code == "bad_code":
		return ExitRefused
	case status == http.StatusUnauthorized:
		return ExitLogin
	case status == http.StatusForbidden:
		return ExitRefused
	case status == http.StatusNotFound || status == http.StatusGone:
		return ExitMissing
	case status == http.StatusConflict || status == http.StatusPreconditionFailed:
		return ExitConflict
	case status == http.StatusTooManyRequests || status == http.StatusInsufficientStorage || status == http.StatusServiceUnavailable:
		return ExitBusy
	case status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity:
		return ExitUsage
	}
	return ExitFailed
}

// Report prints an error for a person, or as JSON, and returns the exit code.
func (a *App) Report(err error) int {
	if err == nil {
		return int(ExitOK)
	}
	var f *Failure
	if !errors.As(err, &f) {
		f = &Failure{Exit: ExitFailed, Code: "failed", Message: api.Sentence(err)}
	}
	shown := *f
	shown.Message, shown.Next = api.Plain(f.Message), a.InDir(f.Next)
	f = &shown
	if f.Shown {
		return int(f.Exit)
	}
	f.Message = strings.ReplaceAll(f.Message, "\n", "; ") // several errors at once
	if a.JSON {
		a.reportJSON(f)
		return int(f.Exit)
	}
	fmt.Fprintf(a.Err, "outrider: %s\n", Clean(f.Message))
	if f.Hint != "" {
		for _, line := range strings.Split(f.Hint, "\n") {
			fmt.Fprintf(a.Err, "  %s\n", Clean(line))
		}
	}
	if f.Next != "" {
		fmt.Fprintf(a.Err, "  next: %s\n", Clean(f.Next))
	}
	return int(f.Exit)
}

func (a *App) reportJSON(f *Failure) {
	type body struct {
		Code    string `json:"code"`
		Message string `json:"message"`
		Hint    string `json:"hint,omitempty"`
		Next    string `json:"next,omitempty"`
		Exit    int    `json:"exit"`
	}
	line, err := json.Marshal(map[string]body{"error": {f.Code, f.Message, f.Hint, f.Next, int(f.Exit)}})
	if err != nil {
		line = []byte(`{"error":{"code":"failed","exit":1}}`)
	}
	fmt.Fprintf(a.Err, "%s\n", CleanJSON(line))
}

// HasCode tells whether an error has one of the codes.
func HasCode(err error, codes ...string) bool {
	var f *Failure
	if !errors.As(err, &f) {
		return false
	}
	for _, c := range codes {
		if f.Code == c {
			return true
		}
	}
	return false
}

// WithHint gives an error of a code one more thing that can be done.
func WithHint(err error, code, hint string) error {
	f, ok := errors.AsType[*Failure](err)
	if !ok || f.Code != code {
		return err
	}
	with := *f
	with.Hint = JoinHints(f.Hint, hint)
	return &with
}

// CodeNoNode is the code of a folder without a node.
const CodeNoNode = "no_node"

// JoinFirst is what a node without a network is told.
const JoinFirst = "outrider network create NAME, or outrider join"
