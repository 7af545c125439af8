package nodecmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/doctor"
	"outrider/node/outrider/internal/cli"
)

// contactLine is the banner, with the nodes that are heard and cannot be dialled.
func contactLine(s wire.Status) string {
	text := cli.BannerText(s.Banner)
	if len(s.FailingDials) == 0 {
		return text
	}
	if s.Banner.State == "alone" {
		text = "none"
	}
	return text + "; heard, but no link comes up: " + strings.Join(failingDials(s), ", ") + " (see outrider doctor)"
}

func failingDials(s wire.Status) (names []string) {
	for _, n := range s.FailingDials {
		names = append(names, n.Name)
	}
	return names
}

// radioLines describes a channel for status.
func radioLines(c wire.Channel) []string {
	lines := channelLines(c)
	if len(c.Saturated) > 0 {
		lines = append(lines, "saturated path to "+cli.Clean(strings.Join(c.Saturated, ", "))+" (see outrider doctor)")
	}
	return lines
}

func channelLines(c wire.Channel) []string {
	method := "broadcast"
	if c.Device != "" {
		method = "routed unicast"
	}
	head := cli.Clean(c.Interface) + ": " + c.RateText()
	if c.KeyingMS > 0 {
		head += fmt.Sprintf(", keying %d ms", c.KeyingMS)
	}
	switch c.Mode {
	case "links":
		return []string{cli.Clean(c.Interface) + ": using links"}
	case "sparse":
		return []string{head + ", " + method + " reaches nobody; using links"}
	case "measuring":
		return []string{cli.Clean(c.Interface) + ": jammed; waiting for the queues to drain (see outrider doctor)"}
	}
	backlog := "none"
	if c.Backlog > 0 {
		backlog = fmt.Sprintf("%s, %s, oldest %v", cli.Plural(c.Backlog, "item", "items"), cli.BytesText(c.BacklogBytes), time.Duration(c.BacklogAgeS)*time.Second)
	}
	if c.Overloaded {
		backlog += "; overloaded (see outrider doctor)"
	}
	lines := []string{
		fmt.Sprintf("%s, %s to %s, load %d %%, loss %d %%", head, method, cli.Plural(c.Neighbours, "node", "nodes"), c.LoadPercent, c.LossPercent),
		"airtime: " + cli.Clean(c.LoadText()),
		"backlog: " + backlog,
	}
	if c.Jammed {
		lines = append(lines, "jammed: the radios' queues are full (see outrider doctor)")
	}
	if c.UnfitForSpeech {
		lines = append(lines, "unfit for speech: push-to-talk goes as voice notes")
	}
	if c.Unmeasured {
		lines = append(lines, "unmeasured: the rate is an estimate (see outrider doctor)")
	}
	if len(c.Unicast) > 0 {
		lines = append(lines, "unicast: "+cli.Clean(strings.Join(c.Unicast, ", ")))
	}
	for _, m := range [][2]string{{"multicast", "no multicast "}, {"subnet", "no subnet broadcast "}, {"both", "no broadcast "}} {
		if paths := c.BlockedText(m[0]); paths != "" {
			lines = append(lines, m[1]+cli.Clean(paths))
		}
	}
	return lines
}

// radioOf gathers what doctor needs. Health names no node, so names come from status.
func radioOf(ctx context.Context, a *cli.App, h wire.Health) doctor.Radio {
	r := doctor.Radio{Channels: h.Channels, Stalls: h.Counters.Stalls, InCall: h.Calls.Running > 0}
	for _, l := range h.Links {
		if l.Class != "lan" {
			r.Contacts += l.Contacts
		}
	}
	c, err := a.Client()
	if err != nil {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	var s wire.Status
	if _, err := c.Call(ctx, http.MethodGet, "/v1/status", nil, &s); err == nil {
		r.FailingDials = failingDials(s)
	}
	if len(h.Radios) > 0 {
		list, _ := cli.LookUp[wire.Radios](ctx, a, "/v1/radios") // a node that does not answer has its own finding
		r.Packet = list.Radios
	}
	r.Silence, _ = cli.LookUp[wire.Silences](ctx, a, "/v1/silence")
	return r
}
