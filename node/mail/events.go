package mail

import (
	"context"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/chat"
)

// Run dispatches the mesh agent's events until ctx ends. Control objects (certificates,
// revocations and policies) go to Deps.Control, bundles for tags that local programs watch go
// to those programs, and everything else goes to chat.
func (p *Post) Run(ctx context.Context, sub *mesh.Subscription) error {
	defer sub.Close()
	sub.UrgentFirst()
	for {
		e, err := sub.Next(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		if a, ok := e.(mesh.Arrived); ok && a.Kind == bundle.KindControl {
			p.d.Control(ctx, a.ID)
			continue
		}
		p.dispatch(e)
	}
}

// dispatch translates a mesh event for chat, or reports a link change to Deps.Contact.
func (p *Post) dispatch(e mesh.Event) {
	switch e := e.(type) {
	case mesh.Arrived:
		if !p.arrived(e) {
			p.d.Chat(chat.Arrived{ID: e.ID, Tag: e.Tag, Kind: e.Kind, From: e.From, Precedence: e.Precedence})
		}
	case mesh.Carried:
		if e.Peer == p.d.CoreNode {
			return // another gateway may upload it instead; package uplink reports when the core has it
		}
		p.recordCarrier(e)
		p.d.Chat(chat.Carried{ID: e.ID, Peer: e.Peer, AtReader: e.AtReader})
	case mesh.Purged:
		p.d.Chat(chat.Purged{ID: e.ID, Key: e.Key})
	case mesh.Expired:
		p.d.Chat(chat.Expired{ID: e.ID})
	case mesh.OwnDamaged:
		p.d.Chat(chat.Damaged{ID: e.ID})
	case mesh.BlobProgress:
		p.d.Chat(chat.BlobProgress{Root: e.Root, Have: e.Have, Total: e.Total})
	case mesh.BlobComplete:
		p.d.Chat(chat.BlobComplete{Root: e.Root})
	case mesh.FalsePart:
		p.d.Log.Warn("a neighbour sent a corrupt chunk and is not asked for that file for an hour", "peer", e.Peer.Short())
	case mesh.LinkUp:
		if e.Peer != p.d.CoreNode { // the link to the core reports its own state
			p.d.Contact(e.Peer, true)
		}
	case mesh.LinkDown:
		if e.Peer != p.d.CoreNode {
			p.d.Contact(e.Peer, false)
		}
	}
}
