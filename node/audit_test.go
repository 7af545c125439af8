package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// The second admin's node joins after the founder's actions, so it never saw the first policy in force.
func TestASecondAdminSeesTheWholeLogAndUndoesAnyPolicy(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	quick, c := func(n *Node) { n.adminInterval = 20 * time.Millisecond }, onLoopback(t)
	founder := upWith(t, h, c, quick)
	for _, q := range []wire.NewConfig{{Files: new(false)}, {Files: new(true), Push: true}, {Location: new(false), Push: true}} {
		q.Group, q.AdminPassword = "розвідка", adminPassword
		founder.must(founder.ask("POST", "/v1/configs", q, nil))
	}
	var added wire.AddedUsers
	invite := func(names ...string) error {
		q := wire.NewUsers{AdminPassword: adminPassword, Addrs: []string{c.GossipAddr().String()}}
		for _, name := range names {
			q.People = append(q.People, wire.Invitee{Name: name})
		}
		return founder.ask("POST", "/v1/network/users/batch", q, &added)
	}
	wantCode(t, invite("mora", aliceName), "exists")
	wantCode(t, invite("mora", "MORA"), "bad_request")
	founder.must(invite("mora", "haas")) // the refused batches took no name
	link := added.Users[0]
	wantCode(t, invite("Haas"), "exists")

	second := upWith(t, (&squad{t: t}).join(link.Link, *link.Password), onLoopback(t), quick)
	var sheet wire.NetworkSheet
	founder.must(founder.ask("POST", "/v1/network/sheet", wire.NetworkSheet{AdminPassword: adminPassword}, &sheet))
	wait.NoError(t, "the second node to enrol", func() error { return second.do("GET", "/v1/network/admins", nil, new(wire.Admins)) })
	second.must(second.ask("POST", "/v1/network/admins", wire.NewAdmin{Words: sheet.Words, AdminPassword: adminPassword}, nil))

	awaitLog := func(do func(method, path string, in, out any) error, want string) {
		t.Helper()
		wait.NoError(t, want, func() error {
			var acts []string
			for before, more := int64(0), true; more; more = before > 0 {
				var page wire.AdminRecord
				if err := do("GET", fmt.Sprint("/v1/admin/record?limit=2&before=", before), nil, &page); err != nil || page.Incomplete {
					return fmt.Errorf("%+v, %v", page, err)
				}
				for _, a := range page.Acts {
					if a.Admin != "" && a.Act != "key" {
						acts = append(acts, fmt.Sprint(a.Admin, ":", a.Act, a.About))
					}
				}
				before = page.Before
			}
			if slices.Reverse(acts); !contains(fmt.Sprint(acts), want) {
				return fmt.Errorf("%v", acts)
			}
			return nil
		})
	}
	awaitLog(second.do, "founder:configs[rozvidka] founder:network/users/batch[mora haas] founder:network/sheet[]")
	for _, back := range []uint64{0, 1} {
		var got wire.IssuedConfig
		second.must(second.ask("POST", "/v1/configs", wire.NewConfig{Group: "rozvidka", Back: &back, Push: true, AdminPassword: adminPassword}, &got))
		if !got.Location || got.Files != (back == 0) {
			t.Errorf("back to %d: %+v", back, got)
		}
	}
	awaitLog(founder.do, "mora:configs[rozvidka] mora:configs[rozvidka]")
}
