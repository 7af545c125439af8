package mail

import (
	"context"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/chat"
)

// Run passes on what the agent tells: control objects to the roster, raw tags to
// their watchers, everything else to chat.
func (p *Post) Run(ctx context.Context, sub *mesh.Subscription) error {
	defer sub.Close()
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
		p.tell(e)
	}
}

// tell translates an event for chat and for the node's own screens.
func (p *Post) tell(e mesh.Event) {
	switch e := e.(type) {
	case mesh.Arrived:
		if !p.arrived(e) {
			p.d.Chat(chat.Arrived{ID: e.ID, Tag: e.Tag, Kind: e.Kind, From: e.From})
		}
	case mesh.Carried:
		if e.Peer == p.d.CoreNode {
			return // it may be left to another gateway: package uplink tells when the core has it
		}
		p.carried(e)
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
		if e.Peer != p.d.CoreNode { // the way to the core tells of itself
			p.d.Contact(e.Peer, true)
		}
	case mesh.LinkDown:
		if e.Peer != p.d.CoreNode {
			p.d.Contact(e.Peer, false)
		}
	}
}
