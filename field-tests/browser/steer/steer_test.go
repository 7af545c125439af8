// Package steer tests transfer schedules, which say when and over which links a file may
// travel, on real nodes, from the command line and in the web app.
package steer

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
)

func TestMain(m *testing.M) { rig.Main(m) }

var messageID = regexp.MustCompile(`\b[a-z2-7]{26}\b`)

// send returns the file's bytes, and its message at both ends.
func send(t *testing.T, from, to rig.Person, name string, flags ...string) (data []byte, own, theirs string) {
	data = make([]byte, 700_000)
	rand.NewChaCha8([32]byte{name[0]}).Read(data)
	path := filepath.Join(t.TempDir(), name)
	rig.Must(t, os.WriteFile(path, data, 0o600))
	from.Run(append([]string{"file", "send", "bob", path}, flags...)...)
	return data, messageOf(from, name), messageOf(to, name)
}

func messageOf(p rig.Person, file string) string {
	for row := range strings.Lines(p.Until(file, "file", "list")) {
		if strings.Contains(row, file) {
			return messageID.FindString(row)
		}
	}
	return ""
}

func got(t *testing.T, p rig.Person, id string, want []byte) {
	t.Helper()
	p.Until("The message is here.", "why", id)
	path := filepath.Join(t.TempDir(), "got")
	p.Run("file", "get", id, "--output", path)
	if data, err := os.ReadFile(path); err != nil || !bytes.Equal(data, want) {
		t.Fatalf("%d bytes came of %d: %v", len(data), len(want), err)
	}
}

func killed(t *testing.T, p rig.Person) {
	p.Box.Kill()
	rig.Must(t, p.Box.Up(t.Context()))
	p.Login()
}

// inHours returns a window in UTC that opens a quarter of an hour before n hours from now.
// Estimates are rounded down, so exactly n hours would read as n or n-1 by the second.
func inHours(n time.Duration) string {
	from := time.Now().UTC().Add(n*time.Hour - 15*time.Minute)
	return fmt.Sprintf("%s-%sZ", from.Format("15:04"), from.Add(2*time.Hour).Format("15:04"))
}

func TestByCommand(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	data, own, theirs := send(t, alice, bob, "map.bin", "--hours", inHours(6))
	alice.Until("should be there in 5 h", "why", own)
	bob.Until("is held back at", "why", theirs)
	bob.Run("file", "pause", theirs)
	killed(t, alice)
	killed(t, bob)
	alice.Until("It goes only in the hours", "file", "steer", own)
	alice.Run("file", "steer", own, "--hours", inHours(-1))
	alice.Until("held back at bob", "why", own)
	if out := bob.Run("why", theirs); !strings.HasPrefix(out, "0 of ") || !strings.Contains(out, "paused on this node") {
		t.Fatal(out)
	}
	bob.Run("file", "cancel", theirs)
	bob.Until("cancelled on this node", "why", theirs)
	bob.Run("file", "resume", theirs)
	got(t, bob, theirs, data)
	alice.Until("arrived", "file", "steer", own)
	bob.Refused("nothing left to schedule", "file", "cancel", theirs)
	alice.Refused("exit status 2", "file", "steer", own, "--hours", "tonight")

	_, own, theirs = send(t, alice, bob, "never.bin", "--only-by-stick")
	alice.Until("cancelled", "file", "cancel", own)
	bob.Until("recalled the message", "why", theirs)

	data, _, theirs = send(t, alice, bob, "stick.bin", "--only-by-stick")
	bob.Until("is held back at", "why", theirs)
	stick := t.TempDir()
	alice.Run("carry", stick)
	if out := bob.Run("why", theirs); !strings.HasPrefix(out, "0 of ") {
		t.Fatal(out)
	}
	bob.Run("carry", stick)
	got(t, bob, theirs, data)
}

// waitFor begins to write a file that is on its way, and returns what the command ends with.
func waitFor(p rig.Person, id, folder string) <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := p.CLI(p.Ctx, "", "file", "get", id, "--wait", "--output", folder)
		ended <- err
	}()
	p.Poll("the writing to begin", func() (bool, error) {
		begun, err := filepath.Glob(filepath.Join(folder, ".outrider-*"))
		return len(begun) > 0 || len(ended) > 0, err
	})
	return ended
}

func TestWaitingForAFile(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	out := t.TempDir()
	_, own, theirs := send(t, alice, bob, "never.bin", "--hours", inHours(6))
	ended := waitFor(bob, theirs, out)
	alice.Until("cancelled", "file", "cancel", own)
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "gone") {
		t.Errorf("a file that was taken back: %v", err)
	}
	data, own, theirs := send(t, alice, bob, "map.bin", "--hours", inHours(6))
	ended = waitFor(bob, theirs, out)
	alice.Run("file", "steer", own, "--hours", inHours(-1))
	rig.Must(t, <-ended)
	left, _ := os.ReadDir(out)
	if got, err := os.ReadFile(filepath.Join(out, "map.bin")); err != nil || !bytes.Equal(got, data) || len(left) != 1 {
		t.Errorf("%d bytes of %d among %d files: %v", len(got), len(data), len(left), err)
	}
}

func TestOnThePage(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	data, own, theirs := send(t, alice, bob, "map.bin", "--only-by-stick")
	open := func(p rig.Person, other string) rig.Screen {
		s := p.Phone()
		s.Must(s.OpenChat(other))
		s.Tap("#messages .state-button", "")
		return s
	}
	a, b := open(alice, "bob"), open(bob, "alice")
	b.Tap("#steer button", "Pause")
	b.Shows("#why", "paused on this node")
	b.Tap("#steer button", "Cancel")
	b.Shows("#why", "cancelled on this node")
	b.Judge("steering")
	b.Tap("#steer button", "Resume")

	a.Shows("#why", "goes only by USB drive")
	a.Shows("#steer", "Until")
	rig.Eval[bool](a, `[0, 1].every((i) => document.getElementById('steer-' + i).value = new Date(Date.now() + (5.75 + i) * 3600000).toTimeString().slice(0, 5))`)
	a.Tap("#steer button", "Keep to these hours")
	a.Shows("#why", "It goes only in the hours")
	a.Tap("#steer label", "Not over radio")
	a.Shows("#why", "should be there in 5")
	alice.Until("does not go over radio", "why", own)
	a.Tap("#steer button", "At any time")
	got(t, bob, theirs, data)
	b.Lacks("#steer", "Pause")
}
