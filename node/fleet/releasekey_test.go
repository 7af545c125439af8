package fleet

import (
	"errors"
	"strings"
	"testing"

	"aead.dev/minisign"

	"outrider/node/api/wire"
	"outrider/offline/policy"
)

func withPolicies(state policy.State) *env {
	return &env{Deps: Deps{Policies: func() policy.State { return state }}}
}

func TestLostPoliciesDoNotUnpinTheReleaseKey(t *testing.T) {
	if err := withPolicies(policy.State{Lost: true}).checkRelease(wire.NodesCall{}); !errors.Is(err, errKeyUnknown) {
		t.Errorf("got %v, want %v", err, errKeyUnknown)
	}
}

func FuzzSignedRelease(f *testing.F) {
	public, secret, err := minisign.GenerateKey(strings.NewReader(strings.Repeat("seed", 8)))
	if err != nil {
		f.Fatal(err)
	}
	var group policy.Group
	group.Group = policy.Default
	group.Switches.ReleaseKey = public.String()
	e := withPolicies(policy.State{Groups: []policy.Group{group}})
	listed, fileName := strings.Repeat("a", 64), strings.Repeat("b", 64)
	list := listed + "  " + fileName + "\n"
	valid := string(minisign.SignWithComments(secret, []byte(list), "1.0.0", ""))
	f.Add(list, valid, listed)
	f.Add(list, valid, fileName)
	f.Add(list+fileName+"  added\n", valid, fileName)
	f.Fuzz(func(t *testing.T, checksums, signature, hash string) {
		err := e.checkRelease(wire.NodesCall{Checksums: checksums, ChecksumsSignature: signature, Programs: []string{listed, hash}})
		genuine := checksums == list && hash == listed
		if err == nil && !genuine || err != nil && genuine && signature == valid {
			t.Errorf("got %v, want it accepted: %v", err, genuine)
		}
	})
}
