// Package reportstep is the format of the texts that take, finish, reopen or cancel a report or an SOS.
// Start with [Step].
package reportstep

import (
	"strconv"
	"strings"
	"time"

	"outrider/mesh/lazyregexp"
)

// The kinds of Step.
const (
	Taken     = "taken"
	Done      = "done"
	Reopened  = "reopened"
	Cancelled = "cancelled"
)

// Sizes of the parts of a step's text.
const (
	IDLen          = 4   // characters of base32
	EmergencyIDLen = 8   // characters of emergency.ID
	MaxAfter       = 100 // ids in Step.After
)

// A Step changes the state of a report or an SOS. It is a text in their conversation, so that
// earlier releases, TAK clients and the archive show it. The step of a report replies to it:
//
//	DONE: MEDEVAC from Blue-7, 041530Z
//	Step k3f7 after a2xq
//
// An SOS is no message, so its step names it, with a version in base 36:
//
//	TAKEN: SOS from Blue-7, 041530Z
//	Step a2xq of mfrggzdf.myj2k9x1
type Step struct {
	Kind       string
	Form, From string // of the report, for people to read
	ID         string
	After      []string // the steps that it replaces
	Emergency  string   // the start of the SOS's id; empty for a report
	Version    uint64   // of the SOS, as the step's author saw it
}

var stepText = lazyregexp.New(`^(TAKEN|DONE|REOPENED|CANCELLED): ([\pL\pN][\pL\pN -]{0,23}?) from (.{0,200}), \d{6}Z\n` +
	`Step ([a-z2-7]{4})(?: of ([a-z2-7]{8})\.([0-9a-z]{1,12}))?(?: after((?: [a-z2-7]{4}){1,100}))?$`)

// Text returns the text of a step for a report that was sent at the given time.
func (s Step) Text(sent time.Time) string {
	text := strings.ToUpper(s.Kind) + ": " + s.Form + " from " + strings.Join(strings.Fields(s.From), " ") + sent.UTC().Format(", 021504Z") + "\nStep " + s.ID
	if s.Emergency != "" {
		text += " of " + s.Emergency + "." + strconv.FormatUint(s.Version, 36)
	}
	if len(s.After) > 0 {
		text += " after " + strings.Join(s.After, " ")
	}
	return text
}

// Parse returns false if a text is no step.
func Parse(text string) (Step, bool) {
	if !strings.Contains(text, "\nStep ") { // every stored text comes here at login
		return Step{}, false
	}
	m := stepText().FindStringSubmatch(text)
	if m == nil {
		return Step{}, false
	}
	version, _ := strconv.ParseUint(m[6], 36, 64) // 0 for a report; 12 digits fit
	return Step{Kind: strings.ToLower(m[1]), Form: m[2], From: m[3], ID: m[4], Emergency: m[5], Version: version, After: strings.Fields(m[7])}, true
}
