package fleet

import (
	"bytes"
	"os"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/node/fleet/note/notetest"
)

func TestSecondSignature(t *testing.T) {
	n := notetest.New(t)
	d := deps(t, n, &clock{time.Now()})
	first, firstAgain, second := n.Admin(identity.RoleAdmin, 1), n.Admin(identity.RoleAdmin, 2), n.Admin(identity.RoleAdmin, identity.Appointed)
	number := uint64(0)
	give := func(by notetest.Admin, o note.Order) []byte {
		number++
		o.Number, o.Made = number, time.Now().Unix()
		k, raw := Open(d), by.Sign(o)
		must(0, k.addOrder(raw))
		must(0, k.saveOrders())
		return must(note.ReadOrder(n.Root, raw)).ID()
	}
	start := func(program string) []byte {
		pack := give(first, n.Package("2.0.0", []byte(program)))
		give(first, note.Order{Kind: note.Word, Package: pack})
		return pack
	}
	installs := func(want bool, when string) {
		t.Helper()
		if o, _ := Open(d).ownOrders(); (o.rollout.Number != 0) != want {
			t.Errorf("%s: installs %v", when, !want)
		}
	}
	rule, pack := give(first, note.Order{Kind: note.Require}), start("good")
	for _, self := range []notetest.Admin{first, firstAgain} {
		give(self, note.Order{Kind: note.Approve, Package: pack})
		give(self, note.Order{Kind: note.Waive, Package: rule})
	}
	if Open(d).addOrder(n.Admin(identity.RoleConfig, identity.Appointed).Sign(note.Order{Kind: note.Approve, Number: 1, Package: pack})) == nil {
		t.Error("a policy admin approves")
	}
	installs(false, "one admin")
	give(second, note.Order{Kind: note.Approve, Package: pack})
	installs(true, "two admins")
	start("another")
	installs(false, "another package of that version")
	give(second, note.Order{Kind: note.Waive, Package: rule})
	installs(true, "waived by two")
	give(second, note.Order{Kind: note.Require})
	installs(false, "required again")
}

func TestSettingsThatCloseTheWebApp(t *testing.T) {
	file := must(config.Default().Push("page.listen", "0.0.0.0"))
	k := &updater{env: &env{Deps: Deps{Settings: file}}}
	for listen, want := range map[string]bool{"[]": true, "127.0.0.1": true, "0.0.0.0:9443": false} {
		if k.closesWebApp(file, must(merge(file, nil, map[string]string{"page.listen": listen}))) != want {
			t.Errorf("%s: want %v", listen, want)
		}
	}
}

// The input overwrites the headers of a real binary.
func FuzzInspect(f *testing.F) {
	whole := must(os.ReadFile(notetest.Binary(f, "1.2.3")))
	f.Add(whole[:2048])
	f.Fuzz(func(t *testing.T, head []byte) {
		file := bytes.Clone(whole)
		copy(file, head)
		version, err := inspect(bytes.NewReader(file), int64(len(file)))
		if (err == nil) != note.GoodVersion(version) || bytes.HasPrefix(whole, head) && version != "1.2.3" {
			t.Error(version, err)
		}
	})
}
