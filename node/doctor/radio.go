package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"outrider/node/api/wire"
)

// Radio is what a running node reports about its channels and links.
type Radio struct {
	Channels     []wire.Channel
	Contacts     int      // neighbours on anything slower than a LAN, by link or broadcast
	FailingDials []string // names of nodes that are heard and cannot be dialled
	Stalls       uint64   // links closed because nothing moved, since the start
	InCall       bool     // a call holds bulk traffic back
	Packet       []wire.Radio
	Silence      wire.Silences
}

const (
	highLoss     = 30 // per cent
	idleLoad     = 25 // per cent
	stalledAfter = 5 * time.Minute
	// A link also stalls when its peer moves out of range, so only frequent stalls count.
	minStalls   = 3
	stallPeriod = 10 * time.Minute
)

func checkRadio(_ context.Context, e Env) (out []Finding) {
	r := e.Running.Radio
	linked := r.Contacts
	for _, c := range r.Channels {
		linked -= c.Neighbours
	}
	for _, p := range r.Packet {
		linked -= p.Neighbours
	}
	for _, c := range r.Channels {
		if slices.ContainsFunc(r.Silence.Silences, func(s wire.Silence) bool { return s.Covers(cmp.Or(c.Device, c.Interface)) }) {
			continue
		}
		if len(c.Saturated) > 0 {
			out = append(out, found("path-saturated", "interface", c.Interface, "addresses", join(c.Saturated)))
		}
		switch {
		case c.Jammed: // it explains overload and loss too
			out = append(out, found("channel-jammed", "interface", c.Interface))
		case c.Mode != "sparse":
			out = append(out, checkChannel(c, r.InCall)...)
		case c.Device != "": // it is sparse only while other nodes answer
			out = append(out, found("routed-frames-lost", "interface", c.Interface))
		case len(c.Blocked) > 0:
			out = append(out, checkBlocked(c)...)
		case linked > 0 || len(r.FailingDials) > 0: // otherwise the node is just alone
			out = append(out, found("broadcast-blocked", "interface", c.Interface, "rate", c.RateText()))
		}
	}
	if len(r.FailingDials) > 0 {
		out = append(out, found("dials-failing", "nodes", join(r.FailingDials)))
	}
	if r.Stalls >= max(minStalls, uint64(e.Running.Uptime/stallPeriod)) {
		out = append(out, found("mtu-black-hole", "symptom", fmt.Sprintf("%d links came up and then stalled", r.Stalls)))
	}
	return out
}

func checkChannel(c wire.Channel, inCall bool) (out []Finding) {
	age := time.Duration(c.BacklogAgeS) * time.Second
	if c.Overloaded {
		out = append(out, found("channel-full", "interface", c.Interface, "rate", c.RateText(), "age", age.String(), "airtime", c.LoadText(), "relief", relief(c)))
	}
	if c.Unmeasured {
		out = append(out, found("channel-unmeasured", "interface", c.Interface))
	}
	if c.UnfitForSpeech && c.TalkOpen { // a slow radio that carries only messages needs no attention
		out = append(out, found("channel-unfit-for-speech", "interface", c.Interface, "rate", c.RateText()))
	}
	if c.Neighbours > 0 && c.LossPercent >= highLoss {
		out = append(out, found("channel-loss", "interface", c.Interface, "loss", strconv.Itoa(c.LossPercent)))
	}
	if c.Neighbours > 0 && c.LoadPercent < idleLoad && age >= stalledAfter && !inCall {
		symptom := fmt.Sprintf("neighbours are heard on %s and the channel is nearly idle, but its backlog is %v old", c.Interface, age)
		out = append(out, found("mtu-black-hole", "symptom", symptom))
	}
	unexplained := slices.DeleteFunc(slices.Clone(c.Unicast), func(addr string) bool {
		return slices.ContainsFunc(c.Blocked, func(b wire.BlockedPath) bool { return b.Address == addr && b.Method == "both" })
	})
	if len(unexplained) > 0 {
		out = append(out, found("channel-unicast-nodes", "interface", c.Interface, "addresses", join(unexplained)))
	}
	return append(out, checkBlocked(c)...)
}

// checkBlocked names the kinds of broadcast that do not pass. Subnet broadcast alone is missed
// only where another node needs it.
func checkBlocked(c wire.Channel) (out []Finding) {
	multicast := c.BlockedText("multicast")
	subnet := c.BlockedText("subnet")
	both := c.BlockedText("both")
	if multicast != "" {
		out = append(out, found("multicast-lost", "interface", c.Interface, "paths", multicast))
	}
	if multicast != "" && subnet != "" {
		out = append(out, found("subnet-broadcast-lost", "interface", c.Interface, "paths", subnet))
	}
	if both != "" {
		out = append(out, found("broadcast-lost", "interface", c.Interface, "paths", both))
	}
	return out
}

var reliefs = map[string]string{
	"urgent":    "Keep FLASH and IMMEDIATE for what cannot wait.",
	"messages":  "Send fewer messages and TAK objects, and do not resend what is waiting.",
	"positions": "Share positions less often, also from TAK clients and feeds.",
	"keys":      "Keys are being exchanged, which ends by itself; enrol nodes and set up rooms on a LAN beforehand.",
	"receipts":  "Use smaller rooms: every member confirms messages.",
	"speech":    "Use push-to-talk less, or on fewer channels at once.",
	"calls":     "End calls and camera streams; push-to-talk needs far less airtime.",
	"files":     "Pause large files, or carry them by USB drive.",
}

// relief says how to reduce the largest kind of traffic that people can influence.
func relief(c wire.Channel) string {
	for _, kind := range c.Kinds() {
		if advice, ok := reliefs[kind]; ok {
			return advice
		}
	}
	return "Send less."
}
