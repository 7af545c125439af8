package compliance

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	archive "outrider/offline/compliance"
)

func (s *stage) cli(b *scenario.Box, args ...string) string {
	s.t.Helper()
	out, err := b.CLI(s.Step(), scenario.UserPassword+"\n", args...)
	s.Must(err)
	return out
}

func (s *stage) refused(b *scenario.Box, want string, args ...string) {
	s.t.Helper()
	if out, err := b.CLI(s.Step(), scenario.UserPassword+"\n", args...); err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("%v: %s, %v; want %q", args, out, err, want)
	}
}

// background starts a program, and returns the file with its output.
func (s *stage) background(name string, args ...string) (output string, stop func()) {
	f, err := os.CreateTemp(s.Dir, "output")
	s.Must(err)
	defer f.Close()
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = f, f
	s.Must(cmd.Start())
	stop = func() { _, _ = cmd.Process.Signal(syscall.SIGTERM), cmd.Wait() }
	s.t.Cleanup(func() {
		if stop(); s.t.Failed() {
			raw, _ := os.ReadFile(f.Name())
			s.t.Logf("%s:\n%s", name, raw)
		}
	})
	return f.Name(), stop
}

func (s *stage) awaitIn(file, text string) {
	s.t.Helper()
	s.Await(text, func() (bool, error) {
		raw, _ := os.ReadFile(file)
		return bytes.Contains(raw, []byte(text)), nil
	})
}

// tpmHost is an address that nothing else here uses: a TPM needs two ports in a row.
const tpmHost = "127.0.0.77"

// newTPM starts a software TPM with the keys in state. It serves only three calls of
// systemd-creds, whose sessions a real machine's kernel would free.
func (s *stage) newTPM(port int, state string) (stop func()) {
	at := func(port int) string { return fmt.Sprintf("type=tcp,bindaddr=%s,port=%d", tpmHost, port) }
	_, stop = s.background("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+state, "--server", at(port), "--ctrl", at(port+1), "--flags", "not-need-init,startup-clear")
	s.Await("the TPM", func() (bool, error) {
		c, err := net.Dial("tcp", net.JoinHostPort(tpmHost, fmt.Sprint(port)))
		return err == nil && c.Close() == nil, nil
	})
	return stop
}

func (s *stage) designateEverywhere() {
	s.designate(s.Step())
	s.Await("keeper's node to know", func() (bool, error) {
		v, err := readers(s.Step(), s.charlie)
		return len(v) == 1, err
	})
}

func TestK07K08UnattendedArchiver(t *testing.T) {
	s := newStage(t)
	s.designateEverywhere()
	port := s.Ports(2)[0]
	state := t.TempDir()
	stopTPM := s.newTPM(port, state)
	lists := func(want string, args ...string) {
		t.Helper()
		if out := s.cli(s.charlie, append([]string{"archive"}, args...)...); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%v: %s, want %s", args, out, want)
		}
	}
	send := func(text string) {
		_, err := s.alpha.API.Send(s.Step(), s.person(s.Step(), s.alpha, "bob"), text)
		s.Must(err)
	}
	lists("1 main keeper stopped", "add", "main", "keeper", "--out", s.out, "--password-file", "-", "--tpm", fmt.Sprintf("swtpm:host=%s,port=%d", tpmHost, port))
	password := filepath.Join(t.TempDir(), "password")
	s.Must(os.WriteFile(password, []byte(scenario.UserPassword), 0o600))
	s.refused(s.charlie, "already has", "archive", "add", "second", "keeper", "--out", t.TempDir(), "--password-file", password)
	s.refused(s.charlie, "no archiver has", "archive", "pause", "2")
	s.refused(s.charlie, "begins with a letter", "archive", "rename", "main", "2")
	if raw, err := os.ReadFile(filepath.Join(s.charlie.Dir, "archivers", "list")); err != nil || bytes.Contains(raw, []byte(scenario.UserPassword)) {
		t.Errorf("the list holds the password, or: %v", err)
	}

	events, _ := s.background(s.charlie.Bin, "--dir", s.charlie.Dir, "archive", "serve")
	journal := filepath.Join(s.out, "receivedMessages.log")
	send("first light")
	s.awaitIn(journal, "first light")
	lists("main keeper running", "list")
	lists("main keeper paused", "pause", "1")
	s.awaitIn(events, "main stopped")
	stopTPM() // a reboot
	stopTPM = s.newTPM(port, state)
	send("while paused")
	lists("legal keeper paused", "rename", "main", "legal")
	s.cli(s.charlie, "archive", "start", "legal")
	s.awaitIn(journal, "while paused")

	stopTPM() // as if the disk were in another machine
	s.newTPM(port, t.TempDir())
	s.cli(s.charlie, "archive", "restart", "legal")
	s.awaitIn(events, "legal failed cannot use the TPM")
	lists("no archivers", "remove", "legal")

	s.cli(s.charlie, "archive", "add", "plain", "keeper", "--out", s.out, "--password-file", password)
	send("from a file")
	s.awaitIn(journal, "from a file")
	s.Must(os.WriteFile(password, []byte("not the password"), 0o600))
	s.cli(s.charlie, "archive", "restart", "plain")
	s.awaitIn(events, "plain halted")
	s.cli(s.charlie, "archive", "verify", s.out)
}

func TestM20F08HandshakeAndScreenshots(t *testing.T) {
	s := newStage(t)
	s.designateEverywhere()
	user := func(b *scenario.Box, name string) wire.User {
		var all wire.Users
		id := s.person(s.Step(), b, name)
		s.Must(b.API.Do(s.Step(), "GET", "/v1/users", nil, &all))
		return all.Users[slices.IndexFunc(all.Users, func(u wire.User) bool { return u.ID == id })]
	}
	arrives := func(text string) {
		s.Await(text, func() (bool, error) {
			out, err := s.bravo.CLI(s.Step(), "", "inbox", "list", "alice", "--json")
			return err == nil && strings.Contains(out, text), nil
		})
	}
	s.cli(s.alpha, "login", "alice", "--password-file", "-")
	s.cli(s.bravo, "login", "bob", "--password-file", "-")
	digits := user(s.alpha, "bob").Fingerprint
	s.refused(s.alpha, "do not match", "user", "verify", "bob", "accept", "12345")
	s.refused(s.alpha, "the step must be", "user", "verify", "bob", "maybe")
	for _, step := range [][]string{{"request"}, {"respond"}, {"accept", digits}, {"reject"}, {"later"}} {
		s.cli(s.alpha, append([]string{"user", "verify", "bob"}, step...)...)
		arrives(`"verify":"` + step[0])
		if sender, reader := user(s.alpha, "bob").Verified, user(s.bravo, "alice").Verified; sender != (step[0] == "accept") || reader {
			t.Errorf("after %s: verified at the sender %v, at the reader %v", step[0], sender, reader)
		}
	}
	file := filepath.Join(t.TempDir(), "a.png")
	s.Must(os.WriteFile(file, []byte("pixels"), 0o600))
	s.cli(s.alpha, "file", "send", "bob", file, "--screenshot")
	arrives(`"screenshot":true`)
	s.cli(s.alpha, "file", "send", "bob", file, "--name", "b.png")
	s.cli(s.alpha, "file", "send", "bob", file, "--name", "Capture d’écran 1.png")

	s.archived(s.Step(), 8)
	var got []string
	for line := range bytes.Lines(s.journal()) {
		r, err := archive.Parse(bytes.TrimSpace(line))
		s.Must(err)
		if r.MsgType == archive.TypeVerify {
			got = append(got, fmt.Sprint(r.KeyVerify.MsgType, len(r.KeyVerify.VerifiedKey)))
		} else if r.File != nil && r.File.IsScreenshot != nil && *r.File.IsScreenshot {
			got = append(got, r.File.Filename)
		}
	}
	if slices.Sort(got); strings.Join(got, ",") != "1 0,2 0,3 64,4 0,5 0,Capture d’écran 1.png,a.png" {
		t.Errorf("archived: %q", got)
	}
}
