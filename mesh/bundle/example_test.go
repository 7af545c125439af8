package bundle_test

import (
	"crypto/rand"
	"fmt"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A header commits to a purge key. Any relay can verify the purge record that
// reveals the key, and then delete the bundle.
func Example() {
	tag := identity.Tag{42}
	var key bundle.PurgeKey
	rand.Read(key[:])

	sent, err := bundle.New(bundle.Header{
		Version:    1,
		Kind:       bundle.KindMessage,
		Tag:        tag,
		Lifetime:   24 * time.Hour,
		Commitment: key.Commit(tag),
	}, []byte("ciphertext"), 0)
	panicOn(err)

	received, err := bundle.Parse(sent.Append(nil))
	panicOn(err)
	fmt.Println("same id:", received.ID() == sent.ID())
	fmt.Println("purge with the key:", bundle.NewPurgeRecord(received, key).Valid())
	fmt.Println("purge without it:", bundle.NewPurgeRecord(received, bundle.PurgeKey{}).Valid())
	// Output:
	// same id: true
	// purge with the key: true
	// purge without it: false
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
