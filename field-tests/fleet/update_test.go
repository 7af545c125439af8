package fleet

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/compat"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/fleet/note/notetest"
)

var trialLine = regexp.MustCompile(`time=(\S+) level=INFO msg="trial (begins|passed)"`)

// trials returns when trials on a box began and passed.
func (u *unit) trials(b *scenario.Box) (times []time.Time) {
	log, err := os.ReadFile(b.Log())
	u.Must(err)
	for _, m := range trialLine.FindAllStringSubmatch(string(log), -1) {
		at, err := time.Parse(time.RFC3339Nano, m[1])
		u.Must(err)
		times = append(times, at)
	}
	return times
}

// An update on Friday, with one board out of reach until Sunday.
func TestA24UpdateOnFriday(t *testing.T) {
	u := found(t)
	bravo, carol, dora := u.join("bravo", u.program(installed)), u.join("carol", u.program(installed)), u.join("dora", u.program(installed))
	u.login(dora) // she has keys before she goes
	u.send(u.alpha, dora, "before the week")
	u.reads(dora, "before the week")
	u.Must(dora.Stop())

	t.Log(u.admin("update", "add", newer, u.program(newer)))
	for _, b := range []*scenario.Box{u.alpha, bravo, carol} {
		if n := u.updated(b.Name, "waiting", ""); n.Report.Version != installed {
			t.Fatalf("%s runs %s without the word", b.Name, n.Report.Version)
		}
	}
	if _, err := u.try("update", "start", newest); err == nil {
		t.Fatal("the word was given for a package that is not there")
	}
	u.admin("update", "start", newer, "--watch", "3s")
	var spans [][]time.Time
	for _, b := range []*scenario.Box{bravo, carol, u.alpha} {
		u.updated(b.Name, "done", "")
		u.runs(b, newer)
		u.Await("the log", func() (bool, error) { return len(u.trials(b)) == 2, nil })
		spans = append(spans, u.trials(b))
	}
	slices.SortFunc(spans[:2], func(a, b []time.Time) int { return a[0].Compare(b[0]) })
	if !slices.IsSortedFunc(slices.Concat(spans...), time.Time.Compare) {
		t.Errorf("not one after the other, and the admin's last: %v", spans)
	}
	u.updated("dora", "sent", "")
	u.send(u.alpha, dora, "sent on Saturday")
	t.Log(u.shows("update"))

	u.Must(dora.Up(u.ctx))
	u.updated("dora", "done", "")
	u.reads(dora, "sent on Saturday")
	if out := u.shows("update"); !strings.Contains(out, "all nodes have it") {
		t.Error(out)
	}
	if out, _ := bravo.CLI(u.ctx, "", "doctor"); strings.Contains(out, "version-mismatch") {
		t.Errorf("the installed command takes the update for a fault:\n%s", out)
	}

	// It stays over a power cut.
	bravo.Kill()
	u.Must(bravo.Up(u.ctx))
	u.runs(bravo, newer)

	// A newer installed package wins.
	u.Must(carol.Stop())
	carol.Bin = u.program(newest)
	u.Must(carol.Up(u.ctx))
	u.runs(carol, newest)

	// A program that has changed on the disk is not started.
	u.Must(dora.Stop())
	files, _ := filepath.Glob(filepath.Join(dora.Dir, "fleet", "outrider-*"))
	if len(files) != 1 {
		t.Fatalf("programs in the folder: %v", files)
	}
	other, err := os.ReadFile(u.program(newest))
	u.Must(err)
	u.Must(os.WriteFile(files[0], other, 0o700))
	u.Must(dora.Up(u.ctx))
	u.runs(dora, installed)
	u.updated("dora", "back", "damaged")

	// No package takes a node to a lower version.
	u.admin("update", "add", installed, notetest.Binary(t, installed))
	u.admin("update", "start", installed, "--watch", "1s")
	for _, b := range []*scenario.Box{u.alpha, bravo, carol} {
		u.updated(b.Name, "refused", "not_newer")
	}
	u.runs(bravo, newer)
}

// onTrial has bravo, alone, begin a trial that does not end by itself.
func (u *unit) onTrial(bravo *scenario.Box, within string) {
	u.Helper()
	u.admin("update", "start", newer, "bravo", "--watch", "5s", "--within", within)
	u.runs(bravo, newer)
}

func TestA24CrashGoesBackWithTheMail(t *testing.T) {
	u := found(t)
	bravo := u.join("bravo", u.program(installed))
	u.login(bravo)
	u.admin("update", "add", newer, u.program(newer))
	u.updated("bravo", "waiting", "")
	u.admin("update", "start", newer, "--watch", "4s")
	u.runs(bravo, newer)
	u.Must(scenario.Poll(u.ctx, "the guard to hear the node", func() (bool, error) { return strings.Contains(bravo.Tail(), "the node answers"), nil }))
	// The guard stands still, so that the trial lasts as long as the mail takes.
	u.Must(syscall.Kill(bravo.Pid(), syscall.SIGSTOP))
	u.send(u.alpha, bravo, "came during the trial")
	u.reads(bravo, "came during the trial")
	u.Must(syscall.Kill(u.child(bravo), syscall.SIGKILL))
	u.Must(syscall.Kill(bravo.Pid(), syscall.SIGCONT))

	u.runs(bravo, installed)
	u.updated("bravo", "back", "crashed")
	u.updated("alice", "ready", "")
	if out := u.shows("update"); !strings.Contains(out, "halted") {
		t.Error(out)
	}
	if len(u.trials(u.alpha)) > 0 {
		t.Error("the next node has begun")
	}
	u.Must(u.alpha.Stop()) // so that it comes from nowhere but the folder
	u.reads(bravo, "came during the trial")
}

func TestA24HangAndSolitudeGoBack(t *testing.T) {
	u := found(t)
	bravo := u.join("bravo", u.program(installed))
	u.admin("update", "add", newer, u.program(newer))
	u.updated("bravo", "waiting", "")
	u.onTrial(bravo, "10s")
	u.Must(syscall.Kill(u.child(bravo), syscall.SIGSTOP))
	u.updated("bravo", "back", "silent")
	u.runs(bravo, installed)

	u.admin("update", "start", newer, "bravo", "--watch", "3s", "--within", "2s")
	u.updated("bravo", "ready", "")
	u.Must(u.alpha.Stop())
	u.Await("bravo to go back", func() (bool, error) { return strings.Contains(bravo.Tail(), "why=no_contact"), nil })
	u.Must(u.alpha.Up(u.ctx))
	if n := u.updated("bravo", "back", "no_contact"); n.Report.Version != installed {
		t.Errorf("it runs %s", n.Report.Version)
	}
}

// Orders, reports and the program cross a node of the first version, and a stick.
func TestA24ThroughOldNodeAndStick(t *testing.T) {
	u, release1 := foundBeside(t, compat.Old)
	old, carol, dora := u.join("bravo", release1), u.join("carol", u.program(installed)), u.join("dora", u.program(installed))
	u.part(u.alpha, carol)
	u.part(u.alpha, dora)
	u.part(carol, dora)
	u.Must(dora.API.SetLink(u.ctx, u.until("bravo", "listed", func(wire.ListedNode) bool { return true }).ID, false))

	u.admin("nodes", "ask")
	u.admin("update", "add", newer, u.program(newer))
	u.admin("update", "start", newer, "carol", "dora", "--watch", "1s", "--within", "20s")
	u.updated("carol", "done", "")
	u.runs(carol, newer)
	u.login(old)
	u.send(carol, old, "from the new to the first")
	u.reads(old, "from the new to the first")
	log, err := os.ReadFile(old.Log())
	u.Must(err)
	if alarm := regexp.MustCompile(`level=(WARN|ERROR).*`).FindAllString(string(log), -1); alarm != nil {
		t.Errorf("the old node complains: %q", alarm)
	}

	u.Await("dora to be used to solitude", func() (bool, error) { // else her trial needs a neighbour
		all, err := u.list(dora)
		return err == nil && !slices.ContainsFunc(all.Nodes, func(n wire.ListedNode) bool { return !n.Self && time.Since(n.LastSeen.Time) < 16*time.Second }), err
	})
	u.runs(dora, installed)
	stick := filepath.Join(u.Dir, "stick")
	u.Must(os.Mkdir(stick, 0o700))
	carry := func(b *scenario.Box) error { _, err := b.CLI(u.ctx, "", "carry", stick); return err }
	u.Must(carry(u.alpha))
	u.Must(carry(dora))
	u.Await("dora's trial", func() (bool, error) { return len(u.trials(dora)) == 2, nil })
	u.runs(dora, newer)
	u.Await("the stick to bring dora's report", func() (bool, error) {
		u.Must(carry(dora))
		u.Must(carry(u.alpha))
		return u.until("dora", "listed", func(wire.ListedNode) bool { return true }).Update.State == "done", nil
	})
}

// A relay that has no use for a program, as one of another architecture, passes it on.
func TestA24WaysOfAPackage(t *testing.T) {
	u := found(t)
	u.join("bravo", u.program(newest))
	carol := u.join("carol", u.program(installed))
	u.part(u.alpha, carol)
	small := notetest.Binary(t, newer)
	u.admin("update", "add", newer, small)
	u.updated("carol", "waiting", "")
	u.updated("bravo", "refused", "not_newer")

	u.admin("update", "add", "0.3.1", notetest.Binary(t, "0.3.1"), "--way", "only-by-stick")
	u.updated("bravo", "refused", "not_newer")
	u.admin("nodes", "name", "carol", "far")
	u.admin("nodes", "ask", "far")
	asked := u.until("far", "answering", func(n wire.ListedNode) bool {
		return slices.ContainsFunc(n.Report.Findings, func(f wire.NodeFinding) bool { return f.Sentence != "" }) || len(n.Report.Findings) == 0
	})
	if asked.Update.State != "sent" {
		t.Errorf("without a stick: %+v", asked.Update)
	}
	stick := t.TempDir()
	for _, b := range []*scenario.Box{u.alpha, carol} {
		_, err := b.CLI(u.ctx, "", "carry", stick)
		u.Must(err)
	}
	u.updated("far", "waiting", "")

	for _, args := range [][]string{{newer, u.alpha.Log()}, {"new", small}, {newer, small, small}, {newer, small, "--way", "pigeon"}} {
		if _, err := u.try(append([]string{"update", "add"}, args...)...); err == nil || !strings.Contains(err.Error(), "exit status 2") {
			t.Errorf("%q: %v", args, err)
		}
	}
}
