package deeplink

import (
	"testing"

	"outrider/mesh/identity"
)

func TestOnlyAFullAdminGrantsOperation(t *testing.T) {
	const member = identity.RoleUser | identity.RoleNode
	for name, c := range map[string]struct {
		admin, delegate identity.Role
		granted, want   bool
	}{
		"granted":       {identity.RoleAdmin, member, true, true},
		"not granted":   {identity.RoleAdmin, member, false, false},
		"limited admin": {identity.RoleIssue, member, true, false},
		"guest":         {identity.RoleAdmin, member | identity.RoleGuest, true, false},
		"node alone":    {identity.RoleAdmin, identity.RoleNode, true, false},
	} {
		j := Join{Admin: identity.Certificate{Roles: c.admin}, Delegate: identity.Certificate{Class: identity.ClassDelegate, Roles: c.delegate}, TicketID: [16]byte{7}}
		if c.granted {
			j.GrantOperation()
		}
		if got := j.GrantsOperation(); got != c.want {
			t.Errorf("%s: GrantsOperation = %v, want %v", name, got, c.want)
		}
	}
}
