package fleet

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

func TestListOfNodes(t *testing.T) { story.Run(t, listOfNodes) }

func listOfNodes(t *testing.T, r *scenario.Rig) {
	u := foundOn(t, r, "")
	bravo, carol := u.join("bravo", ""), u.join("carol", "")
	u.part(u.alpha, carol)
	for _, b := range u.boxes {
		if _, err := os.Stat(filepath.Join(b.Dir, "fleet")); err == nil {
			t.Errorf("%s keeps something before any admin has asked", b.Name)
		}
	}
	if out := u.shows("nodes"); strings.Count(out, "no report") != 2 || !strings.Contains(out, "node ask") {
		t.Errorf("before the question:\n%s", out)
	}
	if _, err := bravo.CLI(u.ctx, scenario.AdminPassword+"\n", "--json", "nodes", "ask", "--admin-password-file", "-"); !strings.Contains(fmt.Sprint(err), "not_admin") {
		t.Error("a node without an admin key asks:", err)
	}
	if _, err := u.alpha.CLI(u.ctx, "not the admin password\n", "--json", "nodes", "ask", "--admin-password-file", "-"); !strings.Contains(fmt.Sprint(err), "bad_password") {
		t.Error("a wrong password:", err)
	}

	const name = "Fahrzeug drei, Übergang"
	u.Must(carol.Append("lisen = 1\n")) // a fault for doctor to find
	u.admin("nodes", "name", "carol", name)
	u.admin("nodes", "ask")
	fault := func(n wire.ListedNode) (f wire.NodeFinding) {
		if n.Report != nil {
			if i := slices.IndexFunc(n.Report.Findings, func(f wire.NodeFinding) bool { return f.ID == "config-error" }); i >= 0 {
				f = n.Report.Findings[i]
			}
		}
		return f
	}
	n := u.until(name, "with its fault", func(n wire.ListedNode) bool { return fault(n).Severity == "fault" })
	if r := n.Report; r.Version != story.Version || r.FreeBytes == 0 || r.Power == "" || r.Clock == "" || max(r.ClockAheadS, -r.ClockAheadS) > 30 ||
		time.Since(n.LastSeen.Time).Abs() > time.Minute || !n.Ends.After(time.Now()) || !n.Named {
		t.Errorf("%+v\n%+v", n, r)
	}
	for _, f := range n.Report.Findings {
		if strings.HasPrefix(f.ID, "port-") || strings.HasPrefix(f.ID, "node-") || f.ID == "version-mismatch" {
			t.Errorf("the node takes itself for a fault: %s", f.ID)
		}
	}
	u.admin("nodes", "ask", name)
	u.until(name, "with its cure", func(n wire.ListedNode) bool { return strings.Contains(fault(n).Cure, "config check") })
	t.Log("\n" + u.shows("nodes") + u.shows("nodes", "show", name))
	for _, args := range [][]string{{"name", "bravo", name}, {"name", "nobody", "x"}, {"name", "bravo", "two\nlines"}} {
		if _, err := u.try(append([]string{"nodes"}, args...)...); err == nil {
			t.Errorf("%q was taken", args)
		}
	}

	// The list outlives a restart with nobody near, and lies sealed on every disk.
	for _, b := range u.boxes {
		u.Must(b.Stop())
		u.Must(filepath.WalkDir(b.Dir, func(path string, e fs.DirEntry, err error) error {
			raw, _ := os.ReadFile(path)
			if bytes.Contains(raw, []byte("Fahrzeug")) || bytes.Contains(raw, []byte("config-error")) {
				t.Errorf("%s has a name or a finding in the clear", path)
			}
			return err
		}))
	}
	u.Must(u.alpha.Up(u.ctx))
	u.until(name, "after a restart", func(n wire.ListedNode) bool { return fault(n).ID != "" })
	if out := u.shows("peers"); !strings.Contains(out, name) {
		t.Errorf("the name is missing:\n%s", out)
	}
	u.admin("revoke", "node", name)
	if out := u.shows("nodes"); strings.Contains(out, name) {
		t.Errorf("a revoked node is listed:\n%s", out)
	}
}

// systemd listens as the service manager does, and notes who says what.
func (u *unit) systemd(b *scenario.Box) (said func() string) {
	path := filepath.Join(u.Dir, "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	u.Must(err)
	u.Cleanup(func() { c.Close() })
	b.Launch = func(cmd *exec.Cmd) error {
		cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+path, "WATCHDOG_USEC=2000000")
		return cmd.Start()
	}
	var mu sync.Mutex
	var all []byte
	go func() {
		for buf := make([]byte, 512); ; {
			n, err := c.Read(buf)
			if err != nil {
				return
			}
			mu.Lock()
			all = append(append(all, buf[:n]...), '\n')
			mu.Unlock()
		}
	}()
	return func() string { mu.Lock(); defer mu.Unlock(); return string(all) }
}

func TestPushedSettings(t *testing.T) {
	u := found(t)
	bravo := u.join("bravo", u.program(installed))
	u.Must(bravo.Stop())
	said := u.systemd(bravo)
	settled := func(state, why string) wire.ListedNode {
		t.Helper()
		return u.until("bravo", "settings "+state+" "+why, func(n wire.ListedNode) bool {
			return n.Settings != nil && *n.Settings == wire.Progress{State: state, Why: why}
		})
	}
	inForce := func(line string) {
		t.Helper()
		if out, err := bravo.CLI(u.ctx, "", "config", "show"); err != nil || !strings.Contains(out, "\n"+line+"\n") {
			t.Errorf("%s is not in force: %v", line, err)
		}
	}
	for _, bad := range []string{"atak.share_with=*", "core.servers=x", "log.levle=debug", "log.level=loud", "store.limit_mb=much", "log.level"} {
		if _, err := u.try("nodes", "set", "bravo", bad); err == nil {
			t.Errorf("%s was pushed", bad)
		}
	}

	// Two pushes to a node that is away both count. The first may arrive alone and begin its own trial.
	u.admin("nodes", "set", "bravo", "store.limit_mb=512", "--watch", "1s")
	u.admin("nodes", "set", "bravo", "page.lock_after=30m", "--watch", "1s")
	settled("sent", "")
	u.Must(bravo.Up(u.ctx))
	u.runs(bravo, installed)
	if n := settled("done", ""); len(n.Report.Pushed) != 2 {
		t.Errorf("pushed: %v", n.Report.Pushed)
	}
	inForce("limit_mb = 512")
	signs := strings.Count(said(), "WATCHDOG=1")
	u.Await("the watchdog to be fed", func() (bool, error) { return strings.Count(said(), "WATCHDOG=1") > signs, nil })
	if s := said(); !strings.Contains(s, "READY=1") || strings.Contains(s, "STOPPING") {
		t.Errorf("systemd heard:\n%s", s)
	}

	// It cannot start: the port is taken.
	u.admin("nodes", "set", "bravo", fmt.Sprintf("page.listen=127.0.0.1:%d", u.alpha.Page))
	if n := settled("back", "cannot_start"); len(n.Report.Pushed) != 2 {
		t.Errorf("pushed: %v", n.Report.Pushed)
	}

	// It does not fit the node's file.
	u.admin("nodes", "set", "bravo", fmt.Sprintf("page.listen=127.0.0.1:%d", bravo.Mesh))
	settled("refused", "bad_settings")

	// It starts, and has no neighbour any more.
	u.admin("nodes", "set", "bravo", "log.level=warn", "--watch", "1s", "--within", "3s")
	settled("trying", "")
	u.Must(u.alpha.Stop())
	u.Await("bravo to go back", func() (bool, error) { return strings.Contains(bravo.Tail(), "why=no_contact"), nil })
	u.Must(u.alpha.Up(u.ctx))
	settled("back", "no_contact")

	// Who edits the file afterwards has the last word.
	u.Must(bravo.Append("[store]\nlimit_mb = 700\n"))
	inForce("limit_mb = 700")
	u.admin("nodes", "set", "bravo", "--reset", "page.lock_after", "--watch", "1s")
	if n := settled("done", ""); len(n.Report.Pushed) != 0 {
		t.Errorf("pushed: %v", n.Report.Pushed)
	}
	u.Must(bravo.Stop())
}
