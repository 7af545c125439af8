package fleet

import (
	"strings"
	"syscall"
	"testing"

	"outrider/field-tests/compat"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// Release 3 reads neither the store's journal nor the logs of the vaults.
func TestRollbackToRelease3KeepsAllMessages(t *testing.T) {
	const version = "9.0.0-fleet.test"
	u, release3 := foundBeside(t, compat.EarlierPrograms()["release3"])
	u.ctx = t.Context() // each wait has its own deadline
	bravo := u.join("bravo", release3)
	var old wire.Health
	u.Must(bravo.API.Do(u.ctx, "GET", "/v1/health", nil, &old))
	var texts []string
	readsAll := func() {
		for _, text := range texts {
			u.reads(bravo, text)
		}
	}
	receive := func(text string) {
		u.send(u.alpha, bravo, text)
		u.reads(bravo, text)
		texts = append(texts, text)
	}
	u.login(bravo)
	u.admin("update", "add", version, u.variant(installed, version))
	u.updated("bravo", "waiting", "")

	u.admin("update", "start", version, "bravo", "--watch", "10s")
	u.runs(bravo, version)
	u.Must(scenario.Poll(u.ctx, "the supervisor's first check", func() (bool, error) { return strings.Contains(bravo.Tail(), "the node answers"), nil }))
	u.Must(syscall.Kill(bravo.Pid(), syscall.SIGSTOP)) // so that the trial lasts until the crash
	receive("during the trial")
	u.Must(syscall.Kill(u.child(bravo), syscall.SIGKILL))
	u.Must(syscall.Kill(bravo.Pid(), syscall.SIGCONT))
	u.runs(bravo, old.Version)
	u.updated("bravo", "back", "crashed")
	readsAll()

	u.admin("update", "start", version, "bravo", "--watch", "1s")
	u.updated("bravo", "done", "")
	u.Must(bravo.Stop()) // the next start has the journal from the beginning
	u.Must(bravo.Up(u.ctx))
	receive("before the crash")
	bravo.Kill()
	u.Await("a start after the crash", func() (bool, error) {
		err := bravo.Up(u.ctx) // refused until the killed supervisor's child has ended too
		return err == nil, err
	})
	u.admin("update", "undo", version, "bravo", "--watch", "1s")
	n := u.until("bravo", "the outcome of the undo", func(n wire.ListedNode) bool {
		return n.Update != nil && (n.Update.State == "refused" || n.Update.State == "back")
	})
	t.Logf("undo after a crash: %+v", *n.Update)
	if n.Update.State == "refused" { // unless the crash came right after a checkpoint of the vault
		u.runs(bravo, version)
		readsAll() // the login empties the vault's log
		u.admin("update", "undo", version, "bravo", "--watch", "1s")
	}
	u.updated("bravo", "back", "undone")
	u.runs(bravo, old.Version)
	readsAll()
}
