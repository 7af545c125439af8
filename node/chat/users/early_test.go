package users

import (
	"slices"
	"testing"

	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat/internal/chat"
)

func TestOnlyWholeUnrestrictedFilesAreSentEarly(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		bob := with(p.bob.id)
		p.da.sendMap(chat.FileDraft{To: bob}, edition(0))
		p.settle()
		p.settle()
		for draft, want := range map[*chat.FileDraft]bool{
			{To: bob, Name: "new"}:                                           true,
			{To: bob, Name: "map"}:                                           false,
			{To: bob, Name: "map", Whole: true}:                              true,
			{To: bob, Name: "new", Rule: steer.Rule{Way: steer.OnlyByStick}}: false,
			{To: bob, Name: "new", Rule: steer.Rule{State: steer.Paused}}:    false,
		} {
			tags := p.da.session().parts.Changes.EarlyReaders(*draft)
			p.b.change(func() {
				if got := slices.ContainsFunc(tags, func(tag identity.Tag) bool { return p.b.watched[tag] }); got != want {
					t.Errorf("%+v: early %v", *draft, got)
				}
			})
		}
	})
}
