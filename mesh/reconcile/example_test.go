package reconcile_test

import (
	"fmt"

	"outrider/mesh/reconcile"
)

// The number of symbols exchanged depends on the difference between two sets,
// not on their size.
func Example() {
	const maxSymbols = 32
	local, remote := reconcile.NewSketch(maxSymbols), reconcile.NewSketch(maxSymbols)
	for id := range uint64(10_000) {
		local.Add(id)
		remote.Add(id)
	}
	local.Add(11_111)
	remote.Add(22_222)

	decoder := reconcile.NewDecoder(maxSymbols)
	for i := 0; i < maxSymbols && !decoder.Done(); i++ {
		panicOn(decoder.Add(remote.Range(i, i+1, nil), local.Range(i, i+1, nil)))
	}
	fmt.Println("to send:", decoder.Local())
	fmt.Println("to request:", decoder.Remote())
	// Output:
	// to send: [11111]
	// to request: [22222]
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
