package compat

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// TestOldNodeAndSteering: files of many groups go both ways, and wait while the new
// node holds them, although the old one knows nothing of that.
func TestOldNodeAndSteering(t *testing.T) {
	t.Parallel()
	was := Old(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, scenario.Shipped(t), was)
	now, old := p.alice, p.bob
	data := make([]byte, 12<<20)
	rand.NewChaCha8([32]byte{15}).Read(data)
	file := func(s side, name string, complete bool) (m wire.Message) {
		t.Helper()
		must(t, scenario.Poll(ctx, name+" at "+s.user, func() (bool, error) {
			all, err := s.API.Inbox(ctx)
			for _, m = range all {
				if m.File != nil && m.File.Name == name {
					return m.File.Complete || !complete, nil
				}
			}
			return false, err
		}))
		if complete && !bytes.Equal(s.read(t, ctx, m.ID), data) {
			t.Errorf("%s got another file than was sent", s.user)
		}
		return m
	}
	var held wire.Message
	must(t, now.API.Do(ctx, "POST", "/v1/files?to=bob&name=held&way=only-by-stick", bytes.NewReader(data), &held))
	file(old, "held", false)
	_, err := old.API.SendFile(ctx, "alice", "back", bytes.NewReader(data))
	must(t, err)
	file(now, "back", true)
	if have := file(old, "held", false).File.Have; have > 0 {
		t.Errorf("%d bytes of a file that is held have gone", have)
	}
	must(t, now.API.Do(ctx, "POST", "/v1/files/"+held.ID+"/transfer", wire.Steering{Way: new("any")}, nil))
	file(old, "held", true)
}
