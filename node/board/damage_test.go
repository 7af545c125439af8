package board

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/offline/backup"
	"outrider/store/keep"
)

// What becomes of each kind of file when the backup lacks 2 of its bytes.
func TestSalvageDecisions(t *testing.T) {
	const (
		anchor, pages = "users/u/vault/anchor", "users/u/vault/pages"
		keystore      = "users/u/keystore"
		older, newer  = "db/index/000001.sst", "db/index/00002.mem"
		content       = "12345678"
	)
	single := []string{anchor, pages, pages + ".copy", older, newer, "db/payload/1.seg", "db/blobs/aa/x.leaves", "tokens/t"}
	twice := []string{"state", keystore, "silence", "outrider.toml"}
	for name, c := range map[string]struct {
		gaps          []string
		unnamed       []string // missing without a trace
		lost          []string // file and kind
		absent, empty []string
		err           error
	}{
		"attachment":           {gaps: []string{"db/blobs/aa/x.leaves"}, lost: []string{"db/blobs/aa/x.leaves attachment"}},
		"payload":              {gaps: []string{"db/payload/1.seg"}, lost: []string{"db/payload/1.seg queue"}},
		"newer part of index":  {gaps: []string{newer}, lost: []string{older + " history", newer + " history"}, absent: []string{older, newer}},
		"unnamed index file":   {unnamed: []string{newer}, lost: []string{older + " history"}, absent: []string{older, newer}},
		"state":                {gaps: []string{"state"}},
		"unnamed state":        {unnamed: []string{"state"}, lost: []string{older + " history", newer + " history"}, absent: []string{older, newer}},
		"state and its copy":   {gaps: []string{"state", "state.copy"}, err: ErrNodeKeyLost},
		"keystore":             {gaps: []string{keystore}},
		"keystore's copy":      {gaps: []string{keystore + ".copy"}, absent: []string{keystore + ".copy"}},
		"keystore and copy":    {gaps: []string{keystore, keystore + ".copy"}, lost: []string{keystore + " user_keys", keystore + ".copy user_keys"}, absent: []string{keystore, keystore + ".copy"}},
		"pages":                {gaps: []string{pages}},
		"pages and their copy": {gaps: []string{pages, pages + ".copy"}, lost: []string{pages + " message_keys", pages + ".copy message_keys"}},
		"anchor":               {gaps: []string{anchor}, lost: []string{anchor + " message_keys"}, empty: []string{anchor}},
		"radio silence":        {gaps: []string{"silence", "silence.copy"}, lost: []string{"silence other", "silence.copy other"}, absent: []string{"silence.copy"}, empty: []string{"silence"}},
		"settings":             {gaps: []string{"outrider.toml"}, lost: []string{"outrider.toml other"}, absent: []string{"outrider.toml"}},
		"token":                {gaps: []string{"tokens/t"}, lost: []string{"tokens/t other"}, absent: []string{"tokens/t"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, names := t.TempDir(), slices.Concat(single, twice)
			for _, name := range names {
				put(t, filepath.Join(dir, name), content)
			}
			for _, name := range twice {
				if err := keep.Write(filepath.Join(dir, name), []byte(content)); err != nil {
					t.Fatal(err)
				}
				names = append(names, name+keep.Ext)
			}
			report := backup.Report{BadBytes: 1, Unnamed: len(c.unnamed), UnnamedEssential: len(c.unnamed)}
			for _, name := range slices.Sorted(slices.Values(names)) {
				f := backup.File{Entry: backup.Entry{Name: name, Size: int64(len(content))}}
				if slices.Contains(c.unnamed, name) {
					if err := os.Remove(filepath.Join(dir, name)); err != nil {
						t.Fatal(err)
					}
					continue
				}
				if slices.Contains(c.gaps, name) {
					f.Missing = 2
					put(t, filepath.Join(dir, name), "123\x00\x00678")
				}
				report.Files = append(report.Files, f)
			}
			s, err := assess(report)
			if !errors.Is(err, c.err) {
				t.Fatalf("error %v, want %v", err, c.err)
			}
			if err != nil {
				return
			}
			if err := s.apply(dir); err != nil {
				t.Fatal(err)
			}
			var lost []string
			for _, l := range s.damage.Lost {
				lost = append(lost, l.File+" "+l.Kind)
			}
			if !slices.Equal(lost, c.lost) {
				t.Errorf("lost %q, want %q", lost, c.lost)
			}
			if got, want := s.damage.Incomplete, len(c.lost) > 0; got != want {
				t.Errorf("incomplete = %v, want %v", got, want)
			}
			if got, want := len(keep.NewShelf(dir, filepath.Join(dir, "damaged")).Notes()), len(c.lost)+len(c.unnamed); got != want {
				t.Errorf("%d notes for the doctor, want %d", got, want)
			}
			for _, name := range names {
				raw, err := os.ReadFile(filepath.Join(dir, name))
				if got, want := errors.Is(err, fs.ErrNotExist), slices.Contains(c.absent, name); got != want {
					t.Errorf("%s: absent = %v, want %v", name, got, want)
				}
				if got, want := err == nil && len(raw) == 0, slices.Contains(c.empty, name); got != want {
					t.Errorf("%s: empty = %v, want %v", name, got, want)
				}
				if slices.Contains(twice, name) && len(raw) > 0 && string(raw) != content {
					t.Errorf("%s holds %q, want %q", name, raw, content)
				}
			}
		})
	}
}

func TestSetupPageKnowsEveryKindOfLoss(t *testing.T) {
	words, err := os.ReadFile("../web/static/door/lang/en.mjs")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range lossKinds {
		if key := "'setup.lost." + kind.name + "'"; !strings.Contains(string(words), key) {
			t.Errorf("the setup page has no text %s", key)
		}
	}
}
