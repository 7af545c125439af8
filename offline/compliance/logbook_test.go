package compliance

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func signWith(t *testing.T, j *Journal, logbook map[Book]End) {
	t.Helper()
	s := j.Unsigned()
	s.Logbook = logbook
	line, err := aNotary(t).Sign(s)
	must(t, err)
	must(t, j.Seal(line))
}

func wholeReport(t *testing.T, o Options) Report {
	t.Helper()
	rep, err := Verify(o, nil, nil)
	must(t, err)
	must(t, rep.VerifyLogbook(o, Books...))
	return rep
}

// The signatures of the messages vouch for the logbook, also when more were made since it was touched.
func TestLogbookCannotBeTakenAwayOrWrittenAnew(t *testing.T) {
	act := func(t *testing.T, o Options, from, to int) {
		acts, err := OpenBook(o, Acts)
		must(t, err)
		notes(t, acts, from, to)
		signWith(t, acts, nil)
		must(t, acts.Close())
	}
	remove := func(t *testing.T, o Options) { must(t, os.RemoveAll(filepath.Join(o.Dir, logbookDir))) }
	for name, c := range map[string]struct {
		do   func(*testing.T, Options)
		want string
	}{
		"goes on":      {func(t *testing.T, o Options) { act(t, o, 4, 5) }, ""},
		"taken away":   {remove, FindEnd},
		"shorter":      {func(t *testing.T, o Options) { remove(t, o); act(t, o, 1, 2) }, FindEnd},
		"written anew": {func(t *testing.T, o Options) { remove(t, o); act(t, o, 2, 9) }, FindChanged},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{Dir: t.TempDir()}
			j, err := Open(o)
			must(t, err)
			defer j.Close()
			notes(t, j, 1, 1)
			act(t, o, 1, 3)
			signWith(t, j, o.Ends())
			c.do(t, o)
			signWith(t, j, o.Ends())
			rep := wholeReport(t, o)
			if c.want == "" && (!rep.Sound() || rep.Events != 5) || c.want != "" && (len(rep.Findings) != 1 || rep.Findings[0].Code != c.want || !strings.HasPrefix(rep.Findings[0].File, "logbook/")) {
				t.Errorf("%+v", rep)
			}
		})
	}
}

func TestSignatureOfABookIsNoneOfTheMessages(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	acts, err := OpenBook(o, Acts)
	must(t, err)
	defer acts.Close()
	notes(t, acts, 1, 2)
	signWith(t, acts, nil)
	for _, suffix := range []string{".log", sealsSuffix} {
		must(t, os.Link(filepath.Join(acts.o.Dir, acts.o.Prefix+suffix), filepath.Join(o.Dir, DefaultPrefix+suffix)))
	}
	if rep := wholeReport(t, o); rep.Sound() || rep.Proof != nil {
		t.Errorf("%+v", rep)
	}
}

// testdata/e654c43 was written by this package as it was in that commit.
func TestArchiveOfTheFirstVersionOpensAndGoesOn(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	must(t, os.CopyFS(o.Dir, os.DirFS("testdata/e654c43")))
	if rep := wholeReport(t, o); len(rep.Findings) > 0 || rep.Records != 12 || rep.Files != 2 || rep.Attachments != 1 || o.HasLogbook() {
		t.Fatalf("%+v", rep)
	}
	j, err := Open(o)
	must(t, err)
	defer j.Close()
	acts, err := OpenBook(o, Acts)
	must(t, err)
	defer acts.Close()
	notes(t, j, 1, 1)
	notes(t, acts, 1, 1)
	signWith(t, j, o.Ends())
	if rep := wholeReport(t, o); len(rep.Findings) > 0 || rep.Proof.N != 13 || rep.Events != 1 {
		t.Errorf("%+v", rep)
	}
}

func TestOnlyTheFileThatWasArchivedIsOpened(t *testing.T) {
	o := Options{Dir: "testdata/e654c43"}
	var file *Record
	must(t, o.Each(func(_ []byte, r *Record) error {
		if r.File != nil {
			file = r
		}
		return nil
	}))
	f, err := o.OpenCopy(file)
	must(t, err)
	defer f.Close()
	if b, err := io.ReadAll(f); err != nil || string(b) != "blue route\n" {
		t.Errorf("%q %v", b, err)
	}
	file.File.LocalFilename = filepath.Join(t.TempDir(), "private")
	must(t, os.WriteFile(file.File.LocalFilename, []byte("not of the archive"), 0o600))
	if _, err := o.OpenCopy(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file that a record only claims: %v", err)
	}
}
