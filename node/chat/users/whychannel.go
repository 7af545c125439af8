package users

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
	"outrider/node/internal/base/paths"
)

// underWay reports whether a message, or its file, has yet to reach somebody.
func underWay(w chat.Why, r *history.Record) bool {
	m := w.Message
	return w.Next.Code != "" || sentHere(r) && slices.Contains([]chat.State{chat.StateDelivered, chat.StateRead}, m.State) && m.Delivered < m.Devices
}

// notableWait is the expected wait from which a sender is told of it.
const notableWait = time.Minute

// channelFacts adds the state of the radio channel, if the message enters one.
func channelFacts(w *chat.Why, c chat.Channel) {
	if c.Nodes < 2 {
		return
	}
	fact(w, "channel", args{"kbps": kbps(c.RateBps), "load": c.Load, "loss": c.Loss})
	if c.Load > 0 {
		rest := max(c.Load-c.MessageLoad-c.FileLoad-c.PositionLoad, 0)
		fact(w, "channel_airtime", args{"messages": c.MessageLoad, "files": c.FileLoad, "positions": c.PositionLoad, "rest": rest})
	}
	if c.Backlog > 0 {
		fact(w, "channel_backlog", args{"n": c.Backlog, "age_s": int64(c.BacklogAge / time.Second)})
	}
	delayed := c.Wait >= notableWait && w.Message.Precedence < bundle.Immediate
	if delayed {
		fact(w, "channel_wait", args{"left_s": int64(c.Wait.Round(time.Minute) / time.Second)})
	}
	if w.Next.Code == "next_queued" {
		w.Next = told("channel_turn")
	}
	if (c.Overloaded || delayed) && w.Todo.Code == "" {
		w.Todo = told("channel_full")
	}
}

// slowestHopFacts names the slowest radio on the way to readers who are behind a bridge, and the
// airtime that a file needs there.
func (vw *views) slowestHopFacts(w *chat.Why, r *history.Record, hop paths.Hop) {
	if hop.RateBps == 0 || r.Sealed == nil || !sentHere(r) {
		return
	}
	fact(w, "slowest_hop", args{"kbps": kbps(hop.RateBps), "node": vw.Cfg.Roster.NodeName(hop.At)})
	if f := w.Message.File; f != nil {
		fact(w, "slowest_hop_file", args{"left_s": int64(max(cmp.Or(f.Changes, f.Total)*8/hop.RateBps, 1))})
	}
}

// kbps rounds a rate to tenths of kb/s.
func kbps(bps uint64) float64 { return float64((bps+50)/100) / 10 }

func silenceFact(w *chat.Why, s chat.Silence) {
	if s.Ends.IsZero() {
		return
	}
	fact(w, "radio_silence", args{"left_s": max(int64(time.Until(s.Ends)/time.Second), 1)})
	if w.Todo.Code == "move_closer" {
		w.Todo = say.Sentence{}
	}
}
