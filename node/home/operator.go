package home

import (
	"outrider/mesh/identity"
	"outrider/offline/deeplink"
	"outrider/store/keep"
)

// operatorFile holds the id of the user whose invitation granted the operation of this node. It is
// apart from the state file, in which earlier releases refuse unknown fields.
const operatorFile = "operator"

func checkOperator(raw []byte) error { return identity.Unmarshal(raw, new(identity.UserID)) }

// InvitedOperator returns the user who may operate this node because it was set up with their
// invitation, or zero.
func (h *Home) InvitedOperator() identity.UserID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.operator
}

// loadOperator reads the grant. If both copies are damaged there is none, and an admin can name
// the user instead.
func (h *Home) loadOperator() {
	if raw, _, err := keep.Read(h.Place(operatorFile), checkOperator, h.shelf); err == nil {
		_ = identity.Unmarshal(raw, &h.operator) // checkOperator has decoded it
	}
}

// saveOperator records the grant of the link with which this node enters its network, in place of
// that of an earlier attempt. The caller holds mu.
func (h *Home) saveOperator(j deeplink.Join) error {
	var user identity.UserID
	if j.GrantsOperation() {
		user = j.Delegate.UserID()
	}
	if user == h.operator {
		return nil
	}
	raw, err := identity.Marshal(user)
	if err != nil {
		return err
	}
	if err := h.Keep(operatorFile, raw); err != nil {
		return err
	}
	h.operator = user
	return nil
}
