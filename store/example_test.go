package store_test

import (
	"context"
	"fmt"
	"os"

	"outrider/store"
)

// The operations of a commit are atomic, and on disk when Commit returns.
func Example() {
	dir, err := os.MkdirTemp("", "store")
	panicOn(err)
	defer os.RemoveAll(dir)

	s, err := store.Open(dir, store.Options{})
	panicOn(err)
	panicOn(s.Commit(context.Background(),
		store.PutKV{Bucket: "peers", Key: "alpha", Value: []byte("192.0.2.1")},
		store.PutKV{Bucket: "peers", Key: "bravo", Value: []byte("192.0.2.2")},
	))
	panicOn(s.Close())

	s, err = store.Open(dir, store.Options{})
	panicOn(err)
	defer s.Close()
	for entry, err := range s.List("peers", "") {
		panicOn(err)
		fmt.Printf("%s %s\n", entry.Key, entry.Value)
	}
	// Output:
	// alpha 192.0.2.1
	// bravo 192.0.2.2
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
