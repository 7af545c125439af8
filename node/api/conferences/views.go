package conferences

import (
	"outrider/media/conference"
	"outrider/mesh/identity"
)

// Doing is a participant's mute, raised-hand, camera and screen state.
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

// Rules are the options of the user's policy that the browser must follow.
type Rules struct {
	NoVideo bool `json:"no_video,omitempty"`
	TCPOnly bool `json:"tcp_only,omitempty"`
}

func rulesOf(p conference.Policy) Rules { return Rules{p.NoVideo, p.TCPOnly} }

// Joined is the response to a browser that has joined a conference.
type Joined struct {
	Seat    uint32 `json:"seat"` // the participant's number in the conference
	Context string `json:"context"`
	Speaks  bool   `json:"speaks"`
	Rules
}

// Seated is the data of the "conference" event, which tells a user's browsers that the user has
// joined or left a conference.
type Seated struct {
	ID     string `json:"id"`
	Seated bool   `json:"seated"`
}

// A Person is a participant whom this node has validated.
type Person struct {
	Seat      uint32 `json:"seat"`
	ID        string `json:"id"`
	Name      string `json:"name"`
	Key       string `json:"key"`
	Speaks    bool   `json:"speaks"`
	Moderator bool   `json:"moderator,omitempty"`
	Hushed    bool   `json:"hushed,omitempty"` // muted by a moderator
	Away      bool   `json:"away,omitempty"`
	Doing
}

// A Box is an opaque message to or from one participant. Seat is the number of the recipient in
// a request, and that of the sender in News.
type Box struct {
	Seat uint32 `json:"seat"`
	Data string `json:"data"`
}

// News is the response to a long poll: the changes since the browser's previous poll. See
// [conference.News] for the fields.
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
			Seat: uint32(p.Seat), ID: p.User.String(), Name: name(p.User), Key: base64url.EncodeToString(p.Key[:]),
			Speaks: p.Speaks, Moderator: p.Moderator, Hushed: p.Hushed, Away: p.Away, Doing: doingOf(p.Flags),
		})
	}
	for _, seat := range n.Gone {
		out.Gone = append(out.Gone, uint32(seat))
	}
	for _, b := range n.Boxes {
		out.Boxes = append(out.Boxes, Box{uint32(b.Seat), base64url.EncodeToString(b.Data)})
	}
	return out
}
