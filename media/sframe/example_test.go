package sframe_test

import (
	"crypto/rand"
	"fmt"

	"outrider/media/sframe"
)

// A forwarding node can parse a frame's header. Only a holder of the key can decrypt it.
func Example() {
	const keyID = 7
	key := make([]byte, 32) // in a call, from package agree
	rand.Read(key)

	sender, err := sframe.NewSealer(key, keyID)
	panicOn(err)
	frame, err := sender.Seal(nil, []byte("opus frame"), nil)
	panicOn(err)

	header, _, err := sframe.ParseHeader(frame)
	panicOn(err)
	fmt.Println("key id:", header.KID)

	receiver := sframe.NewOpener()
	panicOn(receiver.Add(keyID, key))
	plain, err := receiver.Open(nil, frame, nil)
	panicOn(err)
	fmt.Printf("%s\n", plain)
	// Output:
	// key id: 7
	// opus frame
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
