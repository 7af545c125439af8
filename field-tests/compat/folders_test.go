package compat

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// An old node gets a folder as an archive that it can open, and every version of it whole.
func TestOldNodeGetsFoldersWhole(t *testing.T) {
	t.Parallel()
	old := Old(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, scenario.Shipped(t), old)
	_, err := p.alice.CLI(ctx, scenario.UserPassword+"\n", "login", "alice", "--password-file", "-")
	must(t, err)
	dir, sheet := t.TempDir(), make([]byte, fileBytes)
	rand.NewChaCha8([32]byte{}).Read(sheet)
	var seen []string
	for n := range 2 {
		sheet[0] = byte(n)
		must(t, os.WriteFile(filepath.Join(dir, "sheet"), sheet, 0o600))
		out, err := p.alice.CLI(ctx, "", "--json", "file", "send", "bob", dir, "--name", "maps")
		must(t, err)
		var sent wire.Message
		must(t, json.Unmarshal([]byte(out), &sent))
		must(t, scenario.Poll(ctx, "the folder", func() (bool, error) {
			m, err := p.alice.API.Message(ctx, sent.ID)
			return m.State == "delivered", err
		}))
		in, err := p.bob.API.Inbox(ctx)
		must(t, err)
		i := slices.IndexFunc(in, func(m wire.Message) bool { return m.File != nil && !slices.Contains(seen, m.ID) })
		if i < 0 || in[i].File.Name != "maps.tar" {
			t.Fatalf("bob has %+v", in)
		}
		seen = append(seen, in[i].ID)
		var archive bytes.Buffer
		must(t, p.bob.API.File(ctx, in[i].ID, &archive))
		r := tar.NewReader(&archive)
		for _, want := range []string{"maps/", "maps/sheet"} {
			if h, err := r.Next(); err != nil || h.Name != want {
				t.Fatalf("%s: %+v, %v", want, h, err)
			}
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, sheet) {
			t.Errorf("version %d is another: %v", n, err)
		}
	}
}
