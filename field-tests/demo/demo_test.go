package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/mesh/identity/kdf"
)

func TestMain(m *testing.M) {
	if tier.SkipPackage() {
		return
	}
	code := m.Run()
	scenario.Clean()
	os.Exit(code)
}

// demo runs the demonstration as a newcomer's make run does, to its summary.
func demo(t testing.TB, args ...string) (out string, err error) {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "demo")
	link := "-s -w"
	if kdf.Default() == kdf.Floor() { // a test build, and so are the nodes
		link += " -X outrider/mesh/identity/kdf.testBuild=1"
	}
	if out, err := exec.Command("go", "build", "-ldflags", link, "-o", bin, ".").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	cmd := exec.Command(bin, append([]string{"-bin", scenario.Binary(t), "-dir", t.TempDir(), "-exit"}, args...)...)
	var b bytes.Buffer
	cmd.Stdout, cmd.Stderr = &b, &b
	err = cmd.Run()
	return b.String(), err
}

var summary = regexp.MustCompile(`\nsent (\d+), delivered (\d+), contents equal (\d+), ([\d.]+) s\n`)

// BenchmarkDemonstration is the time that the summary of make run states. The target is a minute.
func BenchmarkDemonstration(b *testing.B) {
	var total float64
	for b.Loop() {
		out, err := demo(b, "-limit", "10m", "-squad", "1s")
		sum := summary.FindStringSubmatch(out)
		if err != nil || sum == nil {
			b.Fatalf("%v\n%s", err, out)
		}
		seconds, err := strconv.ParseFloat(sum[4], 64)
		if err != nil {
			b.Fatal(err)
		}
		total += seconds
	}
	b.ReportMetric(total/float64(b.N), "s")
	b.ReportMetric(0, "ns/op")
}

// TestDemonstration: every step is played, all that was sent is delivered, the
// contents equal, and Bravo killed on the way.
func TestDemonstration(t *testing.T) {
	dir := t.TempDir()
	out, err := demo(t, "-dir", dir, "-limit", "10m", "-squad", "1s")
	log, logErr := os.ReadFile(filepath.Join(dir, eventsFile))
	events := string(log)
	t.Log(events, out)
	must(t, errors.Join(err, logErr))
	checkStory(t, out)
	sum := summary.FindStringSubmatch(out)
	if sum == nil || len(sum[1]) < 2 || sum[1] != sum[2] || sum[1] != sum[3] {
		t.Errorf("the summary: %q", sum)
	}
	for _, want := range []string{"killed (SIGKILL)", "alpha   -> charlie         0 bytes", "FLASH text to the room: 7 of 7 have it", "measures the channel"} {
		if !strings.Contains(events, want) {
			t.Errorf("the events above lack %q", want)
		}
	}
}

// checkStory checks that the output is short, begins with the logins and tells every step.
func checkStory(t *testing.T, out string) {
	t.Helper()
	if got := strings.Count(out, "\n"); got > 32 {
		t.Errorf("got %d lines, want at most 32", got)
	}
	seen := map[string]bool{}
	for line := range strings.SplitSeq(out, "\n") {
		if len(line) > 80 {
			t.Errorf("got %d columns, want at most 80: %q", len(line), line)
		}
		if line != "" && seen[line] {
			t.Errorf("got %q twice, want it once", line)
		}
		seen[line] = true
	}
	inOrder := []string{"Open http://127.0.0.1:", scenario.UserPassword, "as alice", "as bob", "as carol"}
	for _, st := range steps {
		inOrder = append(inOrder, st.title)
		inOrder = append(inOrder, strings.Split(st.result, "\n")...)
	}
	for _, want := range append(inOrder, "Everything that the demo sent was delivered.") {
		_, rest, found := strings.Cut(out, want)
		if !found {
			t.Fatalf("the rest of the output is %q, want %q in it", out, want)
		}
		out = rest
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestDemonstrationWithoutBravo: nothing can arrive, and it says so and fails.
func TestDemonstrationWithoutBravo(t *testing.T) {
	t.Parallel()
	out, err := demo(t, "-without-bravo", "-limit", "15s")
	t.Log(out)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("it ended with %v, want exit code 1", err)
	}
	if !strings.Contains(out, "delivered 0,") {
		t.Error("it does not say that nothing was delivered")
	}
	if !strings.Contains(out, "The tour failed after these events") || strings.Contains(out, "Bravo carried") {
		t.Error("got the output above, want the last events and no result of the step")
	}
}

// TestBrowserToBrowser: a person at Alpha's page writes, and sees "delivered"
// while Charlie's page shows the text (M01, M14).
func TestBrowserToBrowser(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	trio := scenario.NewRig(t).Patient(3 * time.Minute).ThreeNodes(scenario.People)
	s := scenario.NewStory(t.Context(), trio, &bytes.Buffer{})
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	if err := s.Raise(ctx); err != nil {
		t.Fatal(err)
	}
	// Keys cross, so that carol is among the people alice can write to.
	err := s.Ferry(ctx, s.AlphaID, func() (bool, error) {
		users, err := s.Alpha.API.Users(ctx)
		for _, u := range users {
			if u.ID == s.Carol && u.HasKeys {
				return true, nil
			}
		}
		return false, err
	})
	if err != nil {
		t.Fatal(err)
	}
	chromium, err := browser.Start(ctx, browser.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer chromium.Close()
	alice := login(t, chromium, s.Alpha, scenario.People[0])
	carol := login(t, chromium, s.Charlie, scenario.People[2])

	const text = "Page to page: <b>hold</b> at the ford."
	if err := alice.OpenChat("carol"); err != nil {
		t.Fatal(err)
	}
	if err := alice.Send(text); err != nil {
		t.Fatal(err)
	}
	err = s.Ferry(ctx, s.AlphaID, func() (bool, error) {
		state, err := alice.State(text)
		return state == "delivered", err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := carol.OpenChat("alice"); err != nil {
		t.Fatal(err)
	}
	if err := carol.WaitMessage(text); err != nil {
		t.Fatal(err)
	}
	for who, p := range map[string]*browser.Page{"alice": alice, "carol": carol} {
		if problems := p.Problems(); len(problems) > 0 {
			t.Errorf("%s's page: %v", who, problems)
		}
	}
}

func login(t *testing.T, b *browser.Browser, box *scenario.Box, user string) *browser.Page {
	t.Helper()
	p, err := b.Page(browser.PageOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	if err := p.Open(box.PageURL()); err != nil {
		t.Fatal(err)
	}
	if err := p.Login(user, scenario.UserPassword); err != nil {
		t.Fatal(fmt.Errorf("%s: %w", user, err))
	}
	return p
}
