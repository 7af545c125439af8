package deeplink

import "outrider/mesh/identity"

// A join object has no room for another field, and earlier releases would refuse one. So the grant
// is a particular value of the ticket secret, which those releases do not read.

func (j Join) operationMark() [32]byte {
	return identity.Hash(identity.LabelOperateNode, j.TicketID[:])
}

// GrantOperation lets the invited user operate the node that is set up with j. Set TicketID first.
func (j *Join) GrantOperation() { j.TicketSecret = j.operationMark() }

// GrantsOperation reports whether the invited user may operate the node that is set up with j. Only a
// full admin can grant that, and not to a guest.
func (j Join) GrantsOperation() bool {
	byFullAdmin := j.Admin.Roles&identity.RoleAdmin == identity.RoleAdmin
	forMember := j.Delegate.Roles&identity.RoleUser != 0 && !j.Delegate.Guest()
	return byFullAdmin && forMember && j.TicketSecret == j.operationMark()
}
