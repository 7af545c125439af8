package fleet

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/fleet/note/notetest"
)

func TestOneCommandUndoesAnUpdate(t *testing.T) { undoOn(t, 2) }

// undoOn updates a network and rolls it back, while each node holds a message that its user has not opened.
func undoOn(t *testing.T, nodes int) {
	u := found(t)
	u.ctx = t.Context() // each wait has its own deadline
	u.Patient(2*time.Minute + time.Duration(nodes)*10*time.Second)
	for i := 1; i < nodes; i++ {
		u.join(fmt.Sprint("user", i), u.program(installed))
	}
	others := u.boxes[1:]
	for _, b := range others {
		u.send(b, u.alpha, "before the update, from "+b.Name+".")
	}
	u.admin("update", "add", newer, u.program(newer))
	for _, b := range u.boxes {
		u.updated(b.Name, "waiting", "")
	}
	t.Log("all nodes have the package")
	u.admin("update", "start", newer, "--watch", "1s")
	for n := range nodes { // in an order of their own
		u.Await("the next node's update", func() (bool, error) {
			all, err := u.list(u.alpha)
			done := 0
			for _, node := range all.Nodes {
				if node.Update.State == "done" && node.Report.Version == newer {
					done++
				}
			}
			return done > n, err
		})
	}
	for _, b := range others {
		u.send(u.alpha, b, "just before the rollback")
	}
	u.refuses("no node is known to run", "update", "undo", newest)
	begun := time.Now()
	u.admin("update", "undo", newer, "--watch", "1s")
	for _, b := range u.boxes {
		u.updated(b.Name, "back", "undone")
		u.runs(b, installed)
	}
	t.Logf("%d nodes rolled back and reported in %v", nodes, time.Since(begun))
	if out := u.shows("update"); !strings.Contains(out, "no node is known to run it") {
		t.Error(out)
	}
	for _, b := range others {
		u.reads(b, "just before the rollback")
		u.reads(u.alpha, "before the update, from "+b.Name+".")
	}
	u.admin("update", "undo", installed, others[0].Name)
	u.updated(others[0].Name, "refused", "installed")
}

func (u *unit) refuses(why string, args ...string) {
	u.Helper()
	if _, err := u.try(args...); err == nil || !strings.Contains(err.Error(), why) {
		u.Errorf("%q: %v, want %q", args, err, why)
	}
}

func TestBinariesAreCheckedBeforeSigning(t *testing.T) {
	u := found(t)
	small := notetest.Binary(t, newer)
	raw, err := os.ReadFile(small)
	u.Must(err)
	u.Must(os.WriteFile(small+".cut", raw[:len(raw)-1], 0o600))
	raw[18] = 243 // the ELF machine: RISC-V
	u.Must(os.WriteFile(small+".riscv", raw, 0o600))
	u.refuses("not Outrider", "update", "add", newer, "/bin/true")
	u.refuses("truncated", "update", "add", newer, small+".cut")
	u.refuses("no node has the architecture", "update", "add", newer, small+".riscv")
	u.refuses("is version "+newer, "update", "add", newest, small)
	u.refuses("not an earlier version", "update", "add", newer, small, "--from", small)
	u.refuses("has no version", "update", "add", newer, notetest.Binary(t, "dev"))
	unstamped := filepath.Join(t.TempDir(), "outrider")
	u.Must(scenario.Program{}.Build(unstamped))
	reported, err := exec.Command(unstamped, "version").Output()
	u.Must(err)
	u.refuses("is version "+strings.Fields(string(reported))[1]+",", "update", "add", newer, unstamped)
	u.refuses("update undo", "update", "add", older, notetest.Binary(t, older))
	u.refuses("switch the lock off", "node", "set", u.id(u.alpha), "page.lock_after=0")

	u.admin("update", "signatures", "2")
	printed := u.admin("update", "add", newer, small)
	u.Must(os.WriteFile(filepath.Join(filepath.Dir(small), "SHA256SUMS"), []byte(strings.Fields(printed)[1]+"  outrider\n"), 0o600))
	u.refuses("does not match", "update", "add", newer, small+".riscv")
	u.admin("update", "add", newer, small)
	u.refuses("another full admin", "update", "approve", newer, small)
	u.admin("update", "signatures", "1")
	u.refuses("second signature", "update", "start", newer)

	bravo, sheet := u.join("bravo", u.program(installed)), filepath.Join(u.Dir, "sheet.txt")
	u.updated("bravo", "waiting", "")
	u.admin("admin", "sheet", "--out", sheet)
	_, err = bravo.CLI(u.ctx, scenario.AdminPassword+"\n", "admin", "add", "--words-file", sheet, "--password-file", "-")
	u.Must(err)
	u.alpha = bravo
	u.Await("the requirement", func() (bool, error) { all, err := u.list(bravo); return all.SecondSignature, err })
	u.refuses("not among yours", "update", "approve", newer, small+".cut")
	u.admin("update", "approve", newer, small)
	u.admin("update", "start", newer, u.id(bravo), "--watch", "1s")
	u.updated("bravo", "back", "cannot_start") // it was tried
}

func TestSettingsThatStrandANodeGoBack(t *testing.T) {
	u := found(t)
	bravo := u.join("bravo", u.program(installed))
	settled := func(state, why string) {
		t.Helper()
		u.until("bravo", "settings "+state+" "+why, func(n wire.ListedNode) bool {
			return n.Settings != nil && *n.Settings == wire.Progress{State: state, Why: why}
		})
	}
	u.onSmallDisk(bravo)
	u.admin("node", "set", "bravo", "store.free_floor_mb=1000000", "--watch", "1s", "--within", "10s")
	settled("back", "cannot_store")

	// The disk fills to a floor that has passed its trial.
	u.admin("node", "set", "bravo", "store.free_floor_mb=600", "--watch", "1s")
	settled("done", "")
	u.Must(bravo.Stop())
	u.Must(syscall.Mount("none", bravo.Dir, "tmpfs", syscall.MS_REMOUNT, "size=500m"))
	u.Must(bravo.Up(u.ctx))
	settled("back", "cannot_store")

	// A port is taken after the trial.
	port := fmt.Sprint("127.0.0.2:", bravo.Page)
	u.admin("node", "set", "bravo", "page.listen="+port, "--watch", "1s")
	settled("done", "")
	u.Must(bravo.Stop())
	taken, err := net.Listen("tcp", port)
	u.Must(err)
	defer taken.Close()
	for range 3 {
		if _, err := bravo.CLI(u.ctx, "", "up"); err == nil {
			t.Fatal("it started")
		}
	}
	u.Must(bravo.Up(u.ctx))
	u.send(bravo, u.alpha, "back again")
	u.reads(u.alpha, "back again")
}

// onSmallDisk moves a node to a file system of 1 GiB.
func (u *unit) onSmallDisk(b *scenario.Box) {
	u.Must(b.Stop())
	u.Must(os.Rename(b.Dir, b.Dir+".old"))
	u.Must(os.Mkdir(b.Dir, 0o750))
	u.Must(syscall.Mount("none", b.Dir, "tmpfs", 0, "size=1g"))
	u.Cleanup(func() { _ = syscall.Unmount(b.Dir, syscall.MNT_DETACH) })
	u.Must(exec.Command("cp", "-aT", b.Dir+".old", b.Dir).Run())
	u.Must(b.Up(u.ctx))
}
