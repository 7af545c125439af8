package atak

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/atak/internal/hq"
	"outrider/atak/object"
	"outrider/mesh/wake"
)

// An Emergency is an alert or a MEDEVAC in one conversation, with its state. A User with the method
//
//	Emergencies(context.Context) ([]Emergency, error)
//
// lets server feeds keep their server's emergencies up to date.
type Emergency struct {
	Item    Item   // the alert, which may be deleted; or the CASEVAC that Report announces, if any
	Episode uint64 // differs once the alert is raised again, or the MEDEVAC is reopened

	Report  Message   // the MEDEVAC; zero for an alert
	Marker  string    // the uid of the CASEVAC that it announces, which may not have arrived
	Changed time.Time // when it was last edited or got a step

	Raised, Arrived, Expires time.Time // Arrived: when the report, or the alert's last version, reached this node
	// Done ends a MEDEVAC. An alert stays active until its sender ends it, and is Done if somebody
	// has marked its current version so.
	Done bool
}

// An emergencyAccount is a User with the optional methods for emergencies.
type emergencyAccount interface {
	gatewayAccount
	Emergencies(context.Context) ([]Emergency, error)
	// ExportsEmergencies reports whether a user's gateways may forward their emergencies.
	ExportsEmergencies(of PersonID) bool
}

func exportsEmergencies(u User, of PersonID) bool {
	account, ok := u.(emergencyAccount)
	return ok && account.ExportsEmergencies(of)
}

// policyLag is how long a feed may take to notice a new policy.
const policyLag = 5 * time.Second

// An emergencyHost implements hq.EmergencyHost. It decides which emergencies may leave.
type emergencyHost struct {
	*gatewayHost
	env     *environment
	account emergencyAccount
	groups  []Group

	feed       string
	room       ConversationID // the feed's; empty while the gateway user cannot write there
	exports    bool           // the feed exports that room
	export     roomExport     // set by noteExport
	hasGateway bool           // the feed has members
}

// EmergencyHost unlocks the gateway user for the named feed.
func (gu *feedGroup) EmergencyHost(ctx context.Context, feed string) (hq.EmergencyHost, error) {
	us, err := gu.open(ctx)
	if err != nil {
		return nil, err
	}
	account, ok := us.user.(emergencyAccount)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	h := &emergencyHost{gatewayHost: gu.newHost(us, account), env: gu.env, account: account, feed: feed, hasGateway: gu.gateway.Load() != nil}
	if _, err := h.Members(ctx); err != nil { // it also finds the other gateways
		return nil, err
	}
	h.groups, err = us.groupIndex.all(ctx)
	if _, g, noRoom := gu.find(ctx); noRoom == nil {
		h.room = g.In
		h.exports = gu.hear != nil && gu.Clear(g.In)
	}
	return h, err
}

// A roomExport is the stored state of a feed's room.
type roomExport struct {
	Since   time.Time // when the feed found the room exported; zero while it is not
	Earlier []string  // the episodes of the alerts that were active then; a move does not make them new
	// Inherited says that the room was exported when the feed first ran, perhaps by an earlier release.
	Inherited bool
}

// episodeOf identifies one raising of an alert.
func episodeOf(s Emergency) string {
	return fmt.Sprint(derivedUID(s.Item.Author.ID, s.Item.Key), " ", s.Episode)
}

// noteExport records since when the feed exports its room, so that nothing leaves that arrived before.
func (h *emergencyHost) noteExport(store hq.Store, stored []Emergency) {
	const table = "emergencies/rooms"
	key, now := h.feed+" "+string(h.room), h.env.cfg.Now()
	var x roomExport
	isFirstRun := json.Unmarshal([]byte(store.Get(table, key)), &x) != nil
	switch {
	case !h.exports:
		x = roomExport{}
	case x.Since.IsZero():
		x = roomExport{Since: now.Add(-policyLag), Inherited: isFirstRun}
		for _, s := range stored {
			isActiveAlert := s.Report.ID == "" && !s.Item.Deleted
			firstArrived := s.Arrived.Add(-s.Item.Changed.Sub(s.Raised))
			if isActiveAlert && s.Item.In == h.room && firstArrived.Before(x.Since) {
				x.Earlier = append(x.Earlier, episodeOf(s))
			}
		}
	case x.Since.After(now): // the clock was set back
		x.Since = now.Add(-policyLag)
	}
	if row, err := json.Marshal(x); err == nil {
		store.SetAll(table, map[string]string{key: string(row)})
	}
	h.export = x
}

// WatchEmergencies keeps emergencies out of the feed's events, if EmergencyHost can list them. Call it
// before the feed runs. The signal fires when an alert or a MEDEVAC has changed.
func (gu *feedGroup) WatchEmergencies() *wake.Signal {
	gu.watchesEmergencies.Store(true)
	return &gu.emergencyNews
}

// listsEmergencies reports whether the feed gets emergencies from EmergencyHost.
func (gu *feedGroup) listsEmergencies() bool {
	return gu.watchesEmergencies.Load() && gu.place.Load().hasEmergencies
}

// noteEmergency wakes the server feeds.
func (g *gates) noteEmergency() {
	if g != nil {
		g.emergencyNews.Notify()
	}
}

func (h *emergencyHost) Emergencies(ctx context.Context) ([]hq.Emergency, []hq.OwnAlert, error) {
	stored, err := h.account.Emergencies(ctx)
	if err != nil {
		return nil, nil, err
	}
	if h.room != "" {
		h.noteExport(h.Store(), stored)
	}
	var own []hq.OwnAlert
	byID := map[string]hq.Emergency{}
	for _, s := range stored {
		var e hq.Emergency
		var author Person
		switch {
		case s.Report.ID == "":
			e, author = h.alert(s), s.Item.Author
			own = append(own, h.ownAlert(s)...)
		case h.hasGateway && !s.Report.Out:
			e, author = h.medevac(s), s.Report.Peer
		default: // without a gateway, the feed cannot tell a MEDEVAC that another node has imported
			continue
		}
		if h.hasGateway && slices.Contains(*h.gateways.Load(), author.ID) {
			continue // it has come from the server
		}
		e.Sender, e.Name = author.uid(), author.Name
		e.Episode, e.Raised, e.Expires = s.Episode, s.Raised, s.Expires
		if other, listed := byID[e.ID]; !listed || compareCopies(e, other) > 0 {
			byID[e.ID] = e
		}
	}
	return slices.Collect(maps.Values(byID)), own, nil
}

// compareCopies orders the copies of an emergency in several conversations. The greatest is exported.
func compareCopies(a, b hq.Emergency) int {
	rank := func(e hq.Emergency) int {
		return slices.Index([]bool{e.Ended, e.Withheld != "" && !e.Tell, e.Withheld != "", true}, true)
	}
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Version, b.Version))
}

func (h *emergencyHost) ownAlert(s Emergency) []hq.OwnAlert {
	e, err := object.Unpack(s.Item.Key, s.Item.Body)
	if err != nil || !s.Item.Mine || s.Item.In != h.room {
		return nil
	}
	return []hq.OwnAlert{{Event: e, Age: h.env.cfg.Now().Sub(s.Item.Changed), Done: s.Done}}
}

func (h *emergencyHost) alert(s Emergency) hq.Emergency {
	it := s.Item
	marker, valid := h.env.objectEvent(it)
	if slices.Contains(h.export.Earlier, episodeOf(s)) {
		s.Arrived = time.Time{}
	}
	e := h.address(it.Author, it.In, it.Key, s.Arrived)
	e.Version = it.Version
	e.Ended = it.Deleted || !valid
	e.Marker = &marker
	if it.Mine || object.IsImported(&marker) { // nobody here has raised it
		e.Tell, e.Inherited = false, false
	}
	if isGeofence := !strings.HasPrefix(marker.Type, "b-a-o-"); isGeofence && !h.isExported(it.In, s.Arrived) {
		e.Tell, e.Withheld = false, "it is no call for help"
	}
	return e
}

func (h *emergencyHost) medevac(s Emergency) hq.Emergency {
	m := s.Report
	e := h.address(m.Peer, cmp.Or(m.Group.In, m.Peer.In), cmp.Or(s.Marker, string(m.ID)), s.Arrived)
	e.Version, e.Ended = uint64(max(s.Changed.UnixMilli(), 1)), s.Done
	m.AgeNote = "" // it changes with time; the report has its own
	e.Text, e.Message = m.warnings()+m.Text, string(m.ID)
	if s.Marker == "" {
		e.UID = derivedUID(m.Peer.ID, m.Text) // a message has another id at each node
	}
	marker, hasMarker := h.env.objectEvent(s.Item)
	if m.Symbol != nil {
		marker, hasMarker = symbolEvent(h.env.voice(), m), true
	}
	if hasMarker && marker.Type == object.NineLine && h.Tracks(m.Peer.ID) {
		e.Marker = &marker
	}
	return e
}

// isExported reports whether something has arrived in the feed's room while that was exported.
func (h *emergencyHost) isExported(in ConversationID, arrived time.Time) bool {
	return !h.export.Since.IsZero() && in == h.room && !arrived.Before(h.export.Since)
}

// address names an emergency, and applies the policies to its conversation.
func (h *emergencyHost) address(author Person, in ConversationID, key string, arrived time.Time) hq.Emergency {
	e := hq.Emergency{ID: derivedUID(author.ID, key)}
	e.UID = e.ID
	group, inGroup := findGroup(h.groups, in)
	isDirect := !inGroup && in == author.In
	isMember, _ := h.Allows(author.uid())
	e.Tell = h.hasGateway && (isMember || isDirect)
	switch {
	case h.isExported(in, arrived):
		e.UID = key // like the room's other objects
	case !h.hasGateway || !isMember:
		e.Withheld = "no policy at this gateway allows it; ask an admin for the option tak-gateway"
	case !isDirect && !group.Everybody:
		e.Withheld = "it is addressed neither to everybody nor to this gateway"
	case !h.account.ExportsEmergencies(author.ID):
		e.Withheld = "your policy does not allow it; write to somebody there, or ask an admin for the option tak-emergencies"
	}
	if predatesExport := h.isExported(in, h.export.Since) && !h.isExported(in, arrived); !predatesExport {
		return e
	}
	if h.export.Inherited {
		e.UID = key // as an earlier release has sent it
	}
	if e.Withheld != "" {
		e.Tell, e.Inherited = true, h.export.Inherited
		e.Withheld = "it was raised before this gateway began to export its room; end it and raise it again"
	}
	return e
}

// derivedUID returns the uid of an emergency at the server. Its own uid may contain a phone number, or
// be that of another person's emergency. No feed imports the result.
func derivedUID(author PersonID, key string) string {
	return fmt.Sprintf("OUTRIDER.emergency.%.12x", sha256.Sum256([]byte(string(author)+"\x00"+key)))
}
