package vault_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"

	"outrider/store/vault"
)

// Erasing a key from the vault makes everything encrypted with it unreadable.
func Example() {
	dir, err := os.MkdirTemp("", "vault")
	panicOn(err)
	defer os.RemoveAll(dir)

	var kek [32]byte // on a node, the user's password protects this key
	rand.Read(kek[:])
	v, err := vault.Options{}.Create(dir, kek)
	panicOn(err)
	defer v.Close()

	id := [16]byte{1}
	panicOn(v.Put(id, []byte("message key")))
	panicOn(v.Commit())
	value, err := v.Get(id)
	panicOn(err)
	fmt.Printf("%s\n", value)

	panicOn(v.Shred(id))
	panicOn(v.Commit())
	_, err = v.Get(id)
	fmt.Println("erased:", errors.Is(err, vault.ErrNotFound))
	// Output:
	// message key
	// erased: true
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
