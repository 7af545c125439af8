package media

import (
	"testing"
	"time"

	"outrider/mesh/identity"
)

func TestRelease1Peer(t *testing.T) {
	caller, callee, now := identity.UserID{1}, identity.UserID{2}, time.Unix(1, 0)
	calls := NewCalls(identity.NodeID{1})
	out, err := calls.Start(now, caller, identity.With(callee), CallID{1}, make([]byte, CommitSize), nil)
	if err != nil || out.Call.Peer != callee {
		t.Fatalf("%+v, %v", out.Call, err)
	}
	if in := calls.Take(now, callee, identity.With(caller), *out.Send); len(in) != 1 || in[0].Call.Peer != caller {
		t.Errorf("%+v", in)
	}
}
