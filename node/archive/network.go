package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// People is the part of the roster, the node's list of known users and devices, that the
// archive needs.
type People interface {
	Everybody() []identity.UserID
	User(identity.UserID) (roster.User, bool)
	Heard(identity.UserID) (name string, known bool)
	Devices(identity.UserID) []roster.Device
	RevokedAt(identity.UserID) time.Time
}

// withNames pairs user ids with their names. An unknown user is named by the id.
func (s Recorder) withNames(ids ...identity.UserID) (people []compliance.Person) {
	for _, id := range ids {
		p := compliance.Person{ID: id.String()}
		if s.People != nil {
			p.Name, _ = s.People.Heard(id)
		}
		p.Name = cmp.Or(p.Name, p.ID)
		people = append(people, p)
	}
	return people
}

func joinNames(people []compliance.Person) string {
	var names []string
	for _, p := range people {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// audienceEvent returns the event that lists the users for whom a message was encrypted. The
// event's Subject is a hash of their IDs, so the same users always give the same Subject.
func (s Recorder) audienceEvent(ids []identity.UserID, at time.Time) *compliance.Record {
	people, h := s.withNames(ids...), sha256.New()
	for _, id := range ids {
		h.Write(id[:])
	}
	return compliance.NewEvent(at, "sealed for "+joinNames(people), compliance.Event{Kind: compliance.EventAudience, Subject: hex.EncodeToString(h.Sum(nil)[:16]), People: people}, joinNames(people))
}

// stateEvent returns an audit log record of the current state of e's subject. It drops facts
// with empty values, and appends those named by textKeys to the record's text.
func stateEvent(now time.Time, title string, e compliance.Event, textKeys ...string) *compliance.Record {
	maps.DeleteFunc(e.Facts, func(_, v string) bool { return v == "" })
	for _, key := range textKeys {
		if v := e.Facts[key]; v != "" {
			title += "; " + key + " " + v
		}
	}
	return compliance.NewEvent(now, title, e, now.String())
}

// userEvents returns the state of every user who was ever admitted.
func (s Recorder) userEvents(now time.Time) (out []*compliance.Record) {
	for _, id := range s.People.Everybody() {
		facts := map[string]string{"state": "not admitted"}
		if u, ok := s.People.User(id); ok {
			var devices []string
			for _, d := range s.People.Devices(id) {
				devices = append(devices, d.ID.String())
			}
			slices.Sort(devices)
			facts = map[string]string{"state": userState(u), "key": chat.Fingerprint(id, u.Key), "devices": strings.Join(devices, " "), "role": joinTrueKeys(map[string]bool{
				"guest": u.Roles&identity.RoleGuest != 0, "moderator": u.Roles&identity.RoleModerator != 0,
			})}
		} else if at := s.People.RevokedAt(id); !at.IsZero() {
			facts = map[string]string{"state": "revoked", "since": at.Format(time.RFC3339)}
		}
		e := compliance.Event{Kind: compliance.EventPerson, Subject: id.String(), People: s.withNames(id), Facts: facts}
		out = append(out, stateEvent(now, e.People[0].Name+": "+facts["state"], e, "since", "role", "key", "devices"))
	}
	return out
}

func userState(u roster.User) string {
	switch {
	case u.Frozen:
		return "frozen"
	case u.Ended:
		return "ended"
	case u.Provisional:
		return "provisional"
	}
	return "member"
}

// joinTrueKeys returns the keys whose value is true, sorted and separated by commas.
func joinTrueKeys(words map[string]bool) string {
	maps.DeleteFunc(words, func(_ string, holds bool) bool { return !holds })
	return strings.Join(slices.Sorted(maps.Keys(words)), ", ")
}

// policyEvents returns the state of every policy that is in force or withdrawn. The fact "body"
// holds the whole signed policy, including options that have no fact of their own.
func (s Recorder) policyEvents(st policy.State, now time.Time) (out []*compliance.Record) {
	for _, g := range st.Groups {
		sw := g.Switches
		e := compliance.Event{Kind: compliance.EventPolicy, Subject: g.Group, People: s.withNames(g.Members...), Facts: map[string]string{
			"version": fmt.Sprint(g.Sequence), "state": "in force", "issuer": g.Signed.Issuer.String(), "made": g.NotBefore.UTC().Format(time.RFC3339),
			"rooms": strings.Join(slices.Concat(g.Rooms, g.NetworkRooms), ", "), "body": base64.StdEncoding.EncodeToString(g.Signed.Body),
			"forbids": joinTrueKeys(map[string]bool{"files": !sw.Files, "positions": !sw.Location, "read receipts": sw.NoReadReceipts, "previews": sw.NoPreviews, "ATAK": sw.NoATAK}),
		}}
		for name, value := range g.Values() {
			e.Facts["switch "+name] = value
		}
		if !g.Compliance.IsZero() {
			e.Facts["reader"] = s.withNames(g.Compliance)[0].Name
		}
		title := "policy of " + g.Group
		if len(e.People) > 0 {
			title += " (" + joinNames(e.People) + ")"
		}
		out = append(out, stateEvent(now, title, e, "version", "forbids", "reader", "rooms", "made", "issuer"))
	}
	for _, name := range slices.Sorted(maps.Keys(st.Withdrawn)) {
		switch {
		case slices.ContainsFunc(st.Groups, func(g policy.Group) bool { return g.Group == name }):
		case name == policy.OperatorList: // its versions are only marked as withdrawn
			out = append(out, s.operatorsEvent(st, now))
		default:
			e := compliance.Event{Kind: compliance.EventPolicy, Subject: name, Facts: map[string]string{"version": fmt.Sprint(st.Withdrawn[name]), "state": "withdrawn"}}
			out = append(out, stateEvent(now, "policy of "+name+" is withdrawn", e, "version"))
		}
	}
	return out
}

// operatorsEvent returns the state of the list of node operators.
func (s Recorder) operatorsEvent(st policy.State, now time.Time) *compliance.Record {
	var anyNode, noNode []identity.UserID
	for _, o := range st.Operators {
		if o.Reach == policy.AnyNode {
			anyNode = append(anyNode, o.User)
		} else if o.Reach != policy.InvitedNode {
			noNode = append(noNode, o.User)
		}
	}
	e := compliance.Event{Kind: compliance.EventPolicy, Subject: policy.OperatorList, People: s.withNames(slices.Concat(anyNode, noNode)...), Facts: map[string]string{
		"version": fmt.Sprint(st.Withdrawn[policy.OperatorList]), "state": "in force",
		"any node": joinNames(s.withNames(anyNode...)), "no node": joinNames(s.withNames(noNode...)),
	}}
	return stateEvent(now, "list of node operators", e, "version", "any node", "no node")
}
