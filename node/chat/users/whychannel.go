package users

import (
	"slices"
	"time"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
)

func (vw *views) onChannel() bool { return vw.Cfg.Channel().Nodes > 1 }

// underWay reports whether a message, or its file, has yet to reach somebody.
func underWay(w chat.Why, r *history.Record) bool {
	m := w.Message
	return w.Next.Code != "" || sentHere(r) && slices.Contains([]chat.State{chat.StateDelivered, chat.StateRead}, m.State) && m.Delivered < m.Devices
}

// channelFacts adds the state of the radio channel, if the node shares one.
func channelFacts(w *chat.Why, c chat.Channel) {
	if c.Nodes < 2 {
		return
	}
	fact(w, "channel", args{"kbps": float64((c.RateBps+50)/100) / 10, "load": c.Load, "loss": c.Loss})
	if c.Load > 0 {
		rest := max(c.Load-c.MessageLoad-c.FileLoad-c.PositionLoad, 0)
		fact(w, "channel_airtime", args{"messages": c.MessageLoad, "files": c.FileLoad, "positions": c.PositionLoad, "rest": rest})
	}
	if c.Backlog > 0 {
		fact(w, "channel_backlog", args{"n": c.Backlog, "age_s": int64(c.BacklogAge / time.Second)})
	}
	if w.Next.Code == "next_queued" {
		w.Next = told("channel_turn")
	}
	if c.Overloaded && w.Todo.Code == "" {
		w.Todo = told("channel_full")
	}
}

func silenceFact(w *chat.Why, s chat.Silence) {
	if s.Ends.IsZero() {
		return
	}
	fact(w, "radio_silence", args{"left_s": max(int64(time.Until(s.Ends)/time.Second), 1)})
	if w.Todo.Code == "move_closer" {
		w.Todo = say.Sentence{}
	}
}
