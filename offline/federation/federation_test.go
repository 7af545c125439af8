package federation_test

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"outrider/mesh/identity"
	"outrider/offline/federation"
	ft "outrider/offline/federation/federationtest"
	"outrider/offline/roster"
)

func TestPapersAsPeoplePassThemOn(t *testing.T) {
	a := ft.Agree(ft.New(t, "eagle"), ft.New(t, "hawk"))
	clean := federation.Paper(a.Offer, a.Answer)
	wide := []byte{0xff, 0xfe}
	for _, c := range utf16.Encode([]rune(clean)) {
		wide = append(wide, byte(c), byte(c>>8))
	}
	for name, text := range map[string]string{
		"clean":             clean,
		"Windows":           "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"),
		"UTF-16":            string(wide),
		"quoted in a mail":  "Hello,\n\n> " + strings.ReplaceAll(clean, "\n", "\n> ") + "\nregards",
		"on one line":       strings.ReplaceAll(clean, "\n", " "),
		"the offer, quoted": clean + federation.Paper(a.Offer),
	} {
		if got, err := federation.ReadPaper([]byte(text)); err != nil || got.Sum() != a.Sum() {
			t.Errorf("%s: %v", name, err)
		}
	}
	other := ft.Agree(ft.New(t, "eagle"), ft.New(t, "hawk"))
	for name, c := range map[string]struct {
		text string
		want error
	}{
		"empty":                       {"", federation.ErrNoPaper},
		"cut in the offer":            {clean[:500], federation.ErrNoPaper},
		"cut in the answer":           {clean[:len(clean)-100], federation.ErrNoPaper},
		"a line lost":                 {strings.Join(slices.Delete(strings.Split(clean, "\n"), 9, 10), "\n"), federation.ErrAltered},
		"an answer alone":             {federation.Paper(a.Answer), federation.ErrAltered},
		"the answer to another offer": {federation.Paper(a.Offer, other.Answer), federation.ErrAltered},
	} {
		if _, err := federation.ReadPaper([]byte(c.text)); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if a.Offer.Sum().Code() == other.Offer.Sum().Code() {
		t.Error("a network of the same name has the same code")
	}
}

func TestOnlyThoseWhoMaySayItAreBelieved(t *testing.T) {
	eagle, hawk, owl := ft.New(t, "eagle"), ft.New(t, "hawk"), ft.New(t, "owl")
	a, elsewhere := ft.Agree(eagle, hawk), ft.Agree(hawk, owl)
	owl.Enrol("olga", identity.UserID{3})
	inviter, removed := eagle.NewAdmin(identity.RoleIssue|identity.RoleConfig), eagle.NewAdmin(identity.RoleAdmin)
	eagle.Accept(ft.Must(eagle.Roster.Revoke(eagle.Admin.Key, ft.Start, removed.Key.Public())))
	eagle.Clock.Pass(time.Minute)
	owls := owl.Words(elsewhere)
	for name, c := range map[string]struct {
		word federation.Word
		want roster.Code
	}{
		"an agreement by an admin without the role": {eagle.Standing(a, inviter), roster.Forged},
		"by a removed admin":                        {eagle.Standing(a, removed), roster.Superseded},
		"by the other network's admin":              {hawk.Standing(a, hawk.Admin), roster.Forged},
		"of two others":                             {eagle.Standing(elsewhere, eagle.Admin), roster.Forged},
		"a parting by a third network":              {ft.Must(federation.Parting(owl.Root.ID(), a.Sum(), owl.Admin.Key, owl.Admin.Cert)), roster.Forged},
		"a roll by another node":                    {ft.Must(federation.Roll(hawk.Root.ID(), a.Sum(), ft.Start, nil, eagle.Border)), roster.Forged},
		"somebody of a partner's partner":           {owls[1], roster.Later},
		"that network's admin as the partner's":     {federation.Person(hawk.Root.ID(), owls[1][33:]), roster.Forged},
	} {
		if v := eagle.Give(c.word.Object()); v.Code != c.want {
			t.Errorf("%s: %d, %v", name, v.Code, v.Err)
		}
	}
	if owls[1].From(hawk.Root.ID(), a.Sum()) || hawk.Standing(a, hawk.Admin).From(hawk.Root.ID(), a.Sum()) {
		t.Error("a border may bring what is not its own to say")
	}
}

func TestBookIsOfTheSetOfWords(t *testing.T) {
	eagle, hawk := ft.New(t, "eagle"), ft.New(t, "hawk")
	a := ft.Agree(eagle, hawk)
	hawk.Enrol("erin", identity.UserID{1})
	eagle.Hear(hawk.Words(a))
	hawk.Clock.Pass(time.Minute)
	hawk.Enrol("finn", identity.UserID{2})
	eagle.Hear(hawk.Words(a))
	eagle.Accept(ft.Must(federation.Parting(hawk.Root.ID(), a.Sum(), hawk.Admin.Key, hawk.Admin.Cert)).Object())
	for seed := range uint64(10) {
		r := roster.New(eagle.Root, eagle.Roster.Secrets(), eagle.Clock, slog.New(slog.DiscardHandler))
		book := federation.NewBook(r, eagle.Clock, slog.New(slog.DiscardHandler))
		for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(eagle.Objects)) {
			if err := r.Apply(eagle.Objects[i]); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		p := book.Pacts()[0]
		finn, _ := p.People.User(identity.UserID{2})
		if !p.TheyParted || len(p.Roll) != 2 || finn.Name != "finn" || len(p.People.Devices(finn.ID)) != 1 || p.People.Devices(finn.ID)[0].Prekey == nil {
			t.Errorf("seed %d: parted %v, %d on the roll, %+v", seed, p.TheyParted, len(p.Roll), finn)
		}
		if len(r.Users()) != 0 {
			t.Errorf("seed %d: their people count as ours", seed)
		}
	}
}

func FuzzReadPaper(f *testing.F) {
	a := ft.Agree(ft.New(f, "eagle"), ft.New(f, "hawk"))
	f.Add([]byte(federation.Paper(a.Offer, a.Answer)))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got, err := federation.ReadPaper(file); err == nil && got.Offer.Root == nil {
			t.Fatal("an offer of no network")
		}
	})
}

func FuzzWord(f *testing.F) {
	eagle, hawk := ft.New(f, "eagle"), ft.New(f, "hawk")
	a := ft.Agree(eagle, hawk)
	hawk.Enrol("erin", identity.UserID{1})
	for _, w := range append(hawk.Words(a), eagle.Standing(a, eagle.Admin), ft.Must(federation.Parting(hawk.Root.ID(), a.Sum(), hawk.Admin.Key, hawk.Admin.Cert))) {
		f.Add([]byte(w))
	}
	f.Fuzz(func(t *testing.T, w []byte) {
		federation.Word(w).From(hawk.Root.ID(), a.Sum())
		if v := eagle.Book.Judge(w); (v.Code == roster.Accept) != (v.Err == nil) {
			t.Fatalf("%d with %v", v.Code, v.Err)
		}
	})
}
