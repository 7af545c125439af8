package identity

// MaxKind is the highest number of a kind of content that a list can name.
const MaxKind = 127

// Kinds is a set of kinds of content, by their numbers of 1 to MaxKind: what a
// device understands. mesh/envelope has the numbers.
type Kinds [SubjectSize]byte

// FirstKinds are what a device understands that publishes no list: version
// 0.1.0-dev.e654c43 knows the kinds up to 11 and has no lists.
var FirstKinds = KindsOf(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)

// KindsOf makes a set; numbers that cannot be named are left out.
func KindsOf(kinds ...uint64) Kinds { return Kinds{}.With(kinds...) }

// With returns the set with further kinds.
func (k Kinds) With(kinds ...uint64) Kinds {
	for _, n := range kinds {
		if n > 0 && n <= MaxKind {
			k[n/8] |= 1 << (n % 8)
		}
	}
	return k
}

// Has reports whether a kind is in the set.
func (k Kinds) Has(kind uint64) bool {
	return kind > 0 && kind <= MaxKind && k[kind/8]&(1<<(kind%8)) != 0
}

// SignKinds makes the list that a device publishes with one of its prekey bundles.
func SignKinds(network NetworkID, device PrivateKey, p PrekeyBundle, kinds Kinds) (Certificate, error) {
	return signNote(network, device, DomainKinds, kinds, Hash(LabelKindsOf, p.Raw()))
}

// ReadKinds reads the list that came beside a prekey bundle; ok is false if c is
// no such list of the device.
func ReadKinds(network NetworkID, device PublicKey, p PrekeyBundle, c Certificate) (kinds Kinds, ok bool) {
	if !c.verifyNote(network, device, DomainKinds) || c.Key != Hash(LabelKindsOf, p.Raw()) {
		return kinds, false
	}
	return Kinds(c.Subject), true
}
