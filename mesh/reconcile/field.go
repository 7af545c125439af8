package reconcile

// GF(2^64): polynomials over bits modulo x^64 + x^4 + x^3 + x + 1.

// carry holds what the four bits shifted out at the top come back as.
var carry = func() (t [16]uint64) {
	for i := range uint64(16) {
		t[i] = i ^ i<<1 ^ i<<3 ^ i<<4
	}
	return t
}()

// A table multiplies by one element, four bits at a time.
type table [16]uint64

func newTable(a uint64) (t table) {
	t[1] = a
	for i := 2; i < 16; i += 2 {
		half := t[i/2]
		t[i] = half<<1 ^ carry[half>>63]
		t[i+1] = t[i] ^ a
	}
	return t
}

// times works on the four quarters of b side by side: none waits for another.
func (t *table) times(b uint64) uint64 {
	var p, q, r, s uint64
	for shift := 12; shift >= 0; shift -= 4 {
		p = p<<4 ^ carry[p>>60] ^ t[b>>(48+shift)&15]
		q = q<<4 ^ carry[q>>60] ^ t[b>>(32+shift)&15]
		r = r<<4 ^ carry[r>>60] ^ t[b>>(16+shift)&15]
		s = s<<4 ^ carry[s>>60] ^ t[b>>shift&15]
	}
	return up16(up16(up16(p)^q)^r) ^ s
}

// up16 returns a times x^16.
func up16(a uint64) uint64 {
	top := a >> 48
	return a<<16 ^ top ^ top<<1 ^ top<<3 ^ top<<4
}

func mul(a, b uint64) uint64 {
	t := newTable(a)
	return t.times(b)
}

// square puts a zero between any two bits of a and reduces.
func square(a uint64) uint64 {
	low, high := spread(a&(1<<32-1)), spread(a>>32)
	top := high>>63 ^ high>>61 ^ high>>60
	return low ^ high ^ high<<1 ^ high<<3 ^ high<<4 ^ top ^ top<<1 ^ top<<3 ^ top<<4
}

func spread(a uint64) uint64 {
	a = (a | a<<16) & 0x0000ffff0000ffff
	a = (a | a<<8) & 0x00ff00ff00ff00ff
	a = (a | a<<4) & 0x0f0f0f0f0f0f0f0f
	a = (a | a<<2) & 0x3333333333333333
	return (a | a<<1) & 0x5555555555555555
}

// inverse returns 1/a, which is a to the power of 2^64 - 2. An exponent of n ones
// becomes one of 2n+1 by two multiplications (Itoh and Tsujii).
func inverse(a uint64) uint64 {
	r := a
	for ones := 1; ones < 63; ones = 2*ones + 1 {
		shifted := r
		for range ones {
			shifted = square(shifted)
		}
		r = mul(square(mul(shifted, r)), a)
	}
	return square(r)
}

// A poly is a polynomial over GF(2^64), the constant first. The last
// coefficient is not 0.
type poly []uint64

func (p poly) degree() int { return len(p) - 1 }

func (p poly) trim() poly {
	for len(p) > 0 && p[len(p)-1] == 0 {
		p = p[:len(p)-1]
	}
	return p
}

// monic divides by the last coefficient.
func (p poly) monic() poly {
	by := newTable(inverse(p[len(p)-1]))
	for i := range p {
		p[i] = by.times(p[i])
	}
	return p
}

// divide leaves the remainder of p by a monic m in p and returns it with the
// quotient.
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

// squared returns p*p modulo a monic m.
func (p poly) squared(m poly) poly {
	if len(p) == 0 {
		return nil
	}
	q := make(poly, 2*len(p)-1)
	for i, c := range p {
		q[2*i] = square(c)
	}
	_, rest := q.divide(m)
	return rest
}

// common returns the greatest common divisor, monic.
func common(a, b poly) poly {
	a, b = append(poly(nil), a...), append(poly(nil), b...)
	for len(b) > 0 {
		b = b.monic()
		_, rest := a.divide(b)
		a, b = b, rest
	}
	return a
}

// roots returns the roots of a monic polynomial, and whether it is the product
// of as many different factors z - x.
func (p poly) roots() (list []uint64, ok bool) {
	if p.degree() <= 0 {
		return nil, true
	}
	var t traces
	if p.degree() > 1 {
		// z^(2^64) - z is the product of all z - x there are.
		z := poly{0, 1}
		for i := range t.powers {
			t.powers[i], z = z, z.squared(p)
		}
		if len(z) != 2 || z[0] != 0 || z[1] != 1 {
			return nil, false
		}
		t.degree = p.degree()
	}
	return p.split(&t, 0, nil), true
}

// traces are those of z times 2^bit, modulo one polynomial. They serve all its factors,
// and come of the squarings that its test took.
type traces struct {
	degree int
	powers [64]poly // z^(2^i)
	byBit  []poly
}

func (t *traces) of(bit int) poly {
	for len(t.byBit) <= bit {
		sum, factor := make(poly, t.degree), uint64(1)<<len(t.byBit)
		for _, power := range t.powers {
			by := newTable(factor)
			for i, c := range power {
				sum[i] ^= by.times(c)
			}
			factor = square(factor)
		}
		t.byBit = append(t.byBit, sum.trim())
	}
	return t.byBit[bit]
}

// split takes a product of different factors apart. The trace of x times 2^bit
// is 0 for half of all x, 1 for the others, and of two different ones it tells
// some bit apart (Berlekamp).
func (p poly) split(t *traces, bit int, list []uint64) []uint64 {
	for ; p.degree() > 1; bit++ {
		half := common(t.of(bit), p)
		if half.degree() == 0 || half.degree() == p.degree() {
			continue
		}
		list = half.split(t, bit+1, list)
		p, _ = append(poly(nil), p...).divide(half)
	}
	return append(list, p[0])
}
