package deeplink

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"outrider/mesh/identity"
)

var (
	changeAdmin   = identity.PrivateKeyFromSeed([32]byte{1})
	changeNetwork = identity.NetworkID{2}
	someChange    = Change{Command: []byte("command"), Expires: 1 << 31, Name: "convoy", Objects: []Object{{Kind: 12, Body: []byte("policy"), Chain: [][]byte{{3}}}}}
)

func changeFrame(tb testing.TB, issuer identity.PrivateKey, network identity.NetworkID) []byte {
	frame, err := SealChange(someChange, issuer, network)
	if err != nil {
		tb.Fatal(err)
	}
	return frame
}

func openSomeChange(text string) (Change, error) {
	return OpenChange(text, changeNetwork, func([]byte) (identity.PublicKey, error) { return changeAdmin.Public(), nil })
}

func TestConfigLinkRefusesEveryCutAndAlteration(t *testing.T) {
	frame := changeFrame(t, changeAdmin, changeNetwork)
	link := Link(frame)
	if got, err := openSomeChange(link); err != nil || !reflect.DeepEqual(got, someChange) {
		t.Fatalf("%+v, %v", got, err)
	}
	refused := func(text string, want error) {
		t.Helper()
		if _, err := openSomeChange(text); err == nil || want != nil && !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", text, err, want)
		}
	}
	for end := len(Scheme + changePrefix); end < len(link); end++ {
		refused(link[:end], ErrTruncated)
	}
	for i := range len(frame) - checkSize {
		altered := bytes.Clone(frame[:len(frame)-checkSize])
		altered[i] ^= 1
		var want error
		if i >= headerSize {
			want = ErrIssuer
		}
		refused(Link(appendCheck(altered)), want)
	}
	refused(Link(changeFrame(t, changeAdmin, identity.NetworkID{9})), ErrForeign)
	// Any member knows the link's key, and could otherwise extend the expiry.
	refused(Link(changeFrame(t, identity.PrivateKeyFromSeed([32]byte{9}), changeNetwork)), ErrIssuer)
}

func FuzzOpenChange(f *testing.F) {
	content, _ := identity.Marshal(changeWire{Kind: kindChange, Change: someChange})
	f.Add(Link(changeFrame(f, changeAdmin, changeNetwork)), content)
	f.Fuzz(func(t *testing.T, text string, content []byte) {
		if got, err := openSomeChange(text); err == nil && !reflect.DeepEqual(got, someChange) {
			t.Errorf("opened %+v", got)
		}
		salt := withHint(changeNetwork, [16]byte{})
		forged := assemble([4]byte{changeMagic[len(magic)]}, salt, changeKey(changeNetwork, salt), content, identity.PrivateKeyFromSeed([32]byte{9}))
		if _, err := openSomeChange(Link(forged)); err == nil {
			t.Error("opened a link that the admin did not sign")
		}
	})
}
