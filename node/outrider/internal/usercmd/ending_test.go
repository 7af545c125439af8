package usercmd

import (
	"testing"

	"outrider/node/api/wire"
)

func TestAPasswordChangeNamesWhatEnds(t *testing.T) {
	got := endingText([]wire.Credential{
		{ID: "a", Kind: wire.CredentialDevice, Current: true},
		{ID: "b", Kind: wire.CredentialDevice, Linked: true, Label: "base"},
		{ID: "c", Kind: wire.CredentialPhoneApp, Label: "ntfy"},
	})
	if want := "this ends your device b on base, which then gets no messages\nthis ends phone_app ntfy\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
