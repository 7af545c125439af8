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

// People are what the archive needs of the roster.
type People interface {
	Everybody() []identity.UserID
	User(identity.UserID) (roster.User, bool)
	Heard(identity.UserID) (name string, known bool)
	Devices(identity.UserID) []roster.Device
	RevokedAt(identity.UserID) time.Time
}

func (s Recorder) named(ids ...identity.UserID) (people []compliance.Person) {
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

func listed(people []compliance.Person) string {
	var names []string
	for _, p := range people {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// audience lists whom messages were sealed for. The same people are the same audience.
func (s Recorder) audience(ids []identity.UserID, at time.Time) *compliance.Record {
	people, h := s.named(ids...), sha256.New()
	for _, id := range ids {
		h.Write(id[:])
	}
	return compliance.NewEvent(at, "sealed for "+listed(people), compliance.Event{Kind: compliance.EventAudience, Subject: hex.EncodeToString(h.Sum(nil)[:16]), People: people}, listed(people))
}

// fact makes the record of how something stands. Facts without a value are left out.
func fact(now time.Time, title string, e compliance.Event, inWords ...string) *compliance.Record {
	maps.DeleteFunc(e.Facts, func(_, v string) bool { return v == "" })
	for _, key := range inWords {
		if v := e.Facts[key]; v != "" {
			title += "; " + key + " " + v
		}
	}
	return compliance.NewEvent(now, title, e, now.String())
}

// persons tells how everybody stands who was ever admitted.
func (s Recorder) persons(now time.Time) (out []*compliance.Record) {
	for _, id := range s.People.Everybody() {
		facts := map[string]string{"state": "not admitted"}
		if u, ok := s.People.User(id); ok {
			var devices []string
			for _, d := range s.People.Devices(id) {
				devices = append(devices, d.ID.String())
			}
			slices.Sort(devices)
			facts = map[string]string{"state": standing(u), "key": chat.Fingerprint(id, u.Key), "devices": strings.Join(devices, " "), "role": those(map[string]bool{
				"guest": u.Roles&identity.RoleGuest != 0, "moderator": u.Roles&identity.RoleModerator != 0,
			})}
		} else if at := s.People.RevokedAt(id); !at.IsZero() {
			facts = map[string]string{"state": "revoked", "since": at.Format(time.RFC3339)}
		}
		e := compliance.Event{Kind: compliance.EventPerson, Subject: id.String(), People: s.named(id), Facts: facts}
		out = append(out, fact(now, e.People[0].Name+": "+facts["state"], e, "since", "role", "key", "devices"))
	}
	return out
}

func standing(u roster.User) string {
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

// those lists the words that hold.
func those(words map[string]bool) string {
	maps.DeleteFunc(words, func(_ string, holds bool) bool { return !holds })
	return strings.Join(slices.Sorted(maps.Keys(words)), ", ")
}

// policies tells what is in force. body has all that the admin decided, also what has no word here.
func (s Recorder) policies(st policy.State, now time.Time) (out []*compliance.Record) {
	for _, g := range st.Groups {
		sw := g.Switches
		e := compliance.Event{Kind: compliance.EventPolicy, Subject: g.Group, People: s.named(g.Members...), Facts: map[string]string{
			"version": fmt.Sprint(g.Sequence), "state": "in force", "issuer": g.Signed.Issuer.String(), "made": g.NotBefore.UTC().Format(time.RFC3339),
			"rooms": strings.Join(slices.Concat(g.Rooms, g.NetworkRooms), ", "), "body": base64.StdEncoding.EncodeToString(g.Signed.Body),
			"forbids": those(map[string]bool{"files": !sw.Files, "positions": !sw.Location, "read receipts": sw.NoReadReceipts, "previews": sw.NoPreviews, "ATAK": sw.NoATAK}),
		}}
		for name, value := range g.Values() {
			e.Facts["switch "+name] = value
		}
		if !g.Compliance.IsZero() {
			e.Facts["reader"] = s.named(g.Compliance)[0].Name
		}
		title := "policy of " + g.Group
		if len(e.People) > 0 {
			title += " (" + listed(e.People) + ")"
		}
		out = append(out, fact(now, title, e, "version", "forbids", "reader", "rooms", "made", "issuer"))
	}
	for _, name := range slices.Sorted(maps.Keys(st.Withdrawn)) {
		if !slices.ContainsFunc(st.Groups, func(g policy.Group) bool { return g.Group == name }) {
			e := compliance.Event{Kind: compliance.EventPolicy, Subject: name, Facts: map[string]string{"version": fmt.Sprint(st.Withdrawn[name]), "state": "withdrawn"}}
			out = append(out, fact(now, "policy of "+name+" is withdrawn", e, "version"))
		}
	}
	return out
}
