package identity

// A NodeClaim is a device's statement of the node that hosts it. It holds a hash of the node's
// id, because prekeys and their notes also go to federated networks, which learn no node ids.
// The zero value names no node.
type NodeClaim struct {
	salt [SubjectSize]byte // differs for each prekey bundle, so claims of one node look unrelated
	hash [32]byte
}

func claimSalt(p PrekeyBundle) [SubjectSize]byte {
	h := Hash(LabelNodeSalt, p.Raw())
	return [SubjectSize]byte(h[:])
}

// Names reports whether the claim is for the given node.
func (c NodeClaim) Names(node NodeID) bool { return c.hash == Hash(LabelNodeOf, c.salt[:], node[:]) }

// SignNodeClaim signs the note with which a device states its node beside one of its prekey bundles.
func SignNodeClaim(network NetworkID, device PrivateKey, p PrekeyBundle, node NodeID) (Certificate, error) {
	salt := claimSalt(p)
	return signNote(network, device, DomainNodeClaim, salt, Hash(LabelNodeOf, salt[:], node[:]))
}

// ReadNodeClaim returns the claim that came with a prekey bundle. It returns false unless the
// device signed c for that bundle.
func ReadNodeClaim(network NetworkID, device PublicKey, p PrekeyBundle, c Certificate) (NodeClaim, bool) {
	salt := claimSalt(p)
	if string(c.Subject) != string(salt[:]) || !c.verifyNote(network, device, DomainNodeClaim) {
		return NodeClaim{}, false
	}
	return NodeClaim{salt, c.Key}, true
}
