package warden

import (
	"bytes"
	"encoding/base32"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/home"
)

// A post is a warden whose node and app each have a clock that the test sets.
type post struct {
	Warden
	t         *testing.T
	node, app time.Time
	secret    []byte
	paper     []string
}

func newPost(t *testing.T) *post {
	t.Helper()
	h, err := home.Init(t.TempDir())
	must(t, err)
	t.Cleanup(func() { h.Close() })
	must(t, os.Mkdir(h.Place("admin"), 0o700))
	must(t, h.Keep("admin/keys", []byte("keys")))
	p := &post{t: t, node: time.Date(2027, 3, 1, 8, 0, 0, 0, time.UTC)}
	p.app, p.Warden = p.node, Of(h).At(func() time.Time { return p.node })
	return p
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (p *post) begin() {
	text, _, err := p.BeginSecond("eagle")
	must(p.t, err)
	p.secret, err = base32.StdEncoding.DecodeString(text)
	must(p.t, err)
}

func guarded(t *testing.T) *post {
	p := newPost(t)
	p.begin()
	var err error
	p.paper, err = p.ConfirmSecond(p.code(0), time.Time{})
	must(t, err)
	p.pass(time.Minute)
	return p
}

func (p *post) pass(d time.Duration) { p.node, p.app = p.node.Add(d), p.app.Add(d) }

func (p *post) code(steps int64) string {
	return fmt.Sprintf("%06d", codesOf(p.secret)(stepOf(p.app)+steps))
}

func (p *post) wants(want error, code, run string) {
	p.t.Helper()
	if err := p.checkSecond(Caller{Code: func() string { return code }, Run: run}); !errors.Is(err, want) {
		p.t.Fatalf("code %q: %v, want %v", code, err, want)
	}
}

// The last six digits of RFC 6238, appendix B.
func TestA04CodesAreThoseOfTheRFC(t *testing.T) {
	code := codesOf([]byte("12345678901234567890"))
	for at, want := range map[int64]uint32{59: 287082, 1111111109: 81804, 1111111111: 50471, 1234567890: 5924, 2000000000: 279037, 20000000000: 353130} {
		if got := code(stepOf(time.Unix(at, 0))); got != want {
			t.Errorf("at %d: %06d, want %06d", at, got, want)
		}
	}
}

func TestA04ACodeIsGoodOnce(t *testing.T) {
	p := guarded(t)
	p.wants(ErrSecondNeeded, "", "")
	p.wants(ErrSecond, p.code(2), "")
	p.wants(nil, p.code(0), "first")
	p.wants(ErrSecond, p.code(0), "second")
	p.wants(ErrSecond, p.code(-1), "")
	p.wants(nil, "", "first")
	p.pass(runLifetime)
	p.wants(ErrSecondNeeded, "", "first")
	p.wants(nil, strings.ToLower(p.paper[3]), "")
	p.wants(ErrSecond, p.paper[3], "")
	if s, err := p.Second(); err != nil || s != (Second{On: true, Paper: 9}) {
		t.Errorf("%+v, %v", s, err)
	}
	must(t, p.EndSecond())
	p.wants(nil, "", "")
}

func TestA04AWrongClockLocksNobodyOut(t *testing.T) {
	tier.Slow(t)
	p := guarded(t)
	for _, wrong := range []time.Time{time.Unix(0, 0), p.node.AddDate(30, 0, 0), p.node.Add(-7 * time.Minute)} {
		p.app, p.node = p.app.AddDate(0, 0, 3), wrong
		p.wants(ErrSecond, p.code(0), "")
		p.wants(nil, p.code(-1)+" "+p.code(0), "")
		p.wants(ErrSecond, p.code(-1)+" "+p.code(0), "")
		p.pass(time.Hour)
		p.wants(nil, p.code(0), "") // the pace is learnt
	}
	p.pass(time.Hour)
	p.node = p.app // somebody has set the clock
	p.wants(nil, p.code(0), "")
	p.node, p.app = time.Unix(0, 0), p.app.AddDate(5, 0, 0)
	p.wants(nil, p.paper[0], "")
}

func TestSettingUpWithAWrongClock(t *testing.T) {
	p := newPost(t)
	if _, err := p.ConfirmSecond("123456", time.Time{}); !errors.Is(err, ErrNotBegun) {
		t.Fatal(err)
	}
	p.begin()
	p.node = time.Unix(86400, 0)
	if _, err := p.ConfirmSecond(p.code(0), time.Time{}); !errors.Is(err, ErrSecond) {
		t.Fatal(err)
	}
	p.wants(nil, "", "") // nothing is in force yet
	_, err := p.ConfirmSecond(p.code(0), p.app)
	must(t, err)
	p.pass(time.Minute)
	p.wants(nil, p.code(0), "")

	p.begin()
	p.node = p.app.AddDate(0, 0, 399)
	_, err = p.ConfirmSecond(p.code(0)+p.code(1), time.Time{})
	must(t, err)
}

func TestA05AfterTenWrongCodesThePaperOpens(t *testing.T) {
	p := guarded(t)
	for i := range int64(maxWrong) {
		p.wants(ErrSecond, p.code(100+i), "")
	}
	p.wants(ErrPaperOnly, p.code(0), "")
	p.wants(nil, p.paper[9], "")
	p.wants(nil, p.code(0), "")
}

func TestAPassStandsInUntilItIsWiped(t *testing.T) {
	p := guarded(t)
	password, aad := []byte("a long password"), []byte("test")
	sealed, err := kdf.Lock(t.Context(), password, []byte("the key"), aad, kdf.Floor())
	must(t, err)
	pass := new(Pass)
	open := func(c Caller, password string, sealed []byte, want error) {
		t.Helper()
		got, err := p.Unlock(c.With(t.Context()), []byte(password), sealed, aad)
		if !errors.Is(err, want) || (string(got) == "the key") != (want == nil) {
			t.Fatalf("%q, %v; want %v", got, err, want)
		}
	}
	open(Caller{Pass: pass}, string(password), sealed, ErrSecondNeeded)
	open(Caller{Pass: pass}, StandIn, sealed, kdf.ErrPassword)
	open(Caller{Pass: pass, Code: func() string { return p.code(0) }}, string(password), sealed, nil)
	open(Caller{Pass: pass}, StandIn, sealed, nil)
	open(Caller{}, StandIn, sealed, kdf.ErrPassword)
	sealed = append(sealed, 0)
	open(Caller{Pass: pass}, StandIn, sealed, ErrTypePassword)
	Resealed(Caller{Pass: pass}.With(t.Context()), sealed, []byte("the key"))
	open(Caller{Pass: pass}, StandIn, sealed, nil)
	held := pass.opened
	pass.Wipe()
	if !bytes.Equal(held, make([]byte, len("the key"))) {
		t.Errorf("the wiped pass holds %q", held)
	}
	open(Caller{Pass: pass}, StandIn, sealed, ErrTypePassword)
}

func TestADamagedFactorOpensNothing(t *testing.T) {
	p := guarded(t)
	for _, name := range []string{stateFile, stateFile + ".copy"} {
		must(t, os.WriteFile(p.home.Place(name), []byte("rot"), 0o600))
	}
	if err := p.checkSecond(Caller{}); err == nil || !strings.Contains(err.Error(), "deleting") {
		t.Fatal(err)
	}
}

func TestTheRecordIsSealedAndOutlivesATornLine(t *testing.T) {
	p := guarded(t)
	var want []string
	note := func(n int) {
		var names []string
		for range n {
			names = append(names, fmt.Sprintf("Haas %d %s", len(want)+len(names), strings.Repeat("x", 200)))
		}
		want = append(want, names...)
		must(t, p.Note(Entry{Via: ViaPage, Act: "network/users", About: names}))
	}
	note(1)
	f, err := os.OpenFile(p.home.Place(auditLogFile), os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	_, err = f.WriteString("\nAAAAtorn")
	must(t, errors.Join(err, f.Close()))
	note(2048) // more than is read at once

	var got []string
	damaged, pages := 0, 0
	for before := int64(0); pages == 0 || before > 0; pages++ {
		page, err := p.Record(before, 500)
		must(t, err)
		for _, e := range page.Entries {
			got = append(e.About, got...)
		}
		before, damaged = page.Before, damaged+page.Damaged
	}
	if !slices.Equal(got, want) || damaged != 1 || pages < 2 {
		t.Errorf("%d of %d names, %d damaged, %d pages", len(got), len(want), damaged, pages)
	}
	for _, name := range []string{auditLogFile, stateFile} {
		raw, err := os.ReadFile(p.home.Place(name))
		must(t, err)
		if bytes.Contains(raw, []byte("Haas ")) || bytes.Contains(raw, p.secret) {
			t.Errorf("%s can be read", name)
		}
	}
}

func TestGuessesDoNotFillTheRecord(t *testing.T) {
	p := newPost(t)
	for range maxGuesses + 5 {
		must(t, p.Note(Entry{Act: "network/renew", Refused: "bad_password"}))
	}
	must(t, p.Note(Entry{Act: "network/renew"}))
	if page, err := p.Record(0, 500); err != nil || len(page.Entries) != maxGuesses+1 {
		t.Errorf("%d entries, %v", len(page.Entries), err)
	}
}

func FuzzGiven(f *testing.F) {
	for _, text := range []string{"123 456", "123456,654321", "abcd-efgh-ijkl-mn01", "+12345"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		g := parseTypedCode(text)
		if len(g.codes) > 2 || len(g.codes) > 0 && g.paper != "" || slices.ContainsFunc(g.codes, func(c uint32) bool { return c >= modulus }) {
			t.Errorf("%q reads as %+v", text, g)
		}
	})
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte("\nAAAA\n\n"+strings.Repeat("A", 2*identity.SealOverhead)), true)
	f.Fuzz(func(t *testing.T, raw []byte, whole bool) {
		if p := readLines([32]byte{}, raw, whole, 5); len(p.Entries) > 0 || len(raw) > 0 && p.Before >= int64(len(raw)) {
			t.Errorf("%+v", p)
		}
	})
}
