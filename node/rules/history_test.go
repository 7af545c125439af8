package rules

import (
	"errors"
	"os"
	"testing"

	"outrider/node/chat"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// Another admin's versions come over the mesh only. That admin is removed, and a thief signs one more.
func TestUndoReachesALostAdminsVersions(t *testing.T) {
	m := newMinistry(t)
	r := m.service.Roster
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := policy.Config{Group: "ops", Pushed: true, NotBefore: m.now, Switches: policy.Allowed}
	push := func(admin int, files bool) {
		c.Sequence, c.Switches.Files = c.Sequence+1, files
		signed, err := c.Sign(m.root.ID(), m.admins[admin].Key)
		must(err)
		c.Supersedes = signed.Hash()
		m.tell(r, roster.Config(signed))
		m.service.Rules.Refresh()
	}
	undo := func(to uint64) (policy.Config, error) {
		next, _, err := m.service.nextConfig(NewConfig{Group: "ops", Push: true, Back: &to})
		return next, err
	}
	must(errors.Join(os.MkdirAll(m.home.Place("admin"), 0o700), m.home.Keep("admin/keys", []byte("keys"))))
	push(1, false)
	push(1, true)
	if got, err := undo(0); err != nil || got.Switches.Files || got.Sequence != 3 {
		t.Fatalf("%+v, %v", got, err)
	}
	push(0, true)
	push(1, true)
	removal, err := r.Remove(m.rootKey, roster.Estate{Admin: m.admins[1].Cert}, m.now)
	must(err)
	m.tell(r, removal[0])
	m.service.Rules.Refresh()
	if got, err := undo(1); err != nil || got.Switches.Files {
		t.Errorf("after the removal: %+v, %v", got, err)
	}
	if _, err := undo(4); !errors.Is(err, chat.ErrNotFound) {
		t.Errorf("back to the thief's version: %v", err)
	}
}
