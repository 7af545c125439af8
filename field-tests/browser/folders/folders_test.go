// Package folders tests sending a folder from the web app to the command line, and sending
// its changes back. It uses a real Chromium and two linked nodes.
package folders

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) { rig.Main(m) }

var noon = time.Date(2024, 5, 6, 12, 0, 2, 0, time.UTC)

func write(t *testing.T, dir string, files map[string][]byte) {
	for name, content := range files {
		path := filepath.Join(dir, name)
		rig.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		rig.Must(t, os.WriteFile(path, content, 0o600))
		rig.Must(t, os.Chtimes(path, noon, noon))
	}
}

func has(t *testing.T, in fs.FS, files map[string][]byte) {
	t.Helper()
	for name, want := range files {
		got, err := fs.ReadFile(in, name)
		rig.Must(t, err)
		if info, err := fs.Stat(in, name); err != nil || !info.ModTime().Equal(noon) || !bytes.Equal(got, want) {
			t.Errorf("%s is another, or of another time: %v", name, err)
		}
	}
}

// newest waits until a person has n files, and the newest is whole at both ends.
func newest(p rig.Person, n int) wire.Message {
	var list wire.Messages
	p.Poll("a folder", func() (bool, error) {
		err := json.Unmarshal([]byte(p.Run("--json", "file", "list")), &list)
		if err != nil || len(list.Messages) != n {
			return false, err
		}
		m := list.Messages[0]
		return m.File.Complete && (m.State == "delivered" || m.State == "read"), nil
	})
	return list.Messages[0]
}

func TestFolderBetweenPageAndCommand(t *testing.T) {
	alice, bob := rig.Two(t)
	sheet := make([]byte, 700_000) // more than one part of an upload
	rand.NewChaCha8([32]byte{}).Read(sheet)
	files := map[string][]byte{"north/sheet.bin": sheet, "empty": {}, "Київ/" + strings.Repeat("long", 40): []byte("far")}
	dir := filepath.Join(t.TempDir(), "maps")
	write(t, dir, files)
	rig.Must(t, os.Symlink(filepath.Join(filepath.Dir(dir), "secret"), filepath.Join(dir, "keys")))
	write(t, filepath.Dir(dir), map[string][]byte{"secret": []byte("4711")})

	s := alice.Phone()
	s.Must(s.OpenChat(bob.User))
	s.Must(s.WaitKept())
	s.Tap("#compose-plus", "")
	s.Shows("#compose-folder", "Folder")
	s.Fits("folder-choose")
	s.Must(s.Choose("#compose-folders", dir))
	s.Shows(".own .folder", "maps/")
	got := filepath.Join(t.TempDir(), "maps")
	if out := bob.Run("file", "get", newest(bob, 1).ID, "--output", got); !strings.Contains(out, "a folder of 3 files") {
		t.Errorf("bob got %s", out)
	}
	has(t, os.DirFS(got), files)

	// Back by command, twice.
	rig.Must(t, os.Symlink("north/sheet.bin", filepath.Join(got, "newest")))
	bob.Run("file", "send", alice.User, got)
	newest(bob, 2)
	files["north/sheet.bin"] = append([]byte("new"), sheet...)
	write(t, got, files)
	write(t, got, map[string][]byte{"a:b <b>": []byte("odd")})
	if out := bob.Run("file", "send", alice.User, got); !strings.Contains(out, "sending only the changes") {
		t.Errorf("bob is told %s", out)
	}
	m := newest(alice, 3)
	if m.File.Changes == 0 || m.File.Changes > 20_000 {
		t.Errorf("%+v", m.File)
	}
	newest(bob, 3)
	bubble := `#messages > [data-id="` + m.ID + `"] `
	s.Shows(bubble+"a[download='maps.zip']", "Save as zip")
	s.Judge("folder")
	s.Tap(bubble+"button", "Contents")
	for _, words := range []string{"4 files", "newest → north/sheet.bin", "a:b <b> is saved as a_b _b_"} {
		s.Shows(".folder-contents", words)
	}
	s.Judge("folder-contents")
	text := rig.Eval[string](s, `fetch(document.querySelector('`+bubble+`a[download]').href).then((r) => r.bytes()).then((b) => btoa(Array.from(b, (c) => String.fromCharCode(c)).join('')))`)
	saved, err := base64.StdEncoding.DecodeString(text)
	rig.Must(t, err)
	z, err := zip.NewReader(bytes.NewReader(saved), int64(len(saved)))
	rig.Must(t, err)
	in, err := fs.Sub(z, "maps")
	rig.Must(t, err)
	files["a_b _b_"] = []byte("odd")
	has(t, in, files)
	s.Tap(".folder-contents .close", "")
	s.Must(s.Go("#/files"))
	s.Shows(".file-row a[download='maps.zip']", "")

	// Who has deleted the earlier versions gets the next one whole.
	alice.Run("message", "delete", m.ID)
	files["empty"] = []byte("no more")
	write(t, got, map[string][]byte{"empty": files["empty"]})
	bob.Run("file", "send", alice.User, got)
	newest(bob, 4)
	again := filepath.Join(t.TempDir(), "maps")
	alice.Run("file", "get", newest(alice, 3).ID, "--output", again)
	delete(files, "a_b _b_")
	has(t, os.DirFS(again), files)
}
