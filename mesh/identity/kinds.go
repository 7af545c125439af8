package identity

// MaxKind is the highest number that Kinds can hold.
const MaxKind = 127

// Kinds is a bitset of the content kinds that a device supports, numbered 1 to MaxKind. Package
// mesh/envelope/content defines the numbers.
type Kinds [SubjectSize]byte

// FirstKinds is the set assumed for a device that publishes none. Version 0.1.0-dev.e654c43
// supports the kinds up to 11 and publishes no set.
var FirstKinds = KindsOf(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)

// KindsOf returns the set of the given kinds. It ignores numbers that are out of range.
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

// SignKinds signs the set that a device publishes with one of its prekey bundles. The result
// has the format of a certificate, so that older nodes forward it.
func SignKinds(network NetworkID, device PrivateKey, p PrekeyBundle, kinds Kinds) (Certificate, error) {
	return signNote(network, device, DomainKinds, kinds, Hash(LabelKindsOf, p.Raw()))
}

// ReadKinds returns the set that came with a prekey bundle. It returns false unless the device
// signed c for that bundle.
func ReadKinds(network NetworkID, device PublicKey, p PrekeyBundle, c Certificate) (kinds Kinds, ok bool) {
	if !c.verifyNote(network, device, DomainKinds) || c.Key != Hash(LabelKindsOf, p.Raw()) {
		return kinds, false
	}
	return Kinds(c.Subject), true
}
