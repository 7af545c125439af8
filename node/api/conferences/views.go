package conferences

import (
	"outrider/media/conference"
	"outrider/mesh/identity"
)

// Doing is what a page says of itself.
type Doing struct {
	Muted  bool `json:"muted,omitempty"`
	Hand   bool `json:"hand,omitempty"`
	Camera bool `json:"camera,omitempty"`
	Screen bool `json:"screen,omitempty"`
}

func (d Doing) flags() (f conference.Flags) {
	for flag, set := range map[conference.Flags]bool{conference.Muted: d.Muted, conference.Hand: d.Hand, conference.Camera: d.Camera, conference.Screen: d.Screen} {
		if set {
			f |= flag
		}
	}
	return f
}

func doingOf(f conference.Flags) Doing {
	return Doing{f&conference.Muted != 0, f&conference.Hand != 0, f&conference.Camera != 0, f&conference.Screen != 0}
}

// Rules are what the user's policy says to the page.
type Rules struct {
	NoVideo bool `json:"no_video,omitempty"`
	TCPOnly bool `json:"tcp_only,omitempty"`
}

func rulesOf(p conference.Policy) Rules { return Rules{p.NoVideo, p.TCPOnly} }

// Joined answers a page that has taken a seat.
type Joined struct {
	Seat    uint32 `json:"seat"`
	Context string `json:"context"`
	Speaks  bool   `json:"speaks"`
	Rules
}

// Seated is the event conference.
type Seated struct {
	ID     string `json:"id"`
	Seated bool   `json:"seated"`
}

// A Person is a seat that this node vouches for.
type Person struct {
	Seat      uint32 `json:"seat"`
	ID        string `json:"id"`
	Name      string `json:"name"`
	Key       string `json:"key"`
	Speaks    bool   `json:"speaks"`
	Moderator bool   `json:"moderator,omitempty"`
	Hushed    bool   `json:"hushed,omitempty"`
	Away      bool   `json:"away,omitempty"`
	Doing
}

// A Box is for a seat, or from it.
type Box struct {
	Seat uint32 `json:"seat"`
	Data string `json:"data"`
}

// News is what has changed for a page.
type News struct {
	N         uint64   `json:"n"`
	Whole     bool     `json:"whole,omitempty"`
	People    []Person `json:"people,omitempty"`
	Gone      []uint32 `json:"gone,omitempty"`
	Boxes     []Box    `json:"boxes,omitempty"`
	Listeners int      `json:"listeners,omitempty"`
	Thin      bool     `json:"thin,omitempty"`
	Over      string   `json:"over,omitempty"`
	Rules
}

func newsOf(n conference.News, name func(identity.UserID) string) News {
	out := News{N: n.N, Whole: n.Whole, Listeners: n.Listeners, Thin: n.Thin, Over: n.Over, Rules: rulesOf(n.Policy)}
	for _, p := range n.People {
		out.People = append(out.People, Person{
			Seat: uint32(p.Seat), ID: p.User.String(), Name: name(p.User), Key: text.EncodeToString(p.Key[:]),
			Speaks: p.Speaks, Moderator: p.Moderator, Hushed: p.Hushed, Away: p.Away, Doing: doingOf(p.Flags),
		})
	}
	for _, seat := range n.Gone {
		out.Gone = append(out.Gone, uint32(seat))
	}
	for _, b := range n.Boxes {
		out.Boxes = append(out.Boxes, Box{uint32(b.Seat), text.EncodeToString(b.Data)})
	}
	return out
}
