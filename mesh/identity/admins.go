package identity

import "encoding/binary"

// The first version refuses an admin's certificate with a subject or a role that it
// does not know. So what tells admins and their boards apart stands in the generation.
const (
	// Appointed is the generation of an admin whom the root key added after the founder.
	Appointed = 17
	// boardBit is set in the generation of such an admin's board. Seven bits count how
	// often the board was an admin's, and 24 begin the id of that admin's key.
	boardBit = 1 << 31
	// MaxTurns is how often one board can become an admin's.
	MaxTurns = 127
)

// BoardGeneration returns the generation of the certificates that the root key gives
// to the board of an appointed admin. turn counts from 1 to MaxTurns.
func BoardGeneration(admin PublicKey, turn uint32) uint32 {
	id := admin.ID()
	return boardBit | turn<<24 | binary.BigEndian.Uint32(id[:])>>8
}

// Turn tells how often the board of a certificate has become an appointed admin's.
func (c Certificate) Turn() uint32 {
	if c.Class != ClassAdmin || c.Generation&boardBit == 0 {
		return 0
	}
	return c.Generation >> 24 & MaxTurns
}

// Appointed tells the certificates of an admin who came after the founder, and those
// of that admin's board.
func (c Certificate) Appointed() bool {
	return c.Class == ClassAdmin && c.Generation == Appointed || c.Turn() > 0
}

// Board tells a certificate that the root key gave to the node key of an admin's board.
func (c Certificate) Board() bool { return c.Renews() || c.Turn() > 0 }

// BoardOf reports whether c is for a board on which the key of an admin lies.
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
