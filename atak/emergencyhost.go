package atak

import (
	"cmp"
	"context"
	"crypto/sha256"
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

	room          ConversationID // the feed's; empty while the gateway user cannot write there
	exportedSince time.Time      // when the feed found the room exported; zero while it is not
	hasGateway    bool           // the feed has members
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
	h := &emergencyHost{gatewayHost: gu.newHost(us, account), env: gu.env, account: account, hasGateway: gu.gateway.Load() != nil}
	if _, err := h.Members(ctx); err != nil { // it also finds the other gateways
		return nil, err
	}
	h.groups, err = us.groupIndex.all(ctx)
	if _, g, noRoom := gu.find(ctx); noRoom == nil {
		h.room = g.In
		h.noteExport(feed, gu.hear != nil && gu.Clear(g.In))
	}
	return h, err
}

// noteExport records since when a feed exports its room, so that nothing leaves that arrived before.
func (h *emergencyHost) noteExport(feed string, exports bool) {
	const table = "emergencies/rooms"
	key, now := feed+" "+string(h.room), h.env.cfg.Now()
	stored := h.Store().Get(table, key)
	since, err := time.Parse(time.RFC3339, stored)
	switch {
	case !exports:
		since = time.Time{}
		if stored != "" {
			h.Store().SetAll(table, map[string]string{key: ""})
		}
	case err != nil || since.After(now): // the clock may have been set back
		since = now.Add(-policyLag)
		h.Store().SetAll(table, map[string]string{key: since.UTC().Format(time.RFC3339)})
	}
	h.exportedSince = since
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
	e := h.address(it.Author, it.In, it.Key, s.Arrived)
	e.Version = it.Version
	e.Ended = it.Deleted || !valid
	e.Marker = &marker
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
	return !h.exportedSince.IsZero() && in == h.room && !arrived.Before(h.exportedSince)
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
	if e.Withheld != "" && h.isExported(in, h.exportedSince) {
		e.Tell = false // it is older than the export, or an earlier release has sent it
	}
	return e
}

// derivedUID returns the uid of an emergency at the server. Its own uid may contain a phone number, or
// be that of another person's emergency. No feed imports the result.
func derivedUID(author PersonID, key string) string {
	return fmt.Sprintf("OUTRIDER.emergency.%.12x", sha256.Sum256([]byte(string(author)+"\x00"+key)))
}
