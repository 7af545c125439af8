package identity

import "encoding/hex"

// weakPoints holds the eight Ed25519 points of small order. Under such a public key anybody can
// make signatures that verify for all or many messages, so its owner could deny every
// signature.
//
// The keys of the map omit the sign of x, the top bit of the last byte. They cover all
// encodings, including those that RFC 8032 forbids but crypto/ed25519 accepts.
var weakPoints = func() map[PublicKey]bool {
	all := map[PublicKey]bool{}
	for _, y := range []string{
		"0000000000000000000000000000000000000000000000000000000000000000", // y = 0, order 4
		"0100000000000000000000000000000000000000000000000000000000000000", // y = 1, order 1
		"26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05", // order 8
		"c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a", // order 8
		"ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f", // y = p-1, order 2
		"edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f", // y = p, which is 0
		"eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f", // y = p+1, which is 1
	} {
		all[PublicKey(must(hex.DecodeString(y)))] = true
	}
	return all
}()

// weak reports whether anybody can sign under p.
func (p PublicKey) weak() bool {
	p[len(p)-1] &= 0x7f
	return weakPoints[p]
}
