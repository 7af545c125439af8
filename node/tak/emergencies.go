package tak

import (
	"context"
	"errors"
	"strings"

	"outrider/atak"
	"outrider/atak/object"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/messaging/fieldreport"
	"outrider/node/internal/messaging/reportstate"
	"outrider/offline/policy"
)

// Emergencies lists the user's alerts and MEDEVACs with their state.
func (u *account) Emergencies(ctx context.Context) (out []atak.Emergency, err error) {
	alerts, reports, err := reportstate.Emergencies(ctx, u.session, u.id, u.bridge.node.Now())
	for _, a := range alerts {
		out = append(out, atak.Emergency{Item: itemOf(a.Item), Episode: a.First, Raised: a.Raised, Arrived: a.Came, Expires: a.Expires, Done: a.Done})
	}
	for _, r := range reports {
		e := atak.Emergency{Report: u.bridge.withSymbol(u.id, r.Message), Raised: r.Sent, Changed: r.Changed, Done: r.Ended}
		e.Episode, e.Arrived, e.Expires = r.Reopenings, r.Arrived, r.Ends
		e.Marker = fieldreport.Of(r.Message).Marker
		if r.Marker.Key != "" && !u.bridge.hidesItem(r.Marker) {
			e.Item = itemOf(r.Marker)
		}
		out = append(out, e)
	}
	return out, u.failed(err)
}

// ExportsEmergencies reports whether a user's policy lets their gateways forward their emergencies.
func (u *account) ExportsEmergencies(of atak.PersonID) bool {
	id, err := identity.ParseUserID(string(of))
	return err == nil && len(u.Gateways(of)) > 0 && u.bridge.node.Options(id).TAKEmergencies == policy.On
}

// isMedevac reports whether a text is one that Emergencies lists.
func isMedevac(m chat.Message) bool {
	r := fieldreport.Of(m)
	return r != nil && r.Form == "MEDEVAC" && m.BurnAfter == 0
}

// routeItem is address for an item. A call for help to a person at a TAK server goes to their gateway,
// if the policy lets it leave there.
func (u *account) routeItem(ctx context.Context, d atak.ItemDraft) (identity.Conversation, error) {
	to, err := u.address(d.To)
	if !errors.Is(err, errRemote) || d.Space != object.Space || !u.ExportsEmergencies(u.Self().ID) {
		return to, err
	}
	e, unreadable := object.Unpack(d.Key, d.Body)
	isSOS := object.IsAlert(e.Type) && strings.HasPrefix(e.Type, "b-a-o-")
	if unreadable != nil || !isSOS && e.Type != object.NineLine {
		return to, err
	}
	return u.route(ctx, d.To, new(string))
}
