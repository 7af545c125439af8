package doctor

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/offline/compliance"
)

// TestK08Archive makes each fault of an archive, and none.
func TestK08Archive(t *testing.T) {
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	good, broken := t.TempDir(), t.TempDir()
	for _, dir := range []string{good, broken} {
		j, err := compliance.Open(compliance.Options{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"1", "2", "3"} {
			if err := j.Append(&compliance.Record{MessageID: id, MsgType: compliance.TypeText, Message: "x"}); err != nil {
				t.Fatal(err)
			}
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(broken, "receivedMessages.log")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(`{"message":"`)] = 'y'
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	lines := bytes.SplitAfter(b, []byte("\n"))
	last := compliance.Head{N: 3, Hash: sha256.Sum256(bytes.TrimSpace(lines[2]))}
	ended := t.TempDir() // with a last record that nobody wrote
	b = bytes.Join(lines, nil)
	b[len(`{"message":"`)] = 'x'
	b[len(lines[0])+len(lines[1])+len(`{"message":"`)] = 'y'
	if err := os.WriteFile(filepath.Join(ended, "receivedMessages.log"), b, 0o600); err != nil {
		t.Fatal(err)
	}
	named := t.TempDir()
	if err := os.WriteFile(filepath.Join(named, "unit.log"), b, 0o600); err != nil {
		t.Fatal(err)
	}
	old := now.Add(-2 * time.Hour)
	for name, c := range map[string]struct {
		archive Archive
		want    []string
	}{
		"well":         {Archive{Reader: "keeper", Keys: true, Here: true, Waiting: 3, Oldest: now.Add(-time.Minute), Folder: good, Seen: now}, nil},
		"elsewhere":    {Archive{Reader: "keeper", Keys: true}, nil},
		"no keys":      {Archive{Reader: "keeper"}, []string{"archive-keys"}},
		"absent":       {Archive{Reader: "keeper", Keys: true, Absent: true}, []string{"archive-absent"}},
		"stops":        {Archive{Reader: "keeper", Keys: true, Stops: now}, []string{"archive-stops"}},
		"refuses":      {Archive{Reader: "keeper", Absent: true, Refuses: true}, []string{"archive-refuses"}},
		"behind":       {Archive{Reader: "keeper", Keys: true, Here: true, Waiting: 3, Oldest: old, Seen: old}, []string{"archive-behind"}},
		"never seen":   {Archive{Reader: "keeper", Keys: true, Here: true, Waiting: 3}, []string{"archive-behind"}},
		"no folder":    {Archive{Reader: "keeper", Keys: true, Here: true, Folder: filepath.Join(good, "gone"), Seen: now}, []string{"archive-folder"}},
		"known end":    {Archive{Reader: "keeper", Keys: true, Here: true, Folder: good, Seen: now, Head: &last}, nil},
		"altered end":  {Archive{Reader: "keeper", Keys: true, Here: true, Folder: ended, Seen: now, Head: &last}, []string{"archive-broken"}},
		"other names":  {Archive{Reader: "keeper", Keys: true, Here: true, Folder: named, Seen: now, Head: &last}, nil},
		"broken chain": {Archive{Reader: "keeper", Keys: true, Here: true, Folder: broken, Seen: now}, []string{"archive-broken"}},
	} {
		var got []string
		for _, f := range checkArchive(t.Context(), Env{Running: Running{Archives: []Archive{c.archive}}, Now: func() time.Time { return now }}) {
			got = append(got, f.ID)
			if f.Sentence == "" || f.Cure == "" {
				t.Errorf("%s: %+v", name, f)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	if got := checkArchiveDir("/dev/full", nil); len(got) != 1 || got[0].ID != "archive-folder" {
		t.Errorf("a file: %+v", got)
	}
}

// TestK08ArchiveFull: /proc has no room at all.
func TestK08ArchiveFull(t *testing.T) {
	if got := checkArchiveDir("/proc", nil); len(got) != 1 || got[0].ID != "archive-full" {
		t.Errorf("%+v", got)
	}
}

func TestUsersOutOfContactWithTheArchiveAreNamed(t *testing.T) {
	got := checkArchive(t.Context(), Env{Running: Running{Warnings: []wire.Warning{{Code: "archive_stops_elsewhere", Name: "alice, bob"}}}})
	if len(got) != 1 || !strings.Contains(got[0].Sentence, "alice, bob") {
		t.Errorf("findings = %+v, want one that names alice and bob", got)
	}
}
