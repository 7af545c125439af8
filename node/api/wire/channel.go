package wire

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Channel is what a node has measured of a shared radio channel.
type Channel struct {
	Interface    string `json:"interface"`
	Mode         string `json:"mode"` // broadcast, sparse, measuring while it is jammed, or links while a path is saturated
	RateBps      uint64 `json:"rate_bps"`
	Neighbours   int    `json:"neighbours"` // by broadcast
	LoadPercent  int    `json:"load_percent"`
	LossPercent  int    `json:"loss_percent"`
	QueueDelayMS int64  `json:"queue_delay_ms"`

	LoadByKind map[string]int     `json:"load_by_kind"` // percentage points of LoadPercent
	AirtimeS   map[string]float64 `json:"airtime_s"`    // by kind, since the channel was opened

	Backlog      int   `json:"backlog"`
	BacklogBytes int64 `json:"backlog_bytes"`
	BacklogAgeS  int64 `json:"backlog_age_s"`
	MessageAgeS  int64 `json:"message_age_s"`
	Overloaded   bool  `json:"overloaded"`

	Rejected uint64   `json:"rejected"`
	Unicast  []string `json:"unicast,omitempty"` // addresses of nodes that need a link of their own

	Blocked []BlockedPath `json:"blocked,omitempty"`

	KeyingMS   int64 `json:"keying_ms,omitempty"`  // airtime of each frame that does not depend on its size
	Unmeasured bool  `json:"unmeasured,omitempty"` // neighbours are heard, but answer no measurement
	Jammed     bool  `json:"jammed,omitempty"`     // the radios' queues are full

	UnfitForSpeech bool `json:"unfit_for_speech,omitempty"` // it cannot carry live push-to-talk to its neighbours
	TalkOpen       bool `json:"talk_open,omitempty"`        // a push-to-talk channel is open at or behind a node on it

	// Device is set only for a routed channel, on which each frame is copied to each neighbour.
	// It names the network interface.
	Device    string   `json:"device,omitempty"`
	Saturated []string `json:"saturated,omitempty"` // addresses to which the routers' queues stay full
}

// A BlockedPath is a kind of broadcast that does not pass between this node and another one
// that is in reach.
type BlockedPath struct {
	Address   string `json:"address"`
	Method    string `json:"method"`              // multicast, subnet or both
	Direction string `json:"direction,omitempty"` // to, from or both; empty if it is not known
}

// BlockedText says where a method of BlockedPath does not pass, such as "to 192.0.2.5 or from
// 192.0.2.6, 192.0.2.7". It is empty if there is no such path.
func (c Channel) BlockedText(method string) string {
	var parts []string
	for _, d := range [][2]string{{"both", "to and from "}, {"to", "to "}, {"from", "from "}, {"", "between this node and "}} {
		var addresses []string
		for _, b := range c.Blocked {
			if b.Method == method && b.Direction == d[0] {
				addresses = append(addresses, b.Address)
			}
		}
		if len(addresses) > 0 {
			parts = append(parts, d[1]+strings.Join(addresses, ", "))
		}
	}
	return strings.Join(parts, " or ")
}

// RateText is the rate with its unit, such as "9.6 kb/s".
func (c Channel) RateText() string {
	if c.RateBps < 20_000 {
		return fmt.Sprintf("%.1f kb/s", float64(c.RateBps)/1000)
	}
	return fmt.Sprintf("%.0f kb/s", float64(c.RateBps)/1000)
}

// Kinds lists the kinds of traffic that take airtime now, the largest first.
func (c Channel) Kinds() []string {
	kinds := slices.SortedFunc(maps.Keys(c.LoadByKind), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.LoadByKind[b], c.LoadByKind[a]), cmp.Compare(a, b))
	})
	return slices.DeleteFunc(kinds, func(k string) bool { return c.LoadByKind[k] == 0 })
}

// LoadText is the load by kind, such as "files 60 %, overhead 12 %".
func (c Channel) LoadText() string {
	var parts []string
	for _, k := range c.Kinds() {
		parts = append(parts, fmt.Sprintf("%s %d %%", k, c.LoadByKind[k]))
	}
	return cmp.Or(strings.Join(parts, ", "), "idle")
}
