package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// A carrier drops mail when its reader has it, and else after the preset's days. Nothing
// of it is left then, not even that it was there.
func TestD01D02D03WhatACarrierKeeps(t *testing.T) {
	const day = 24 * time.Hour
	for preset, most := range map[identity.Preset]time.Duration{identity.PresetStandard: 30 * day, identity.PresetLean: 6 * day, identity.PresetOpsec: 3 * day} {
		r := newRig(t)
		writer, carrier := r.node(1, nil), r.node(2, func(c *mesh.Config) { c.Limits.Ceiling = preset.MaxDelay() })
		var mail [2]bundle.Bundle
		keys := [2]bundle.PurgeKey{{1}, {2}}
		for i, key := range keys {
			h := bundle.Header{Version: bundle.Version, Tag: tagOf(9), Kind: bundle.KindMessage, Lifetime: most, Commitment: key.Commit(tagOf(9))}
			var err error
			if mail[i], err = bundle.New(h, []byte("sealed"), 0); err == nil {
				err = writer.submit(mail[i], mesh.SubmitOptions{})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		read, unread := mail[0].ID(), mail[1].ID()
		cut := r.connect(writer, carrier, cla.LAN)
		r.advance(time.Minute)
		if !carrier.store.Holds(read) {
			t.Fatalf("%v: nothing is carried", preset)
		}
		if err := writer.purge(bundle.NewPurgeRecord(mail[0], keys[0])); err != nil {
			t.Fatal(err)
		}
		r.advance(time.Minute)
		cut()
		if r.advance(most - time.Hour); carrier.store.Holds(read) || !carrier.store.Tombed(read) || !carrier.store.Holds(unread) {
			t.Errorf("%v, an hour before the end: %s and %s", preset, carrier.state(read), carrier.state(unread))
		}
		if r.advance(2 * time.Hour); carrier.store.Tombed(read) || carrier.store.Holds(unread) || carrier.store.Tombed(unread) {
			t.Errorf("%v, an hour after the end: %s and %s", preset, carrier.state(read), carrier.state(unread))
		}
	}
}
