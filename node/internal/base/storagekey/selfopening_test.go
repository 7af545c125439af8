package storagekey

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"outrider/field-tests/card"
	"outrider/node/internal/base/layout"
)

// openCard returns a card whose folder "node" is encrypted, opens by itself, and holds one file.
func openCard(t *testing.T) (c *card.Card, key string) {
	c = card.New(t, "16M")
	root := filepath.Join(c.Dir, "node")
	_, err := Create(t.Context(), root, Holder{})
	must(t, err)
	must(t, os.WriteFile(layout.Path(root, "state"), []byte("planted"), 0o600))
	raw, err := keyCopy(root)
	must(t, errors.Join(err, syncFileSystem(root)))
	return c, string(raw)
}

func TestAKeyThatOpensByItselfIsNoLock(t *testing.T) {
	c, _ := openCard(t)
	pulled := c.Pull(t)
	root := filepath.Join(pulled.Dir, "node")
	if method := Method(root); method != None || !Encrypted(root) || Locked(root) {
		t.Errorf("got method %s, encrypted %v and locked %v; want none, true and false", method, Encrypted(root), Locked(root))
	}
	if got, err := os.ReadFile(layout.Path(root, "state")); string(got) != "planted" {
		t.Errorf("state = %q (%v), want it readable without a secret", got, err)
	}
	if got := pulled.Find("planted"); got != nil {
		t.Errorf("the card shows %q, want nothing", got)
	}
}

// Whenever the method is not None, a secret is needed, and the key is nowhere on the card.
func TestPowerCutWhileALockComesAndGoes(t *testing.T) {
	c, key := openCard(t)
	seen := map[string]int{}
	cut := func() {
		hook := afterStep
		afterStep = func() {}
		defer func() { afterStep = hook }()
		t.Run("cut", func(t *testing.T) {
			pulled := c.Pull(t)
			root := filepath.Join(pulled.Dir, "node")
			must(t, Finish(root))
			method := Method(root)
			seen[method]++
			if locked := Locked(root); locked != (method != None) || locked && pulled.Find(key) != nil {
				t.Errorf("with the method %s: locked %v, and %d keys on the card", method, locked, len(pulled.Find(key)))
			}
			if method != None {
				must(t, UnlockPassphrase(t.Context(), root, byPassphrase.Passphrase))
			}
			if got, err := os.ReadFile(layout.Path(root, "state")); string(got) != "planted" {
				t.Errorf("state = %q (%v), want it unchanged", got, err)
			}
		})
	}
	afterStep = cut
	defer func() { afterStep = func() {} }()
	for _, h := range []Holder{byPassphrase, {}, byPassphrase} {
		set(t, filepath.Join(c.Dir, "node"), h)
		cut()
	}
	if seen[None] < 2 || seen[Passphrase] < 2 {
		t.Errorf("cuts by method = %v, want several of each", seen)
	}
}

func TestDiscardLeavesNoKey(t *testing.T) {
	c, key := openCard(t)
	if c.Find(key) == nil {
		t.Fatal("the key is not on the card, so this test would show nothing")
	}
	must(t, Discard(filepath.Join(c.Dir, "node")))
	if c.Find(key) != nil {
		t.Error("the key is still on the card")
	}
}

// Otherwise the node's service could not remove the key when it erases itself.
func TestRootOpensADirectoryAsItsOwner(t *testing.T) {
	c, _ := openCard(t)
	root := filepath.Join(c.Pull(t).Dir, "node")
	must(t, filepath.Walk(root, func(path string, _ os.FileInfo, _ error) error {
		_ = os.Lchown(path, 65534, 65534) // encrypted files have no key yet, and are not needed
		return nil
	}))
	Locked(root)
	id, err := keyOf(layout.Data(root))
	must(t, err)
	must(t, asOwner(root, func() error {
		arg := unix.FscryptRemoveKeyArg{Key_spec: specifier(id)}
		return ioctl(root, unix.FS_IOC_REMOVE_ENCRYPTION_KEY, unsafe.Pointer(&arg))
	}))
	if Unlocked(root) {
		t.Error("the kernel keeps the key after its owner has removed it")
	}
}

func TestAPassphraseFromAPhoneOpensFromAnyKeyboard(t *testing.T) {
	c, _ := openCard(t)
	root := filepath.Join(c.Dir, "node")
	h, err := Typed("the owl\u2019s maple orbit candle ", "")
	must(t, err)
	words := set(t, root, h)
	for secret, want := range map[string]error{"the owl's maple orbit candle": nil, "the owl\u2019s maple orbit candle": nil, words: nil, "another\x00the owl's maple orbit candle": ErrWrong, "": ErrWrong} {
		if got := Check(t.Context(), root, secret); !errors.Is(got, want) {
			t.Errorf("Check(%q) = %v, want %v", secret, got, want)
		}
	}
	for _, pair := range [][2]string{{"short", ""}, {"", "maple orbit candle quilt"}, {"maple orbit candle quilt", "Maple orbit candle quilt"}} {
		if _, err := Typed(pair[0], pair[1]); err == nil {
			t.Errorf("Typed(%q) is accepted, want an error", pair)
		}
	}
}
