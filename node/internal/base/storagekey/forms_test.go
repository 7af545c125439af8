package storagekey

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"

	"outrider/node/internal/base/layout"
)

func TestPassphrasesAsPhonesTypeThem(t *testing.T) {
	dir := usedCard(t).Dir
	set(t, dir, Holder{Passphrase: []byte("the owl's café"), Duress: []byte("under 'em all")})
	for typed, want := range map[string]error{
		"the owl's café":             nil,
		"the owl\u2019s café":        nil,
		"The owl\u2019s cafe\u0301 ": nil,
		"the owl's cafe":             ErrWrong,
		"THE OWL'S CAFÉ":             ErrWrong,
		"Under 'em all":              ErrDuress,
		"under \u2019em all ":        ErrDuress,
	} {
		must(t, Close(dir))
		if got := UnlockPassphrase(t.Context(), dir, []byte(typed)); got != want || Locked(dir) != (want != nil) {
			t.Errorf("%q: got %#v and locked %v, want %#v", typed, got, Locked(dir), want)
		}
	}
}

func TestADuressPassphraseThatResemblesThePassphraseErases(t *testing.T) {
	dir := usedCard(t).Dir
	h := Holder{Passphrase: []byte("the owl's nest"), Duress: []byte("the owl\u2019s nest")} // release 4 allowed that
	set(t, dir, h)
	must(t, Close(dir))
	if err := UnlockPassphrase(t.Context(), dir, h.Duress); err != ErrDuress || !Locked(dir) {
		t.Errorf("got %#v and locked %v, want ErrDuress and locked", err, Locked(dir))
	}
}

func TestAnOpenFileKeepsTheStoragePartlyOpen(t *testing.T) {
	dir := usedCard(t).Dir
	set(t, dir, byPassphrase)
	f, err := os.Open(layout.Path(dir, "state"))
	must(t, err)
	if err := Close(dir); err == nil || !PartlyOpen(dir) {
		t.Errorf("Close = %v and PartlyOpen = %v, want an error and true", err, PartlyOpen(dir))
	}
	must(t, errors.Join(f.Close(), Close(dir)))
	if PartlyOpen(dir) || !Locked(dir) {
		t.Errorf("after the second Close, PartlyOpen = %v and Locked = %v, want false and true", PartlyOpen(dir), Locked(dir))
	}
}

// No form of a new duress passphrase may be the passphrase.
func FuzzFormsAreConfusable(f *testing.F) {
	f.Add("The owl\u2019s cafe\u0301 ")
	f.Add("\u0130stanbul \u201eat\u201c dawn")
	f.Fuzz(func(t *testing.T, typed string) {
		if bytes.ContainsRune([]byte(typed), 0) {
			t.Skip("that packs several passphrases")
		}
		forms := formsOf([]byte(typed))
		if string(forms[0]) != typed || len(forms) > 3 {
			t.Fatalf("formsOf = %q, want the typed one and two more at most", forms)
		}
		if i := slices.IndexFunc(forms, func(form []byte) bool { return !Confusable(form, []byte(typed)) }); i >= 0 {
			t.Errorf("%q is a form of %q, but not confusable with it", forms[i], typed)
		}
	})
}
