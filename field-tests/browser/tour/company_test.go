package tour

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/maps/mapstest"
	"outrider/node/position"
)

const (
	companySize    = 96
	companyReports = 50
	leader         = "Six"
	neverHeard     = "Gold 4-7"
	oldestMedevac  = "Red 2-5"
)

// silentFor has the people who have sent nothing but one old text.
var silentFor = map[string]time.Duration{"Blue 3-2": 47 * time.Minute, "Red 1-8": 22 * time.Minute, "Gold 1-4": 18 * time.Minute}

// commandPost is the leader's position and its accuracy.
var commandPost = [3]float64{47.9925, 10.9860, 5}

// squadPlaces has the centres of the twelve squads, in the valley of mapstest.Vector.
var squadPlaces = [12][2]float64{
	{48.0085, 10.9790}, {48.0030, 10.9745}, {47.9985, 10.9810}, {48.0040, 10.9870},
	{48.0105, 10.9935}, {48.0065, 10.9995}, {48.0005, 11.0010}, {47.9975, 10.9935},
	{47.9945, 11.0105}, {47.9895, 11.0040}, {47.9885, 11.0165}, {47.9990, 11.0150},
}

// A soldier is logged in at the API of their platoon's node.
type soldier struct {
	*scenario.Client
	name     string
	lat, lon float64
}

// A company is a leader's node and three platoon nodes, with 96 people.
type company struct {
	*scenario.Rig
	t        *testing.T
	lead     rig.Person
	soldiers []soldier
}

// newCompany returns a company whose leader has got everybody's position and 50 reports. They are
// sent to the leader alone, which spares the nodes 13,000 deliveries that no screen here shows.
func newCompany(t *testing.T) *company {
	bin := scenario.Binary(t)
	c := &company{Rig: scenario.NewRig(t).Patient(20 * time.Minute), t: t}
	node := func(name string) *scenario.Box {
		b := c.Blank(name, bin, "127.0.0.1")
		c.Prepare(b, "")
		return b
	}
	c.lead = rig.Person{Box: node("post"), User: leader, TB: t, Ctx: t.Context()}
	c.Found(c.lead.Box, "eagle", leader)
	c.Start(c.lead.Box, leader)
	c.lead.Login()
	c.lead.Run("map", "add", written(t, "valley.pmtiles", mapstest.Vector()))
	for p, platoon := range []string{"Red", "Blue", "Gold"} {
		box := node(strings.ToLower(platoon))
		for i := 0; i < 32 && len(c.soldiers) < companySize-1; i++ {
			centre, angle := squadPlaces[4*p+i/8], float64(i)*2.4
			c.enlist(box, soldier{name: fmt.Sprintf("%s %d-%d", platoon, i/8+1, i%8+1), lat: centre[0] + 0.0005*math.Sin(angle), lon: centre[1] + 0.0008*math.Cos(angle)}, i == 0)
		}
	}
	for _, s := range c.soldiers {
		c.checkIn(s)
	}
	c.report()
	c.Await("all positions, texts and reports", c.allArrived)
	return c
}

// enlist makes a soldier a user of a node. The first one sets the node up.
func (c *company) enlist(box *scenario.Box, s soldier, first bool) {
	if first {
		c.Join(c.lead.Box, box, s.name)
		c.Start(box, s.name)
	} else {
		var added wire.AddedUser
		c.Must(c.lead.API.Do(c.Step(), "POST", "/v1/network/users", wire.NewUser{Name: s.name, AdminPassword: scenario.AdminPassword, Addrs: []string{c.lead.GossipAddr()}}, &added))
		c.Must(box.API.Do(c.Step(), "POST", "/v1/invitations/accept", map[string]string{"link": added.Link, "link_password": *added.Password, "password": scenario.UserPassword}, nil))
	}
	s.Client = box.Client()
	_, err := s.Login(c.Step(), s.name, scenario.UserPassword)
	c.Must(err)
	c.soldiers = append(c.soldiers, s)
}

func (c *company) checkIn(s soldier) {
	c.Await("the leader's keys at "+s.name, func() (bool, error) {
		users, err := s.Users(c.Step())
		for _, u := range users {
			if u.Name == leader {
				return u.HasKeys, err
			}
		}
		return false, err
	})
	switch age := silentFor[s.name]; {
	case s.name == neverHeard:
	case age > 0:
		c.Must(s.Do(c.Step(), "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{To: leader}, Text: "Moving up", AgeS: int64(age.Seconds())}, nil))
	default:
		c.Must(s.Do(c.Step(), "PUT", "/v1/locations/live/position", wire.Moved{Place: wire.Place{Lat: &s.lat, Lon: &s.lon}}, nil))
		c.Must(s.Do(c.Step(), "POST", "/v1/locations/live", wire.NewShare{To: leader, ForS: 8 * 3600, EveryS: new(int64(3600)), Source: "device"}, nil))
	}
}

// report sends three MEDEVACs from their senders' places, nine sightings, and SITREPs.
func (c *company) report() {
	sent := 0
	send := func(s soldier, form string, lat, lon float64, fields map[string]string) {
		grid, err := position.MGRS(lat, lon)
		c.Must(err)
		fields["Location"] = grid
		c.Must(s.Do(c.Step(), "POST", "/v1/reports", wire.NewReport{Draft: wire.Draft{To: leader}, Form: form, Fields: fields}, nil))
		sent++
	}
	for i, patients := range []string{"1 urgent", "2 priority", "1 routine"} {
		s := c.soldiers[[]int{12, 45, 74}[i]]
		send(s, "MEDEVAC", s.lat, s.lon, map[string]string{"Patients": patients, "Type": "1 litter"})
	}
	for i, seen := range []struct {
		size, equipment string
		lat, lon        float64
	}{
		{"2 vehicles", "BTR-80", 48.0135, 11.0130}, {"6", "infantry", 48.0085, 11.0215}, {"8", "infantry", 48.0089, 11.0222},
		{"4", "infantry", 48.0081, 11.0224}, {"1 tank", "T-72", 48.0035, 11.0290}, {"2", "mortars", 48.0150, 11.0290},
		{"3", "trucks", 48.0154, 11.0297}, {"1", "drone", 48.0165, 11.0000}, {"12", "infantry", 47.9935, 11.0290},
	} {
		send(c.soldiers[33+i], "SALUTE", seen.lat, seen.lon, map[string]string{"Size": seen.size, "Equipment": seen.equipment, "Activity": "moving west"})
	}
	for i := 0; sent < companyReports; i += 2 {
		s := c.soldiers[i]
		send(s, "SITREP", s.lat, s.lon, map[string]string{"Status": "green", "Activity": "holding"})
	}
}

func (c *company) raiseSOS(s soldier) error {
	sos := map[string]any{"to": leader, "kind": "emergency", "label": "SOS " + s.name, "points": [][2]float64{{s.lat, s.lon}}}
	return s.Do(c.Step(), "PUT", "/v1/objects/sos", sos, nil)
}

func (c *company) allArrived() (bool, error) {
	var roster wire.Roster
	var reports wire.Messages
	c.Must(c.lead.API.Do(c.Step(), "GET", "/v1/roster", nil, &roster))
	c.Must(c.lead.API.Do(c.Step(), "GET", "/v1/reports", nil, &reports))
	heard := 0
	for _, p := range roster.People {
		if !p.LastHeard.IsZero() {
			heard++
		}
	}
	return heard == companySize-2 && len(reports.Messages) == companyReports, fmt.Errorf("%d people heard, %d reports", heard, len(reports.Messages))
}
