package atak

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/atak/depot"
	"outrider/atak/internal/marti"
	"outrider/atak/object"
	"outrider/offline/typed"
)

// connectedTime is how long after their newest position went stale a user still counts as
// connected. It is the time for which the map keeps a stale track.
const connectedTime = 5 * time.Minute

// neverSeen is the lastEventTime of a user without a position. ATAK rejects the whole list if a
// time is not after the start of 1970.
var neverSeen = time.Date(1970, 1, 2, 0, 0, 0, 0, time.UTC)

// A martiDirectory implements marti.Directory for one user.
type martiDirectory struct {
	*directory
	upkeep *fileUpkeep
}

// Directory is the optional method that marti.DirectoryOf looks for.
func (h *fileHost) Directory() marti.Directory { return martiDirectory{h.directory, h.upkeep} }

func (d martiDirectory) NextChange() <-chan struct{} { return d.upkeep.nextChange() }

func (d martiDirectory) Groups(ctx context.Context) (groups []marti.Group, err error) {
	everybody, err := d.user.Everybody(ctx)
	if err != nil {
		return nil, err
	}
	list, err := d.groupIndex.channels(ctx)
	for _, ch := range list {
		groups = append(groups, marti.Group{In: string(cmp.Or(ch.in, everybody)), Name: ch.name, Off: !d.groupIndex.isActive(ch)})
	}
	return groups, err
}

func (d martiDirectory) Contacts(ctx context.Context) (contacts []marti.Contact, err error) {
	people, err := contactsOf(ctx, d.user, d.self)
	if err != nil {
		return nil, err
	}
	positions, err := d.newestPositions(ctx)
	if err != nil {
		return nil, err
	}
	shared, err := d.sharedGroups(ctx)
	uses := map[string]int{}
	for _, p := range people {
		at := d.checkCallsign(ctx, Message{Peer: p, Position: positions[p.ID]})
		callsign := cmp.Or(at.Callsign, p.Name)
		uses[typed.NameKey(callsign)]++
		contacts = append(contacts, marti.Contact{
			UID: uidOf(p.ID), ShownUID: d.registry.uids.Shown(uidOf(p.ID)), Name: p.Name, Callsign: callsign, Team: at.Team, Role: at.Role,
			Groups: append([]string{publicChannel}, shared[p.ID]...), Seen: at.Time,
			Connected: d.cfg.Now().Before(at.Time.Add(cmp.Or(at.Span, defaultSpan) + connectedTime)),
		})
	}
	for i, p := range contacts {
		if uses[typed.NameKey(p.Callsign)] > 1 { // as on the map
			contacts[i].Callsign += " (" + p.Name + ")"
		}
	}
	return contacts, err
}

// newestPositions returns each person's newest position. It reads the history too, because the
// directory is filled only once the user has an event stream.
func (d martiDirectory) newestPositions(ctx context.Context) (map[PersonID]Position, error) {
	list, err := d.user.Positions(ctx, 0)
	d.mu.Lock()
	newest := maps.Clone(d.tracks)
	d.mu.Unlock()
	for _, m := range list {
		if m.Kind == Place && m.Withheld == "" && d.groupIndex.hears(ctx, m.Group.In) && m.Position.Time.After(newest[m.Peer.ID].Time) {
			newest[m.Peer.ID] = m.Position
		}
	}
	return newest, err
}

// sharedGroups returns the names of the user's rooms by member.
func (d martiDirectory) sharedGroups(ctx context.Context) (map[PersonID][]string, error) {
	groups, err := d.groupIndex.all(ctx)
	if err != nil {
		return nil, err
	}
	list, err := d.groupIndex.channels(ctx)
	shared := map[PersonID][]string{}
	for _, ch := range list[1:] {
		g, _ := findGroup(groups, ch.in)
		for _, p := range g.Members {
			shared[p.ID] = append(shared[p.ID], ch.name)
		}
	}
	return shared, err
}

func (d martiDirectory) UIDsIn(ctx context.Context, groups []marti.Group) (map[string]bool, error) {
	contacts, err := d.Contacts(ctx)
	uids := map[string]bool{uidOf(d.self.ID): true}
	for _, p := range contacts {
		uids[p.UID] = p.IsInAny(groups)
	}
	for _, space := range []string{object.Space, "mission"} {
		items, itemsErr := d.user.Items(ctx, space, "")
		err = cmp.Or(err, itemsErr)
		for _, it := range items {
			if !it.Deleted && slices.ContainsFunc(groups, func(g marti.Group) bool { return g.In == string(it.In) }) {
				uids[it.Key] = true
			}
		}
	}
	return uids, err
}

// listedContacts returns the contacts that a request asks for, in its order.
func (s *Server) listedContacts(ctx context.Context, dir marti.Directory, q marti.Query) ([]marti.Contact, error) {
	groups, err := dir.Groups(ctx)
	if err == nil {
		groups, err = marti.Named(groups, q.Groups())
	}
	if err != nil {
		return nil, err
	}
	contacts, err := dir.Contacts(ctx)
	contacts = slices.DeleteFunc(contacts, func(p marti.Contact) bool {
		return groups != nil && !p.IsInAny(groups) ||
			q.Bool("showCurrentlyConnectedClients", false) && !p.Connected ||
			q.Int("secAgo") > 0 && s.cfg.Now().Unix()-p.Seen.Unix() > q.Int("secAgo")
	})
	for i, p := range contacts {
		contacts[i].Team, contacts[i].Role = cmp.Or(p.Team, defaultTeam), cmp.Or(p.Role, "Team Member")
		if p.Seen.Before(neverSeen) {
			contacts[i].Seen = neverSeen
		}
	}
	key := func(p marti.Contact) string { return strings.ToLower(p.Callsign) }
	if strings.EqualFold(q.Get("sortBy"), "uid") {
		key = func(p marti.Contact) string { return p.ShownUID }
	}
	slices.SortFunc(contacts, func(a, b marti.Contact) int { return cmp.Compare(key(a), key(b)) })
	if strings.EqualFold(q.Get("direction"), "descending") {
		slices.Reverse(contacts)
	}
	return contacts, err
}

// clientEndPoints lists everybody the user can write to.
func (s *Server) clientEndPoints(w http.ResponseWriter, r *http.Request, us *userSession) error {
	contacts, err := s.listedContacts(r.Context(), us.files.Directory(), marti.QueryOf(r))
	if err != nil {
		return err
	}
	rows := []map[string]string{}
	for _, p := range contacts {
		status := "Disconnected"
		if p.Connected {
			status = "Connected"
		}
		rows = append(rows, map[string]string{
			"callsign": p.Callsign, "uid": p.ShownUID, "username": p.Name, "team": p.Team, "role": p.Role, "lastEventTime": marti.Time(p.Seen), "lastStatus": status,
		})
	}
	return s.answer(w, "com.bbn.marti.remote.ClientEndpoint", rows)
}

func (s *Server) contacts(w http.ResponseWriter, r *http.Request, us *userSession) error {
	contacts, err := s.listedContacts(r.Context(), us.files.Directory(), marti.QueryOf(r))
	if err != nil {
		return err
	}
	rows := []map[string]any{}
	for _, p := range contacts {
		rows = append(rows, p.Row())
	}
	return depot.WriteJSON(w, "application/json", rows)
}

// connectionFields are the fields of a subscription that only the user's own node could fill.
// CloudTAK requires them, so they are empty.
const connectionFields = `dn takVersion ipAddress port protocol xpath handlerType appFramerate battery batteryStatus batteryTemp
	deviceDataRx deviceDataTx deviceIPAddress heapCurrentSize heapFreeSize heapMaxSize storageAvailable storageTotal`

// subscriptions lists the other users who are connected.
func (s *Server) subscriptions(w http.ResponseWriter, r *http.Request, us *userSession) error {
	q := marti.QueryOf(r)
	q.Set("showCurrentlyConnectedClients", "true")
	contacts, err := s.listedContacts(r.Context(), us.files.Directory(), q)
	if err != nil {
		return err
	}
	channels, err := us.groupIndex.rows(r.Context(), s.cfg.Now())
	if err != nil {
		return err
	}
	rows := []map[string]any{}
	for _, p := range marti.Page(q, contacts) {
		row := map[string]any{
			"callsign": p.Callsign, "clientUid": p.ShownUID, "subscriptionUid": p.UID, "username": p.Name, "team": p.Team, "role": p.Role, "takClient": "Outrider",
			"lastReportMilliseconds": p.Seen.UnixMilli(), "lastReportDiffMilliseconds": s.cfg.Now().Sub(p.Seen).Milliseconds(),
			"pendingWrites": 0, "numProcessed": 0, "incognito": false,
		}
		row["groups"] = slices.DeleteFunc(slices.Clone(channels), func(ch channelRow) bool { return !slices.Contains(p.Groups, ch.Name) })
		for field := range strings.FieldsSeq(connectionFields) {
			row[field] = ""
		}
		rows = append(rows, row)
	}
	return s.answer(w, "SubscriptionInfo", rows)
}
