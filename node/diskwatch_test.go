package node

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/store"
)

// TestDiskGoesAway takes the folder from under a running node. The status says so,
// and the node ends when it is told, with an error.
func TestDiskGoesAway(t *testing.T) {
	before := goleak.IgnoreCurrent()
	h, alice, bob := founded(t)
	var n *Node
	r := upWith(t, h, onLoopback(t), func(made *Node) { n = made })
	r.login(alice, alicePassword)
	r.send(bob.User, "this much is in the index")
	away := h.Dir() + ".away"
	if err := os.Rename(h.Dir(), away); err != nil {
		t.Fatal(err)
	}
	if why := n.member.disk.Failing(); !strings.Contains(why, "data directory is gone") {
		t.Errorf("the disk is said to fail by %q", why)
	}
	if codes := n.member.monitor.Status(t.Context()).Warnings; !slices.Contains(codes, "disk_failing") {
		t.Errorf("the status warns of %v", codes)
	}
	r.stop()
	select {
	case err := <-r.done:
		if err == nil {
			t.Error("the node ended as if all were well")
		}
	case <-time.After(patience):
		t.Fatal("the node does not end")
	}
	if err := os.Rename(away, h.Dir()); err != nil { // what still tries to write then ends
		t.Fatal(err)
	}
	noneLeft(t, before)
}

// TestNearlyFullDisk: the node starts, its users log in and read, and new mail
// is refused in plain words.
func TestNearlyFullDisk(t *testing.T) {
	h, alice, bob := founded(t)
	c := onLoopback(t)
	r := up(t, h, c)
	r.login(alice, alicePassword)
	r.send(bob.User, "before the disk was full")
	if err := r.down(); err != nil {
		t.Fatal(err)
	}
	c.Store.FreeFloorMB = 1 << 30 // no disk has as much
	r = up(t, h, c)
	r.login(alice, alicePassword)
	if got := r.texts(); len(got) != 1 {
		t.Errorf("alice reads %q", got)
	}
	wantCode(t, r.ask("POST", "/v1/messages", map[string]string{"to": bob.User.String(), "text": "and now"}, nil), "store_full")
	r.awaitWarning("disk_full", true)
	if err := r.down(); err != nil {
		t.Errorf("Run returned %v", err)
	}
}

// TestFolderReplaced puts a copy in the place of a running node's folder, as who
// restores one by hand may do. Nothing is written into the copy, and the node ends.
func TestFolderReplaced(t *testing.T) {
	tier.Slow(t)
	h, alice, bob := founded(t)
	files := func() (out []string) {
		err := filepath.WalkDir(h.Dir(), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				raw, rerr := os.ReadFile(path)
				out, err = append(out, fmt.Sprintf("%s %x", path, sha256.Sum256(raw))), rerr
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	saved := t.TempDir()
	if err := os.CopyFS(saved, os.DirFS(h.Dir())); err != nil {
		t.Fatal(err)
	}
	var n *Node
	r := upWith(t, h, onLoopback(t), func(made *Node) { n = made })
	r.login(alice, alicePassword)
	r.send(bob.User, "before")
	if err := errors.Join(os.Rename(h.Dir(), h.Dir()+".away"), os.CopyFS(h.Dir(), os.DirFS(saved))); err != nil {
		t.Fatal(err)
	}
	was := files()
	if err := errors.Join(h.SetBlocked(identity.NodeID{7}, true), n.member.store.Commit(t.Context(), store.PutKV{Bucket: "test", Key: "k"})); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-r.done:
		if !errors.Is(err, home.ErrReplaced) || !strings.Contains(err.Error(), "restart the node") {
			t.Errorf("the node ended with %v", err)
		}
	case <-time.After(patience):
		t.Fatal("the node goes on")
	}
	if is := files(); !slices.Equal(is, was) {
		t.Errorf("the copy was written to: %q, it was %q", is, was)
	}
}
