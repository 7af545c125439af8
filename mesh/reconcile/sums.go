package reconcile

// MaxSums is the number of power sums in Sums. They can decode a difference of fewer items than that.
const MaxSums = 32

// Sums is a sketch of a set of short IDs: the odd power sums x, x^3, x^5 and so on in GF(2^64),
// each added over the set. Addition is XOR, so adding the sums of two sets gives the sums of
// their symmetric difference, and removing an item is the same as adding it.
//
// A difference of d items can be decoded from about d sums. That is 8 bytes for each item,
// where coded symbols need 18 (Minsky, Trachtenberg and Zippel 2003; PinSketch, by Dodis et
// al.). Decoding takes time quadratic in d, so coded symbols are better for large differences.
type Sums [MaxSums]uint64

// Toggle adds an item to the set, or removes it if it is present.
func (s *Sums) Toggle(short uint64) {
	x2 := square(short)
	by := newTable(square(x2))
	// Compute two independent sequences of powers, which the processor can overlap.
	x1, x3 := short, mul(short, x2)
	for i := 0; i < MaxSums; i += 2 {
		s[i] ^= x1
		s[i+1] ^= x3
		x1, x3 = by.times(x1), by.times(x3)
	}
}

// Add sets s to the sums of the symmetric difference of the two sets.
func (s *Sums) Add(o *Sums) {
	for i := range s {
		s[i] ^= o[i]
	}
}

// Solve returns the items that have the given power sums. It succeeds only if there are fewer
// items than sums. The spare sum is a check, which a wrong result passes with probability
// 2^-64.
func Solve(sums []uint64) (items []uint64, ok bool) {
	p := locator(sums)
	if p.degree() >= len(sums) {
		return nil, false
	}
	if items, ok = p.roots(); !ok {
		return nil, false
	}
	var check Sums
	for _, x := range items {
		check.Toggle(x)
	}
	for i := range sums {
		if sums[i] != check[i] {
			return nil, false
		}
	}
	return items, true
}

// locator returns the polynomial of least degree whose roots have these odd power sums, by the
// Berlekamp-Massey algorithm.
func locator(odd []uint64) poly {
	all := make([]uint64, 2*len(odd)) // all[i] is the sum of the powers i+1
	for i := range all {
		if i%2 == 0 {
			all[i] = odd[i/2]
		} else {
			all[i] = square(all[i/2])
		}
	}
	cur, prev := poly{1}, poly{1}
	prevInverse := uint64(1) // inverse of the discrepancy at which prev was replaced
	for n := 0; n < len(all); n += 2 {
		// The even sums follow from the odd ones and never disagree.
		d := all[n]
		for i := 1; i < len(cur) && i <= n; i++ {
			d ^= mul(all[n-i], cur[i])
		}
		if d == 0 {
			continue
		}
		shift := n + 1 - (len(cur) - 1) - (len(prev) - 1)
		next := make(poly, max(len(cur), len(prev)+shift))
		copy(next, cur)
		by := newTable(mul(d, prevInverse))
		for i, c := range prev {
			next[i+shift] ^= by.times(c)
		}
		if 2*(len(cur)-1) <= n {
			prev, prevInverse = cur, inverse(d)
		}
		cur = next
	}
	// cur is the product of all 1 - x_i z. Reversing it gives the product of all z - x_i.
	out := make(poly, len(cur))
	for i, c := range cur {
		out[len(cur)-1-i] = c
	}
	return out
}
