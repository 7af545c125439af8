package compliance

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	archive "outrider/offline/compliance"
)

var update = flag.Bool("update", false, "write the golden files anew")

func TestMain(m *testing.M) { scenario.Main(m) }

// A stage is alice at Alpha, bob at Bravo, and keeper at Charlie.
type stage struct {
	*scenario.Rig
	t                     *testing.T
	alpha, bravo, charlie *scenario.Box
	keeper                string // user id
	out                   string // the archive's folder
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{Rig: scenario.NewRig(t), t: t}
	s.out = filepath.Join(s.Dir, "archive")
	s.Must(os.Mkdir(s.out, 0o700))
	s.alpha, _ = s.Node("alpha", "127.0.0.1")
	s.bravo, _ = s.Node("bravo", "127.0.0.2")
	s.charlie, _ = s.Node("charlie", "127.0.0.3")
	s.Found(s.alpha, "eagle", "alice")
	s.Join(s.alpha, s.bravo, "bob")
	s.keeper = s.Join(s.alpha, s.charlie, "keeper")
	s.Start(s.alpha, "alice")
	s.Start(s.bravo, "bob")
	s.Start(s.charlie, "keeper")
	return s
}

// designate lets the admin name keeper as archive reader, and waits until
// alice and bob have been told and could seal to it.
func (s *stage) designate(ctx context.Context) {
	s.t.Helper()
	s.Await("keeper's key, which the policy pins", func() (bool, error) {
		users, err := s.alpha.API.Users(ctx)
		return slices.ContainsFunc(users, func(u scenario.User) bool { return u.ID == s.keeper && u.Devices > 0 }), err
	})
	_, err := s.alpha.CLI(ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--compliance", s.keeper, "--admin-password-file", "-")
	s.Must(err)
	for _, b := range []*scenario.Box{s.alpha, s.bravo} {
		s.Await("the archive to be known at "+b.Name, func() (bool, error) {
			v, err := readers(ctx, b)
			return len(v) == 1 && v[0].User.ID == s.keeper && v[0].HasKeys, err
		})
	}
}

func readers(ctx context.Context, b *scenario.Box) ([]wire.ArchiveReader, error) {
	var v wire.Archive
	err := b.API.Do(ctx, "GET", "/v1/archive", nil, &v)
	return v.Readers, err
}

// say lets alice and bob exchange a text, a file, a position, live positions
// and a recall, each delivered before the next.
func (s *stage) say(ctx context.Context) {
	s.t.Helper()
	bob, alice := s.person(ctx, s.alpha, "bob"), s.person(ctx, s.bravo, "alice")
	delivered := func(b *scenario.Box, m scenario.Message, err error) scenario.Message {
		s.t.Helper()
		s.Must(err)
		s.Await("delivery", func() (bool, error) {
			m, err := b.API.Message(ctx, m.ID)
			return m.State == "delivered", err
		})
		return m
	}
	m, err := s.alpha.API.Send(ctx, bob, "Fuel at grid 4512 <confirmed> & \"safe\"\nGrüße")
	delivered(s.alpha, m, err)
	m, err = s.bravo.API.SendFile(ctx, alice, "../route-blue.kmz", bytes.NewReader(route))
	delivered(s.bravo, m, err)
	m, err = s.alpha.API.SendLocation(ctx, bob, 46.94809, 7.44744, "rally")
	delivered(s.alpha, m, err)
	for _, lat := range []float64{46.94901, 46.94951} {
		var m scenario.Message
		err := s.alpha.API.Do(ctx, "POST", "/v1/locations", map[string]any{"to": bob, "lat": lat, "lon": 7.44902, "live": true}, &m)
		delivered(s.alpha, m, err)
	}
	m, err = s.bravo.API.Send(ctx, alice, "Move at first light")
	delivered(s.bravo, m, err)
	s.Must(s.bravo.API.Do(ctx, "POST", "/v1/messages/"+m.ID+"/recall", nil, nil))
}

const saidRecords = 7

var route = bytes.Repeat([]byte("blue route, waypoint by waypoint\n"), 2000)

func (s *stage) person(ctx context.Context, b *scenario.Box, name string) (id string) {
	s.t.Helper()
	s.Await(name+"'s keys at "+b.Name, func() (bool, error) {
		users, err := b.API.Users(ctx)
		for _, u := range users {
			if u.Name == name && u.HasKeys {
				id = u.ID
			}
		}
		return id != "", err
	})
	return id
}

// run is `outrider compliance run` until nothing waits.
func (s *stage) run(ctx context.Context) (string, error) {
	return s.charlie.CLI(ctx, scenario.UserPassword+"\n", "compliance", "run", "keeper", "--out", s.out, "--password-file", "-", "--once", "--json")
}

func (s *stage) journal() []byte {
	s.t.Helper()
	b, err := os.ReadFile(filepath.Join(s.out, "receivedMessages.log"))
	if err != nil && !os.IsNotExist(err) {
		s.t.Fatal(err)
	}
	return b
}

// archived drains until the archive has n records.
func (s *stage) archived(ctx context.Context, n int) {
	s.t.Helper()
	s.Await(fmt.Sprintf("%d records", n), func() (bool, error) {
		if _, err := s.run(ctx); err != nil {
			return false, err
		}
		return bytes.Count(s.journal(), []byte("\n")) >= n, nil
	})
}

// TestComplianceK01K05K09: alice and bob speak while the archive is away; all
// of it was delivered, and purged, when the archive comes back. It gets
// everything from those who wrote it, its records are those of the golden
// file, and killing it anywhere neither loses nor doubles one.
func TestComplianceK01K05K09(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s := newStage(t)

	// Before the designation nothing is for keeper, then or ever.
	bob := s.person(ctx, s.alpha, "bob")
	before, err := s.alpha.API.Send(ctx, bob, "said before anybody archived")
	s.Must(err)
	s.Await("delivery", func() (bool, error) {
		m, err := s.alpha.API.Message(ctx, before.ID)
		return m.State == "delivered", err
	})
	if _, err := s.run(ctx); err == nil || !strings.Contains(err.Error(), "not named as archive user") {
		t.Errorf("without a designation: %v", err)
	}

	s.designate(ctx)
	_, err = s.alpha.CLI(ctx, scenario.UserPassword+"\n", "login", "alice", "--password-file", "-")
	s.Must(err)
	if out, err := s.alpha.CLI(ctx, "", "compliance", "status"); err != nil || !strings.Contains(out, "archived by keeper, for everybody from ") && !strings.Contains(out, "archived by keeper, since ") {
		t.Errorf("status: %q %v", out, err)
	}
	if _, err := s.alpha.CLI(ctx, "", "send", "nobody", "hi"); err == nil || !strings.Contains(err.Error(), "archived by keeper") {
		t.Errorf("before a message: %v", err)
	}
	var refusal *scenario.APIError
	if _, err := s.alpha.API.Send(ctx, s.keeper, "x"); !isAPI(err, &refusal, "bad_request") {
		t.Errorf("writing to the reader: %v", err)
	}
	s.Await("keeper's node to know", func() (bool, error) {
		v, err := readers(ctx, s.charlie)
		return len(v) == 1 && v[0].Self, err
	})
	if _, err := s.charlie.API.Send(ctx, bob, "x"); !isAPI(err, &refusal, "receive_only") {
		t.Errorf("the reader writes: %v", err)
	}

	s.Must(s.charlie.Stop()) // away
	s.say(ctx)
	s.Must(s.charlie.Up(ctx)) // in contact again, keeper locked
	s.killed(ctx)
	s.archived(ctx, saidRecords)
	s.golden()
	s.attachment()

	// What came after: everything again from a node that was killed.
	s.charlie.Kill()
	s.Must(s.charlie.Up(ctx))
	_, err = s.run(ctx)
	s.Must(err)
	if n := bytes.Count(s.journal(), []byte("\n")); n != saidRecords {
		t.Errorf("%d records after a restart, want %d", n, saidRecords)
	}
	if bytes.Contains(s.journal(), []byte("before anybody archived")) {
		t.Error("what was said before the designation is in the archive")
	}
	_, err = s.charlie.CLI(ctx, scenario.UserPassword+"\n", "login", "keeper", "--password-file", "-")
	s.Must(err)
	if out, err := s.charlie.CLI(ctx, "", "compliance", "verify", s.out); err != nil {
		t.Errorf("verify: %s %v", out, err)
	}
	s.elsewhere(ctx)
	s.diagnosed(ctx)
	s.spoiled(ctx)
}

func isAPI(err error, as **scenario.APIError, code string) bool {
	e, ok := err.(*scenario.APIError)
	*as = e
	return ok && e.Code == code
}

// killed starts the archiver and kills it, at several moments.
func (s *stage) killed(ctx context.Context) {
	s.t.Helper()
	for i := range 4 {
		cmd := exec.CommandContext(ctx, s.charlie.Bin, "--dir", s.charlie.Dir, "compliance", "run", "keeper", "--out", s.out, "--password-file", "-")
		cmd.Stdin = strings.NewReader(scenario.UserPassword + "\n")
		s.Must(cmd.Start())
		want := min(i*2, saidRecords) // records that must be there before it dies
		err := scenario.Poll(ctx, "some records", func() (bool, error) { return bytes.Count(s.journal(), []byte("\n")) >= want, nil })
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		s.Must(err)
	}
}

// golden compares the journal with the golden file.
func (s *stage) golden() {
	s.t.Helper()
	got, err := Normalise(s.journal(), s.out)
	s.Must(err)
	const path = "testdata/journal.golden"
	if *update {
		s.Must(os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	s.Must(err)
	if !bytes.Equal(got, want) {
		s.t.Errorf("the journal is\n%s\nand not\n%s", got, want)
	}
	seen := map[string]bool{}
	for line := range bytes.Lines(s.journal()) {
		r, err := archive.Parse(bytes.TrimSpace(line))
		s.Must(err)
		if seen[r.MessageID] {
			s.t.Errorf("%s stands there twice", r.MessageID)
		}
		seen[r.MessageID] = true
	}
}

func (s *stage) attachment() {
	s.t.Helper()
	for line := range bytes.Lines(s.journal()) {
		r, err := archive.Parse(bytes.TrimSpace(line))
		s.Must(err)
		if r.File == nil {
			continue
		}
		b, err := os.ReadFile(r.File.LocalFilename)
		if err != nil || !bytes.Equal(b, route) || filepath.Dir(r.File.LocalFilename) != filepath.Join(s.out, "attachments") {
			s.t.Errorf("%s: %d bytes, %v", r.File.LocalFilename, len(b), err)
		}
	}
}

// elsewhere: on a machine that has a copy of the folder and the digits of
// keeper's key, the end is proven, and a chain that was made to fit is not. On
// keeper's node a copy can be pruned.
func (s *stage) elsewhere(ctx context.Context) {
	s.t.Helper()
	var digits string
	known, err := s.alpha.API.Users(ctx)
	s.Must(err)
	for _, u := range known {
		if u.ID == s.keeper {
			digits = u.Fingerprint
		}
	}
	there, mended, pruned := s.t.TempDir(), s.t.TempDir(), s.t.TempDir()
	for _, dir := range []string{there, mended, pruned} {
		s.Must(os.CopyFS(dir, os.DirFS(s.out)))
	}
	verify := func(dir string) (string, error) {
		out, err := exec.CommandContext(ctx, s.charlie.Bin, "--dir", filepath.Join(there, "no node"), "compliance", "verify", dir, "--key", digits).CombinedOutput()
		return string(out), err
	}
	want := fmt.Sprintf("record %d, signed by the key %s", saidRecords, digits)
	if out, err := verify(there); err != nil || !strings.Contains(out, "the end is proven up to 20") || !strings.Contains(out, want) {
		s.t.Errorf("elsewhere: %s %v", out, err)
	}

	var lines []byte
	prev, before := regexp.MustCompile(`"prev":"[0-9a-f]{64}"`), ""
	for line := range bytes.Lines(bytes.Replace(s.journal(), []byte("Fuel at grid 4512"), []byte("Fuel at grid 1254"), 1)) {
		if line = bytes.TrimSuffix(line, []byte("\n")); before != "" {
			line = prev.ReplaceAll(line, []byte(`"prev":"`+before+`"`))
		}
		before = fmt.Sprintf("%x", sha256.Sum256(line))
		lines = append(append(lines, line...), '\n')
	}
	s.Must(os.WriteFile(filepath.Join(mended, "receivedMessages.log"), lines, 0o600))
	if out, err := verify(mended); err == nil || !strings.Contains(out, "is not the one that the archive user signed") {
		s.t.Errorf("a chain that was made to fit: %s %v", out, err)
	}

	later := time.Now().UTC().AddDate(0, 0, 2).Format(time.DateOnly)
	if out, err := s.charlie.CLI(ctx, "", "compliance", "prune", pruned, "--before", later, "--hold", "nobdy"); err == nil || !strings.Contains(err.Error(), "no user or conversation") {
		s.t.Errorf("a mistyped name: %s %v", out, err)
	}
	out, err := s.charlie.CLI(ctx, "", "compliance", "prune", pruned, "--before", later)
	if err != nil || !strings.Contains(out, fmt.Sprintf("%d records removed, ", saidRecords-1)) || !strings.Contains(out, "; 1 stay") {
		s.t.Errorf("prune: %s %v", out, err)
	}
	if out, err := verify(pruned); err != nil || !strings.Contains(out, fmt.Sprintf("%d more were removed by retention", saidRecords-1)) {
		s.t.Errorf("after it: %s %v", out, err)
	}
}

// diagnosed: doctor finds nothing in a sound archive, names a record that was
// altered, and a folder that is gone.
func (s *stage) diagnosed(ctx context.Context) {
	s.t.Helper()
	finds := func(what, id string) {
		s.t.Helper()
		out, _ := s.charlie.CLI(ctx, "", "doctor", "--json") // of the machine nothing is promised
		if found := strings.Contains(out, `"archive-`); found != (id != "") || !strings.Contains(out, id) {
			s.t.Errorf("%s: doctor says %s", what, out)
		}
	}
	whole, path := s.journal(), filepath.Join(s.out, "receivedMessages.log")
	finds("a sound archive", "")
	for i, line := range bytes.SplitAfter(bytes.TrimSpace(whole), []byte("\n")) { // the last one has no other behind it
		altered := bytes.Replace(whole, line, bytes.Replace(line, []byte(`"sender_type":"normal"`), []byte(`"sender_type":"normas"`), 1), 1)
		if bytes.Equal(altered, whole) {
			s.t.Fatalf("record %d cannot be altered: %s", i+1, line)
		}
		s.Must(os.WriteFile(path, altered, 0o600))
		finds(fmt.Sprintf("record %d altered", i+1), "archive-broken")
	}
	s.Must(os.WriteFile(path, whole, 0o600))
	s.Must(os.Rename(s.out, s.out+"-away"))
	finds("no folder", "archive-folder")
	s.Must(os.Rename(s.out+"-away", s.out))
}

// spoiled: the archive refuses a folder that is not the one it knows, and
// verify names what was done to it.
func (s *stage) spoiled(ctx context.Context) {
	s.t.Helper()
	whole, good := s.journal(), s.out
	cutEnd := whole[:bytes.LastIndexByte(whole[:len(whole)-1], '\n')+1]
	s.Must(os.WriteFile(filepath.Join(good, "receivedMessages.log"), cutEnd, 0o600))
	out, err := s.charlie.CLI(ctx, "", "--json", "compliance", "verify", good)
	var v struct {
		Sound  bool
		Report struct{ Findings []archive.Finding }
	}
	if jerr := json.Unmarshal([]byte(out), &v); err == nil || jerr != nil || v.Sound || len(v.Report.Findings) != 1 || v.Report.Findings[0].Code != archive.FindEnd {
		s.t.Errorf("a cut end: %s %v", out, err)
	}
	if _, err := s.run(ctx); err == nil || !strings.Contains(err.Error(), "is not the archive") {
		s.t.Errorf("running on a cut end: %v", err)
	}
	s.out = s.t.TempDir()
	if _, err := s.run(ctx); err == nil || !strings.Contains(err.Error(), "directory is empty") {
		s.t.Errorf("running on an empty folder: %v", err)
	}
	s.out = filepath.Join(s.out, "gone")
	if _, err := s.run(ctx); err == nil || !strings.Contains(err.Error(), "does not exist") {
		s.t.Errorf("running without a folder: %v", err)
	}
}
