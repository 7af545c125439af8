package reconcile

import "math/bits"

// This file implements arithmetic in GF(2^64), the binary polynomials modulo x^64 + x^4 + x^3 +
// x + 1, and finds the roots of polynomials over that field. Solve uses it to decode power
// sums.

// A table holds the multiples of one field element, to multiply by it four bits at a time.
type table [16]uint64

func newTable(a uint64) table {
	b := double(a)
	c := double(b)
	d := double(c)
	return table{0, a, b, b ^ a, c, c ^ a, c ^ b, c ^ b ^ a, d, d ^ a, d ^ b, d ^ b ^ a, d ^ c, d ^ c ^ a, d ^ c ^ b, d ^ c ^ b ^ a}
}

// double multiplies a field element by x.
func double(a uint64) uint64 { return a<<1 ^ -(a>>63)&0x1b }

// times multiplies the table's element by b. It accumulates the partial products in 128 bits,
// and reduces once.
func (t *table) times(b uint64) uint64 {
	var high, low uint64
	for range 4 {
		high, low = shiftIn(high, low, t[b>>60], t[b>>56&15], t[b>>52&15], t[b>>48&15])
		b <<= 16
	}
	return reduce(high, low)
}

// shiftIn appends the partial products of the next 16 bits of a factor.
func shiftIn(high, low, p, q, r, s uint64) (uint64, uint64) {
	return high<<16 ^ low>>48 ^ p>>52 ^ q>>56 ^ r>>60, low<<16 ^ p<<12 ^ q<<8 ^ r<<4 ^ s
}

// reduce folds the upper 64 bits into the lower. The caller must handle any overflow from the
// top four bits.
func reduce(high, low uint64) uint64 { return low ^ high ^ high<<1 ^ high<<3 ^ high<<4 }

// dot returns the sum of all products by[i] * v[i], sharing the shifts between them.
func dot(by []table, v []uint64) uint64 {
	var high, low uint64
	by = by[:len(v)]
	for turn := 16; turn <= 64; turn += 16 {
		var p, q, r, s uint64
		for i, b := range v {
			t, b := &by[i], bits.RotateLeft64(b, turn)
			p = p ^ t[b>>12&15]
			q = q ^ t[b>>8&15]
			r = r ^ t[b>>4&15]
			s = s ^ t[b&15]
		}
		high, low = shiftIn(high, low, p, q, r, s)
	}
	return reduce(high, low)
}

func mul(a, b uint64) uint64 {
	t := newTable(a)
	return t.times(b)
}

// square squares a field element: it inserts a zero after each bit, and reduces.
func square(a uint64) uint64 {
	low, high := spread(uint32(a)), spread(uint32(a>>32))
	return reduce(high^high>>61^high>>60, low)
}

func spread(a uint32) uint64 {
	return uint64(spreadByte[byte(a)]) | uint64(spreadByte[byte(a>>8)])<<16 | uint64(spreadByte[byte(a>>16)])<<32 | uint64(spreadByte[a>>24])<<48
}

var spreadByte = func() (t [256]uint16) {
	for i := range t {
		t[i] = t[i/2]<<2 | uint16(i&1)
	}
	return t
}()

// inverse returns 1/a by the extended Euclidean algorithm, and 0 for 0.
func inverse(a uint64) uint64 {
	if a <= 1 {
		return a
	}
	// Throughout, u = f*a and v = g*a. The first step cancels the modulus' 65th bit.
	first := bits.LeadingZeros64(a) + 1
	u := a<<first ^ 0x1b
	f := uint64(1) << first
	v := a
	g := uint64(1)
	for u != 1 {
		if u < v {
			u, f, v, g = v, g, u, f
		}
		shift := (bits.Len64(u) - bits.Len64(v)) & 63
		u, f = u^v<<shift, f^g<<shift
	}
	return f
}

// A poly is a polynomial over GF(2^64), constant term first. The last coefficient is not 0.
type poly []uint64

func (p poly) degree() int { return len(p) - 1 }

func (p poly) trim() poly {
	for len(p) > 0 && p[len(p)-1] == 0 {
		p = p[:len(p)-1]
	}
	return p
}

// monic divides p in place by its leading coefficient.
func (p poly) monic() poly {
	by := newTable(inverse(p[len(p)-1]))
	for i := range p {
		p[i] = by.times(p[i])
	}
	return p
}

// divide divides p by a monic m. It overwrites p, and both results alias it.
func (p poly) divide(m poly) (quotient, rest poly) {
	n := m.degree()
	if len(p) <= n {
		return nil, p.trim()
	}
	for k := len(p) - 1; k >= n; k-- {
		if p[k] == 0 {
			continue
		}
		by := newTable(p[k])
		for i, c := range m[:n] {
			p[k-n+i] ^= by.times(c)
		}
	}
	return p[n:], p[:n].trim()
}

// gcd returns the monic greatest common divisor of a and b.
func gcd(a, b poly) poly {
	a = append(poly(nil), a...)
	b = append(poly(nil), b...)
	for len(b) > 0 {
		b = b.monic()
		_, rest := a.divide(b)
		a, b = b, rest
	}
	return a
}

// roots returns the roots of a monic polynomial. It returns false unless the polynomial is a
// product of distinct factors z - x.
func (p poly) roots() (list []uint64, ok bool) {
	if p.degree() <= 0 {
		return nil, true
	}
	if p.degree() == 1 {
		return []uint64{p[0]}, true
	}
	t, ok := newTraces(p)
	if !ok {
		return nil, false
	}
	return p.split(t, 0, nil), true
}

// traces caches the trace polynomials Tr(2^bit * z) modulo one polynomial. They serve for all
// its factors, and are built from the squarings that newTraces computes anyway.
type traces struct {
	powers [][64]uint64 // [j][i] is coefficient j of z^(2^i)
	byBit  []poly
}

// newTraces squares z 64 times modulo m. The result is z only if m is a product of distinct
// factors z - x, because z^(2^64) - z is the product of all such factors. newTraces returns
// false if m is no such product.
func newTraces(m poly) (t *traces, ok bool) {
	n := m.degree()
	low, high := (n+1)/2, n/2         // the numbers of terms whose squares are below z^n, and are not
	reduced := make([]uint64, n*high) // [j*high+i] is coefficient j of the square of z^(low+i)
	power := make(poly, 2*low+1)
	power[2*low] = 1
	for i := range high {
		_, rest := power.divide(m)
		for j, c := range rest {
			reduced[j*high+i] = c
		}
		power = append(poly{0, 0}, rest...)
	}
	t = &traces{powers: make([][64]uint64, n)}
	z, by := make(poly, n), make([]table, high)
	z[1] = 1
	for round := range 64 {
		for i := range by {
			by[i] = newTable(square(z[low+i]))
		}
		for j := range z {
			t.powers[j][round], z[j] = z[j], dot(by, reduced[j*high:][:high])
			if j%2 == 0 {
				z[j] ^= square(t.powers[j/2][round])
			}
		}
	}
	z[1] ^= 1
	return t, len(z.trim()) == 0
}

// of returns the trace polynomial Tr(2^bit * z), and computes it on first use.
func (t *traces) of(bit int) poly {
	for len(t.byBit) <= bit {
		sum, factor := make(poly, len(t.powers)), uint64(1)<<len(t.byBit)
		var by [64]table
		for i := range by {
			by[i], factor = newTable(factor), square(factor)
		}
		for j := range sum {
			sum[j] = dot(by[:], t.powers[j][:])
		}
		t.byBit = append(t.byBit, sum.trim())
	}
	return t.byBit[bit]
}

// split appends the roots of p, a product of distinct linear factors, to list. It uses
// Berlekamp's trace algorithm: the trace of x times 2^bit is 0 for half of all x and 1 for the
// others, and any two different roots differ in it for some bit.
func (p poly) split(t *traces, bit int, list []uint64) []uint64 {
	for ; p.degree() > 1; bit++ {
		half := gcd(t.of(bit), p)
		if half.degree() == 0 || half.degree() == p.degree() {
			continue
		}
		list = half.split(t, bit+1, list)
		p, _ = append(poly(nil), p...).divide(half)
	}
	return append(list, p[0])
}
