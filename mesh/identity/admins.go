package identity

import "encoding/binary"

// Release 1 refuses an admin certificate with an unknown subject or role. Additional admins and
// their nodes are therefore encoded in the certificate's Generation. In these names, a board is
// the node that holds an admin's key.
const (
	// Appointed is the Generation of an admin whom the root key added after the founder.
	Appointed = 17
	// adminNodeBit is set in the Generation of such an admin's node. The next 7 bits count how
	// often the node has become an admin's, and the low 24 are the start of the admin's key ID.
	adminNodeBit = 1 << 31
	// MaxTurns is how often one node can become an admin's node.
	MaxTurns = 127
)

// BoardGeneration returns the Generation of the certificates that the root key issues to the
// node of an appointed admin, one who was added after the founder. The parameter "turn" counts
// how often that node has become an admin's node, from 1 to MaxTurns.
func BoardGeneration(admin PublicKey, turn uint32) uint32 {
	id := admin.ID()
	return adminNodeBit | turn<<24 | binary.BigEndian.Uint32(id[:])>>8
}

// Turn returns how often the certificate's node has become an appointed admin's node, or 0 for
// other certificates.
func (c Certificate) Turn() uint32 {
	if c.Class != ClassAdmin || c.Generation&adminNodeBit == 0 {
		return 0
	}
	return c.Generation >> 24 & MaxTurns
}

// Appointed reports whether c belongs to an admin added after the founder, or to such an
// admin's node.
func (c Certificate) Appointed() bool {
	return c.Class == ClassAdmin && c.Generation == Appointed || c.Turn() > 0
}

// Board reports whether c is a certificate that the root key issued directly to an admin's
// node.
func (c Certificate) Board() bool { return c.Renews() || c.Turn() > 0 }

// BoardOf reports whether c belongs to a node that holds the given admin's key.
func (c Certificate) BoardOf(admin Certificate) bool {
	if admin.Appointed() {
		return c.Turn() > 0 && c.Generation == BoardGeneration(admin.Key, c.Turn())
	}
	return c.Renews() && !c.Appointed()
}

// SignRemoval signs the body of the control object that removes an admin.
func (k RootKey) SignRemoval(network NetworkID, body []byte) [SignatureSize]byte {
	return k.ed.Sign(DomainRemoval, certMessage(network, body))
}
