package compliance

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
)

var keeper = identity.UserID{7}

func notary(t testing.TB, seed byte) *Notary {
	t.Helper()
	n, err := NewNotary(keeper, identity.PrivateKeyFromSeed([32]byte{seed}))
	must(t, err)
	return n
}

func keyOf(seed byte) func(Signer) bool {
	key := identity.PrivateKeyFromSeed([32]byte{seed}).Public()
	return func(s Signer) bool { return s == Signer{keeper, key} }
}

var oclock = time.Date(2026, 1, 2, 11, 0, 0, 0, time.UTC)

// signNow lets the reader sign the end of an open journal.
func signNow(t testing.TB, j *Journal, n *Notary, at time.Time) {
	t.Helper()
	s := j.Unsigned()
	s.At, s.Clock = at, "ntp"
	line, err := n.Sign(s)
	must(t, errors.Join(err, j.Seal(line)))
}

// hourly writes records and lets the reader sign after every tenth. It returns
// what the node would know of the end.
func hourly(t testing.TB, o Options, records int) Head {
	t.Helper()
	j, n := opened(t, o), notary(t, 1)
	for i := 1; i <= records; i++ {
		must(t, j.Append(text(i)))
		if i%10 == 0 {
			signNow(t, j, n, oclock.Add(time.Duration(i/10-1)*time.Hour))
		}
	}
	must(t, j.Close())
	return j.Head()
}

// journalLines are the lines of an archive's newest file.
func journalLines(t testing.TB, dir string) [][]byte {
	t.Helper()
	b, err := os.ReadFile(log(dir))
	must(t, err)
	return bytes.Split(bytes.TrimSuffix(b, []byte("\n")), []byte("\n"))
}

// mended writes lines with numbers and hashes that fit: what somebody can do who
// has the folder and no key.
func mended(t testing.TB, dir string, lines [][]byte) {
	t.Helper()
	number, prev := regexp.MustCompile(`"n":[0-9]+,`), regexp.MustCompile(`"prev":"[0-9a-f]{64}"`)
	before := hex.EncodeToString(Genesis[:])
	var out []byte
	for i, l := range lines {
		l = number.ReplaceAll(l, fmt.Appendf(nil, `"n":%d,`, i+1))
		l = prev.ReplaceAll(l, []byte(`"prev":"`+before+`"`))
		h := sha256.Sum256(l)
		before = hex.EncodeToString(h[:])
		out = append(append(out, l...), '\n')
	}
	must(t, os.WriteFile(log(dir), out, 0o600))
}

func TestEndIsProvenUpToTheLastSignature(t *testing.T) {
	dir := t.TempDir()
	head := hourly(t, Options{Dir: dir}, 23)
	rep, err := Verify(Options{Dir: dir, Trust: keyOf(1)}, nil, nil)
	must(t, err)
	if !rep.Sound() || rep.EndKnown || rep.Proof == nil || rep.Proof.N != 20 || !rep.Proof.At.Equal(oclock.Add(time.Hour)) || rep.Proof.Clock != "ntp" {
		t.Errorf("elsewhere, with the key: %+v %+v", rep, rep.Proof)
	}
	if rep := verified(t, dir, &head); !rep.Sound() || !rep.EndKnown {
		t.Errorf("where the end is known: %+v", rep)
	}
	rep, err = Verify(Options{Dir: dir, Trust: keyOf(2)}, nil, nil)
	must(t, err)
	if rep.Sound() || rep.Findings[0].Code != FindSignature || rep.Proof != nil {
		t.Errorf("by another key: %+v", rep)
	}
	// The signatures go on where they were, also behind one that a power cut tore.
	f, err := os.OpenFile(filepath.Join(dir, "receivedMessages.seals"), os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteString(`{"archive":{"at"`)
	must(t, errors.Join(err, f.Close()))
	j := opened(t, Options{Dir: dir})
	if j.Waiting() != 3 || !j.Signed().Equal(oclock.Add(time.Hour)) {
		t.Errorf("%d wait since %s", j.Waiting(), j.Signed())
	}
	must(t, j.Append(text(24)))
	signNow(t, j, notary(t, 1), oclock.Add(2*time.Hour))
	must(t, j.Close())
	if rep := verified(t, dir, nil); !rep.Sound() || rep.Proof.N != 24 {
		t.Errorf("after a torn signature: %+v", rep)
	}
}

// TestArchiveWithoutSignatures: as version 0.1.0 wrote it, it is as sound as it
// was, and nothing is called proven.
func TestArchiveWithoutSignatures(t *testing.T) {
	dir := t.TempDir()
	head := write(t, Options{Dir: dir}, 1, 5)
	if rep := verified(t, dir, nil); !rep.Sound() || rep.Proof != nil || rep.EndKnown {
		t.Errorf("elsewhere: %+v", rep)
	}
	lines := journalLines(t, dir)
	lines[1] = bytes.Replace(lines[1], []byte("message 2"), []byte("message 8"), 1)
	mended(t, dir, lines)
	if rep := verified(t, dir, nil); !rep.Sound() || rep.Proof != nil {
		t.Errorf("nothing shows a mended chain: %+v", rep)
	}
	rep := verified(t, dir, &head)
	if rep.Sound() || !strings.Contains(rep.Findings[0].Text, "one of the records 1 to 5 was changed") || given(t, dir, rep) != "" {
		t.Errorf("but the node: %+v", rep)
	}
}

// given are the numbers of the records that count as sound.
func given(t testing.TB, dir string, rep Report) string {
	t.Helper()
	var out []string
	must(t, rep.Each(Options{Dir: dir}, func(_ []byte, r *Record) error {
		out = append(out, strings.TrimPrefix(r.Message, "message "))
		return nil
	}))
	return strings.Join(out, " ")
}

// TestMendedChainIsNamedToTheRecord: whoever has no key cannot hide what was
// done, and everything else stays usable.
func TestMendedChainIsNamedToTheRecord(t *testing.T) {
	const all = "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23"
	changed := func(i int) func([][]byte) [][]byte {
		return func(l [][]byte) [][]byte {
			l[i-1] = regexp.MustCompile("message [0-9]+").ReplaceAll(l[i-1], []byte("message 99"))
			return l
		}
	}
	for _, c := range []struct {
		name   string
		spoil  func([][]byte) [][]byte
		code   string
		record uint64 // of the finding
		text   string // in it
		left   string // records that are given
	}{
		{"one changed", changed(7), FindChanged, 7, "record 7 is not the one that the archive user signed", strings.Replace(all, " 7 ", " ", 1)},
		{"the first changed", changed(1), FindChanged, 1, "record 1 is not", strings.TrimPrefix(all, "1 ")},
		{"the last that was signed changed", changed(20), FindChanged, 20, "record 20 is not", strings.Replace(all, " 20 ", " ", 1)},
		{"two taken out", func(l [][]byte) [][]byte { return append(l[:11:11], l[13:]...) }, FindGap, 0, "records 12 to 13 were taken out", strings.Replace(all, " 12 13 ", " ", 1)},
		{"one put in", func(l [][]byte) [][]byte {
			more, _ := text(99).Encode()
			more = append(bytes.TrimSuffix(more, []byte("}")), `,"x_outrider":{"n":5,"prev":"`+strings.Repeat("0", 64)+`"}}`...)
			return append(append(l[:4:4], more), l[4:]...)
		}, FindChanged, 5, "record 5 is not", all},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			hourly(t, Options{Dir: dir}, 23)
			mended(t, dir, c.spoil(journalLines(t, dir)))
			rep := verified(t, dir, nil)
			if len(rep.Findings) != 1 {
				t.Fatalf("%+v", rep.Findings)
			}
			if f := rep.Findings[0]; f.Code != c.code || f.Record != c.record || !strings.Contains(f.Text, c.text) {
				t.Errorf("%+v", f)
			}
			if got := given(t, dir, rep); got != c.left {
				t.Errorf("given are %s", got)
			}
		})
	}
}

// TestChangedLetterLeavesTheRest: the chain as it was, one letter another.
func TestChangedLetterLeavesTheRest(t *testing.T) {
	for name, write := range map[string]func(*testing.T, string){
		"signed":                func(t *testing.T, dir string) { hourly(t, Options{Dir: dir}, 12) },
		"as version 0.1.0 does": func(t *testing.T, dir string) { write(t, Options{Dir: dir}, 1, 12) },
	} {
		dir := t.TempDir()
		write(t, dir)
		b, err := os.ReadFile(log(dir))
		must(t, err)
		must(t, os.WriteFile(log(dir), bytes.Replace(b, []byte(`"message 4"`), []byte(`"massage 4"`), 1), 0o600))
		rep := verified(t, dir, nil)
		if len(rep.Findings) != 1 || rep.Findings[0].Record != 4 || rep.Findings[0].Line != 4 || rep.Findings[0].Code != FindChanged {
			t.Errorf("%s: %+v", name, rep.Findings)
		}
		if got := given(t, dir, rep); got != "1 2 3 5 6 7 8 9 10 11 12" {
			t.Errorf("%s: given are %s", name, got)
		}
	}
}

// TestMissingFilesHaveTheirWords: the first, a middle one, the last.
func TestMissingFilesHaveTheirWords(t *testing.T) {
	whole := t.TempDir()
	o := Options{Dir: whole, MaxBytes: MinMaxBytes, Now: func() time.Time { return oclock }}
	hourly(t, o, 60)
	files, err := rotatedFiles(whole, DefaultPrefix)
	if must(t, err); len(files) < 3 {
		t.Fatal(files)
	}
	for _, c := range []struct{ file, code, text string }{
		{files[0], FindBeginning, "before it are missing, and nobody signed their removal"},
		{files[1], FindGap, "a file was taken away"},
		{log(whole), FindEnd, "the archive user signed 60 of them on 2026-01-02T16:00:00Z"},
	} {
		dir := copied(t, whole)
		must(t, os.Remove(filepath.Join(dir, filepath.Base(c.file))))
		rep := verified(t, dir, nil)
		if len(rep.Findings) != 1 || rep.Findings[0].Code != c.code || !strings.Contains(rep.Findings[0].Text, c.text) || given(t, dir, rep) == "" {
			t.Errorf("without %s: %+v", filepath.Base(c.file), rep.Findings)
		}
	}
}

// TestFolderCopiedWhileItWasWritten: in the middle of a line, while a new file
// was begun, and with signatures of later.
func TestFolderCopiedWhileItWasWritten(t *testing.T) {
	whole := t.TempDir()
	o := Options{Dir: whole, MaxBytes: MinMaxBytes, Now: func() time.Time { return oclock }}
	j := opened(t, o)
	for i := 1; i <= 9; i++ {
		must(t, j.Append(text(i)))
	}
	early, err := os.ReadFile(log(whole))
	must(t, err)

	dir := copied(t, whole)
	must(t, os.WriteFile(log(dir), early[:len(early)-9], 0o600))
	if rep := verified(t, dir, nil); !rep.Sound() || len(rep.Findings) != 1 || rep.Findings[0].Code != NoteTorn || given(t, dir, rep) != "1 2 3 4 5 6 7 8" {
		t.Errorf("in the middle of a line: %+v", rep)
	}
	for i := 10; i <= 20; i++ {
		must(t, j.Append(text(i)))
	}
	signNow(t, j, notary(t, 1), oclock)
	must(t, j.Close())
	files, err := rotatedFiles(whole, DefaultPrefix)
	if must(t, err); len(files) != 1 {
		t.Fatal(files)
	}

	dir = copied(t, whole)
	must(t, os.WriteFile(log(dir), early, 0o600)) // as it was before it got its other name
	rep := verified(t, dir, nil)
	if len(rep.Findings) != 2 || rep.Findings[0].Code != NoteRepeated || rep.Findings[1].Code != FindEnd || !strings.Contains(rep.Findings[1].Text, "copy it again") {
		t.Errorf("while a new file was begun: %+v", rep)
	}
	if got := given(t, dir, rep); !strings.HasPrefix(got, "1 2 3 ") || strings.Count(got, "9") != 1 {
		t.Errorf("given are %s", got)
	}
}

// TestForgedSignatures count for nothing.
func TestForgedSignatures(t *testing.T) {
	dir := t.TempDir()
	hourly(t, Options{Dir: dir}, 10)
	path := filepath.Join(dir, "receivedMessages.seals")
	good, err := os.ReadFile(path)
	must(t, err)
	for name, bad := range map[string]string{
		"another time":   strings.Replace(string(good), "2026-01-02T11", "2026-01-02T12", 1),
		"another reader": strings.Replace(string(good), keeper.String(), identity.UserID{8}.String(), 1),
		"no signature":   "{}\n" + string(good),
		"no JSON":        string(good) + "x\n",
		"a long line":    string(good) + strings.Repeat("x", 2*maxSeal) + "\n",
	} {
		must(t, os.WriteFile(path, []byte(bad), 0o600))
		if rep := verified(t, dir, nil); rep.Sound() || rep.Findings[0].Code != FindSignature {
			t.Errorf("%s: %+v", name, rep)
		}
	}
	j := opened(t, Options{Dir: dir})
	defer j.Close()
	s := j.Unsigned()
	s.N, s.From = s.N+1, s.From+1
	line, err := notary(t, 1).Sign(s)
	must(t, err)
	if err := j.Seal(line); !errors.Is(err, ErrMalformed) {
		t.Errorf("a signature of another end is kept: %v", err)
	}
	s.Marks = make([]byte, 9)
	if _, err := notary(t, 1).Sign(s); !errors.Is(err, ErrMalformed) {
		t.Errorf("signed: %v", err)
	}
}

// FuzzSeal: what is read as a signature was made by who it says.
func FuzzSeal(f *testing.F) {
	n := notary(f, 1)
	line, err := n.Sign(Statement{At: oclock, N: 3, Hash: strings.Repeat("ab", 32), From: 3, Marks: make([]byte, 8), Removed: []Range{{From: 1, To: 2}}, Held: []string{"<mora>"}})
	must(f, err)
	f.Add(line)
	f.Add([]byte(`{"archive":{},"key":"AAAA"}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		s, err := parseSeal(line)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("no class: %v", err)
			}
			return
		}
		if !keyOf(1)(s.by) {
			t.Fatalf("a signature from nowhere: %s", line)
		}
	})
}
