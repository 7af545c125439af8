package rtc

import (
	"slices"
	"time"
)

// A picture is a camera or a shared screen that can be put on a video slot, which is one of a
// receiver's outgoing streams. A camera may have a low and a high quality layer.
type picture struct {
	least *track // the lowest live layer
	best  *track // the high layer, or nil if only one layer is live
}

// pictures lists the available video in order of priority: screens, then cameras, each with the
// most recent speakers first.
func (r *room) pictures() (out []picture) {
	on := func(t *track) bool { return t != nil && t.live && t.allowed() }
	for _, s := range r.senders {
		if on(s.tracks[screen]) {
			out = append(out, picture{least: s.tracks[screen]})
		}
	}
	for _, s := range r.senders {
		switch l, h := s.tracks[low], s.tracks[high]; {
		case on(l) && on(h):
			out = append(out, picture{l, h})
		case on(l):
			out = append(out, picture{least: l})
		case on(h):
			out = append(out, picture{least: h})
		}
	}
	return out
}

// arrange assigns tracks to the video slots of all participants.
func (r *room) arrange(now time.Time) {
	r.stale = false
	all := r.pictures()
	r.span.beginChoice()
	for _, p := range r.all {
		chosen, thin := p.choose(all)
		if p.place(chosen) || thin != p.thin {
			p.thin, r.changed = thin, true
		}
	}
	r.rewire()
	r.span.endChoice(now)
}

// choose picks the tracks that fit a participant's bandwidth. It first picks the low layer of
// as many pictures as there are slots, and then upgrades the first picture, or both if there
// are only two. The second result reports that a picture was left out for lack of bandwidth.
func (p *participant) choose(all []picture) (chosen []*track, thin bool) {
	slots := 0
	for _, sl := range p.slots {
		slots += boolInt(sl.video)
	}
	if slots == 0 || !p.ready || p.rights.Blind || p.wish.Hidden || p.silent {
		return nil, false
	}
	var wanted []picture
	for _, pinned := range [...]bool{true, false} {
		for _, pic := range all {
			if u := pic.least.sender.user; u != p.user && (u == p.wish.Pin) == pinned && len(wanted) < slots {
				wanted = append(wanted, pic)
			}
		}
	}
	free := p.link.budget - len(p.room.seated)*CallRate
	cost := func(t *track) int {
		if slices.ContainsFunc(p.slots, func(sl *slot) bool { return sl.target() == t }) {
			return t.rate * 5 / 6 // hysteresis, so that a key frame's burst does not displace a shown track
		}
		return t.rate
	}
	shown := wanted[:0]
	for _, pic := range wanted {
		if c := cost(pic.least); c <= free && p.room.span.carries(pic.least) {
			free -= c
			shown, chosen = append(shown, pic), append(chosen, pic.least)
		} else {
			thin = true
		}
	}
	for i, pic := range shown {
		if pic.best == nil || thin || i > 0 && len(shown) > 2 {
			continue
		}
		if more := cost(pic.best) - cost(pic.least); more <= free && p.room.span.carries(pic.best) {
			free -= more
			chosen[i] = pic.best
		}
	}
	return chosen, thin
}

// place assigns the chosen tracks to slots. A picture keeps its slot when its layer changes.
func (p *participant) place(chosen []*track) (changed bool) {
	var free []*slot
	for _, sl := range p.slots {
		if !sl.video {
			continue
		}
		on := sl.target()
		i := slices.IndexFunc(chosen, func(t *track) bool {
			return on != nil && t.sender == on.sender && (t.kind == screen) == (on.kind == screen)
		})
		if i < 0 {
			free = append(free, sl)
			continue
		}
		changed = sl.show(chosen[i]) || changed
		chosen = slices.Delete(chosen, i, i+1)
	}
	for i, sl := range free {
		var t *track
		if i < len(chosen) {
			t = chosen[i]
		}
		changed = sl.show(t) || changed
	}
	return changed
}
