package datagram

import "testing"

func FuzzWindow(f *testing.F) {
	f.Add([]byte{0, 1, 0, 1, 4, 0, 0, 1, 0, 2, 8, 2, 4, 2})
	f.Fuzz(func(t *testing.T, raw []byte) {
		var w Window
		seen, highest := map[uint64]bool{}, uint64(0)
		for r := (Reader{Rest: raw}); r.More(); {
			n := r.Fixed(2)
			if want := !seen[n] && n+Span > highest; w.First(n) != want {
				t.Fatalf("%d after %d: want %v", n, highest, want)
			}
			seen[n], highest = true, max(highest, n)
		}
	})
}

func TestNearest(t *testing.T) {
	for _, c := range [][2]uint64{{0, 1}, {0, 65535}, {65535, 65536}, {65536, 65535}, {200_000, 232_767}, {200_000, 167_232}} {
		if got := Nearest(c[0], uint16(c[1])); got != c[1] {
			t.Errorf("near %d: %d, want %d", c[0], got, c[1])
		}
	}
}
