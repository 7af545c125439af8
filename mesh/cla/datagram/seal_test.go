package datagram

import (
	"bytes"
	"testing"
)

func TestSealWritesNothingBehindItsBuffer(t *testing.T) {
	var from, to Seal
	from.Accept(to.Offer())
	for n := range 50 {
		memory, content := bytes.Repeat([]byte{0xaa}, 100), bytes.Repeat([]byte{1}, n)
		sealed := from.Seal(memory[:0:n+SealOverhead], uint64(n), content)
		if bytes.Count(memory[n+SealOverhead:], []byte{0xaa}) != 100-n-SealOverhead {
			t.Errorf("%d B: the memory behind the buffer is %x", n, memory[n+SealOverhead:][:4])
		}
		if number, back, ok := to.Open(0, sealed[:len(sealed):len(sealed)]); !ok || number != uint64(n) || !bytes.Equal(back, content) {
			t.Errorf("%d B do not come back", n)
		}
	}
}
