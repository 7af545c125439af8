package twomachines_test

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/gpsd"
	"outrider/field-tests/scenario"
	"outrider/field-tests/twomachines"
	"outrider/node/fleet/note/notetest"
	"outrider/node/handbook"
	"outrider/node/maps/mapstest"
)

// A reader carries out the handbook, page by page, on machines that stay.
type reader struct {
	*people
	dir      string // where everybody types
	machines map[string]*twomachines.Machine
	said     string // by the last command
	message  string // of alice, which nobody has read
	known    map[string]bool
	archived time.Time // from when on
}

// TestHandbook carries out each command of the handbook as it stands there. The
// order is that of a day on which the network is founded, used and given up.
func TestHandbook(t *testing.T) {
	r := &reader{people: meet(t, "first", "second", "third", "stopped"), dir: t.TempDir(), machines: map[string]*twomachines.Machine{}, known: map[string]bool{}}
	for _, name := range []string{"first", "second", "third", "stopped"} {
		r.machines[name] = r.machine(name)
	}
	for _, folder := range []string{"stick", "archive", "sheets"} {
		if err := os.Mkdir(filepath.Join(r.dir, folder), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(r.dir, "map.pdf"), []byte("%PDF-1.7 a map"), 0o600); err != nil {
		t.Fatal(err)
	}
	var photo bytes.Buffer
	if err := errors.Join(jpeg.Encode(&photo, image.NewGray(image.Rect(0, 0, 800, 600)), nil), os.WriteFile(filepath.Join(r.dir, "bridge.jpg"), photo.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(r.dir, "valley.pmtiles"), mapstest.Vector(), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(notetest.Binary(t, "0.3.0"), filepath.Join(r.dir, "stick", "outrider-0.3.0-linux-arm64")); err != nil { // never started: the word is taken back
		t.Fatal(err)
	}
	r.carryOut("unattended", "third", "outrider setup code --dir boxed --label > label.html")
	r.found()
	r.carryOut("archive", "first", "outrider policy set default --compliance keeper") // it counts from the next minute
	r.archived = time.Now().Truncate(time.Minute).Add(time.Minute + time.Second)
	order := []string{"install", "ports", "capture", "members", "messages", "api", "groups", "files", "phones", "atak", "objects", "reports", "obligations", "commandpost", "feeds", "maps", "missions", "usb", "policies", "profiles", "federation", "core", "cameras", "health", "lora", "silence", "accounts", "archive", "updates", "nodes", "adminpage", "admins", "lost", "backup"}
	for _, p := range handbook.Pages() {
		commands := slices.ContainsFunc(p.Blocks(), func(b handbook.Block) bool { return strings.HasPrefix(b.Kind, "sh ") })
		if commands && !slices.Contains(order, p.Topic) {
			t.Errorf("nobody carries out the page %q", p.Topic)
		}
	}
	for _, topic := range order {
		p, ok := handbook.Find(topic)
		if !ok {
			t.Fatalf("there is no page %q", topic)
		}
		for _, b := range p.Blocks() {
			where, isShell := strings.CutPrefix(b.Kind, "sh ")
			if !isShell || where == "setup" || where == "other" { // see settings and TestReadmeLineByLine
				continue
			}
			for _, line := range b.Lines {
				r.carryOut(topic, where, line)
			}
		}
	}
	r.carryOut("install", "third", "outrider down")
	r.named(t)
}

// found founds a network whose settings are those of all pages.
func (r *reader) found() {
	r.Helper()
	first, second := r.machines["first"], r.machines["second"]
	r.answers(first, second)
	second.Answers["New admin password"] = adminPassword
	for _, m := range r.machines {
		m.Answers["Current password"] = alicePassword
		m.Answers["New password"], m.Answers["Password"], m.Answers["Destroy the node"] = alicePassword, alicePassword, "yes"
	}
	r.run(first, "outrider init")
	r.run(r.machines["stopped"], "outrider init")
	r.run(first, "outrider network create eagle")
	for _, user := range []string{"alice", "keeper"} {
		r.run(first, "outrider user add "+user+" --here")
	}
	r.settings(first)
	r.run(first, "outrider up &")
	r.invitation(r.run(first, "outrider user add bravo"))
	second.Answers["Link"], second.Answers["Password of the link"] = r.link, r.words
	r.run(second, "outrider join")
	r.known["outrider init"], r.known["outrider join"] = true, true
	r.run(second, "outrider up &")
	r.until(first, "outrider login alice", "")
	r.until(second, "outrider login bravo", "")
}

// settings runs the blocks marked "sh setup", which must come before the node starts.
func (r *reader) settings(m *twomachines.Machine) {
	r.Helper()
	var receiver *gpsd.Server
	if err := m.Node.Do(func() (err error) { receiver, err = gpsd.Listen(); return err }); err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { receiver.Close() })
	receiver.Move(46.94809, 7.44744)
	for _, p := range handbook.Pages() {
		for _, b := range p.Blocks() {
			if b.Kind != "sh setup" {
				continue
			}
			for _, line := range b.Lines {
				r.run(m, strings.ReplaceAll(line, "gpsd://127.0.0.1", receiver.Source()))
			}
		}
	}
}

var (
	messageID = regexp.MustCompile(`\b[a-z2-7]{26}\b`)
	clientID  = regexp.MustCompile(`\b[0-9a-f]{8,32}\b`)
	newWords  = regexp.MustCompile(`(?m)^(?:its )?password:? +([a-z]+-[a-z-]+)$`)
)

func (r *reader) carryOut(topic, where, line string) {
	r.Helper()
	m := r.machines[where]
	if strings.Contains(line, "MESSAGE") && r.message == "" { // one that waits: mora has never logged in
		r.message = messageID.FindString(r.run(m, "outrider send mora are you there"))
	}
	typed, _, _ := strings.Cut(line, "  #")
	typed = strings.TrimSpace(typed)
	if r.known[typed] && where == "first" && topic == "archive" {
		return // the reader was named in the morning
	}
	r.known[typed] = true
	typed = strings.NewReplacer("/media/stick", filepath.Join(r.dir, "stick"), "/srv/archive", filepath.Join(r.dir, "archive"),
		"confirm 2026-11-22", "confirm $(date -u +%F)", "MESSAGE", r.message, " SENT", " "+messageID.FindString(r.said), " ID", " "+clientID.FindString(r.said)).Replace(typed)
	typed = fmt.Sprintf("cd %s && %s", r.dir, typed)
	r.Logf("%s, %s: %s", topic, where, line)
	switch {
	case strings.Contains(typed, "&& outrider archive run "):
		r.archive(m, typed)
	case strings.HasSuffix(typed, "&& outrider top"):
		r.while(m, typed, func() bool { return true })
	case strings.Contains(typed, "&& outrider doctor"):
		r.try(m, typed+" || test $? = 10") // this machine has faults of its own
	case strings.Contains(typed, "&& outrider admin remove bravo --dry-run"):
		r.until(m, typed, "") // word of the new admin is on its way
	case strings.Contains(typed, "&& outrider node set "):
		// The far node starts anew for it, which must be over before somebody types there.
		r.try(m, typed+" --watch 1s")
		r.until(m, `outrider nodes --json | tr -d ' \n'`, `"settings":{"state":"done"}`)
	case strings.HasSuffix(typed, "&"):
		r.run(m, typed)
	default:
		r.try(m, typed)
	}
	if words := newWords.FindStringSubmatch(r.said); words != nil { // of a config or a backup
		for _, m := range r.machines {
			m.Answers["Password of the policy"], m.Answers["Password of the backup"] = words[1], words[1]
		}
	}
}

// try carries out a line to its end. What fails is told, and the day goes on.
func (r *reader) try(m *twomachines.Machine, typed string) {
	r.Helper()
	term, err := m.Start(typed)
	if err != nil {
		r.Fatal(err)
	}
	defer term.Kill()
	if r.said, err = term.Wait(r.ctx); err != nil {
		r.Error(err)
	}
}

// while lets a command run that does not end by itself, and ends it as a user does.
// Killed, it might leave its work half done for the next line.
func (r *reader) while(m *twomachines.Machine, typed string, done func() bool) {
	r.Helper()
	term, err := m.Start(typed)
	if err != nil {
		r.Fatal(err)
	}
	defer term.Kill()
	err = scenario.Poll(r.ctx, typed, func() (bool, error) { return term.Output() != "" && done(), nil })
	if err != nil {
		r.Fatalf("%v: %s", err, term.Output())
	}
	if err := term.Interrupt(); err != nil {
		r.Fatal(err)
	}
	if _, err := term.Wait(r.ctx); r.ctx.Err() != nil { // its exit code depends on what it was doing
		r.Fatal(err)
	}
}

// archive writes the archive until something is in it: what is said from the full
// minute on after its reader was named.
func (r *reader) archive(m *twomachines.Machine, typed string) {
	r.Helper()
	err := scenario.Poll(r.ctx, "the next full minute", func() (bool, error) { return time.Now().After(r.archived), nil })
	if err != nil {
		r.Fatal(err)
	}
	r.run(m, "outrider login alice") // all keys were locked
	r.run(m, "outrider send bravo fuel at the bridge")
	r.while(m, typed, func() bool {
		info, err := os.Stat(filepath.Join(r.dir, "archive", "receivedMessages.log"))
		return err == nil && info.Size() > 0
	})
}

// named looks at the commands that stand in sentences: each has been carried out on
// some page, perhaps with other arguments.
func (r *reader) named(t *testing.T) {
	command := regexp.MustCompile("`(outrider [a-z]+)[^`]*`")
	for _, p := range handbook.Pages() {
		for _, m := range command.FindAllStringSubmatch(p.Text(), -1) {
			if m[1] == "outrider help" {
				continue
			}
			if !slices.ContainsFunc(slices.Collect(maps.Keys(r.known)), func(line string) bool { return strings.HasPrefix(line, m[1]) }) {
				t.Errorf("%s: nobody has carried out %s", p.Topic, m[0])
			}
		}
	}
}
