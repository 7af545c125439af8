package setup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/card"
	"outrider/mesh/identity/kdf"
	"outrider/node"
	"outrider/node/board"
	"outrider/node/home"
	"outrider/node/internal/admin/capture"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
)

const storagePassphrase = "maple orbit candle seven harbor quilt"

func onCard(t *testing.T) (Device, *card.Card) {
	c := card.New(t, "256M")
	d := Device{filepath.Join(c.Dir, "node")}
	_, err := d.Label(t.Context())
	must(t, err)
	return d, c
}

// secretsOf returns what must never be on a card in plain.
func secretsOf(t *testing.T, dir string) []string {
	h, err := node.OpenHome(dir)
	must(t, err)
	defer h.Close()
	seed, secret := h.Key().Seed(), h.Network().Newest().Secret
	return []string{string(seed[:]), string(secret[:]), founding.Network, founding.Name}
}

func TestANodeIsEncryptedFromItsFirstByte(t *testing.T) {
	for passphrase, method := range map[string]string{"": storagekey.None, storagePassphrase: storagekey.Passphrase} {
		d, c := onCard(t)
		wifi := home.WiFi{SSID: "truck", Password: "hotspot password", Address: "10.64.0.1"}
		must(t, home.SaveWiFi(d.Dir, wifi))
		p := founding
		p.Harden, p.StoragePassphrase = true, passphrase
		r, err := d.apply(t.Context(), p, nil)
		must(t, err)
		if got := c.Find(secretsOf(t, d.Dir)...); got != nil {
			t.Errorf("%s: the card shows %q, want nothing", method, got)
		}
		if at, err := board.Restored(layout.Data(d.Dir), time.Now()); err != nil || !at.IsZero() || home.LoadWiFi(layout.Data(d.Dir)) != wifi {
			t.Errorf("%s: got a restore at %v, error %v and the hotspot %v; want only the hotspot", method, at, err, home.LoadWiFi(layout.Data(d.Dir)))
		}
		dir := filepath.Join(c.Pull(t).Dir, "node")
		if got, locked := storagekey.Method(dir), storagekey.Locked(dir); got != method || locked != (passphrase != "") {
			t.Errorf("after a power cut the method is %s, and locked is %v; want %s", got, locked, method)
		}
		if passphrase != "" {
			_, _, err := capture.LoadPage(dir)
			must(t, errors.Join(err, storagekey.UnlockWords(dir, r.StorageWords)))
		}
		if id, _ := home.NameOf(dir); id != r.Node {
			t.Errorf("%s: after a power cut the node is %q, want %s", method, id, r.Node)
		}
	}
}

func TestPowerCutAtEachStepOfAnEncryptedCommit(t *testing.T) {
	d, c := onCard(t)
	before, err := d.Label(t.Context())
	must(t, err)
	r, err := d.build(t.Context(), founding, nil)
	must(t, err)
	steps := 0
	must(t, d.commit(func(from, to string) error {
		c.Find() // which writes everything out
		pulled := Device{filepath.Join(c.Pull(t).Dir, "node")}
		after, err := pulled.Label(t.Context())
		if steps == 0 && (err != nil || after.Code != before.Code || after.Fingerprint != before.Fingerprint) {
			t.Errorf("before the commit: got %+v and %v, want the same label", after, err)
		}
		if steps > 0 && (!errors.Is(err, ErrDone) || home.Find(pulled.Dir) != nil) {
			t.Errorf("after %d steps: got %v, want a node", steps, err)
		}
		if id, _ := home.NameOf(pulled.Dir); steps > 0 && id != r.Node {
			t.Errorf("after %d steps the node is %q, want %s", steps, id, r.Node)
		}
		steps++
		return os.Rename(from, to)
	}))
}

func TestARestoreOnTheSetupPageIsEncrypted(t *testing.T) {
	old, _ := boxed(t)
	made, err := old.apply(t.Context(), founding, nil)
	must(t, err)
	file := filepath.Join(t.TempDir(), "backup")
	_, err = board.Save(t.Context(), board.Saving{Dir: old.Dir, File: file, Password: []byte("a good password"), Cost: kdf.Floor()})
	must(t, err)
	raw, err := os.ReadFile(file)
	must(t, err)

	d, c := onCard(t)
	must(t, os.WriteFile(filepath.Join(d.Dir, "outrider.toml"), []byte("[store]\nfree_floor_mb = 16\n"), 0o640))
	r, err := d.apply(t.Context(), plan{Action: "restore", BackupPassword: "a good password", StoragePassphrase: storagePassphrase}, bytes.NewReader(raw))
	must(t, err)
	if found := c.Find(secretsOf(t, d.Dir)...); r.Node != made.Node || found != nil || storagekey.Method(d.Dir) != storagekey.Passphrase {
		t.Errorf("got node %s with the method %s, and %q on the card; want %s with a passphrase", r.Node, storagekey.Method(d.Dir), found, made.Node)
	}
}

func TestAPassphraseIsRefusedWhereNothingCanEncrypt(t *testing.T) {
	d, _ := boxed(t)
	if d.canLock() {
		t.Skip("the temporary directory can encrypt")
	}
	p := founding
	p.StoragePassphrase = storagePassphrase
	if _, err := d.apply(t.Context(), p, nil); err == nil || d.vacant() != nil {
		t.Errorf("got %v, want an error and no node", err)
	}
}

func TestPreparedFilesStayWhereTheNodeLooksForThem(t *testing.T) {
	d, _ := onCard(t)
	must(t, os.WriteFile(filepath.Join(d.Dir, "core.creds"), []byte("prepared"), 0o600))
	_, err := d.apply(t.Context(), founding, nil)
	must(t, err)
	if got, err := os.ReadFile(layout.Path(d.Dir, "core.creds")); string(got) != "prepared" {
		t.Errorf("got %q and %v, want the prepared file", got, err)
	}
}
