package atak

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/offline/typed"
)

// Channels are what clients call the groups of a server. Each group and room of the user
// is one, and the public one is everybody. One that is switched off shows no positions and
// objects. With the public one off, what a device tells everybody goes to the others that are on.

// publicChannel is the name that clients know for everybody.
const publicChannel = "__ANON__"

// A channel has no conversation if it is the public one.
type channel struct {
	name string
	in   ConversationID
}

// channels lists them under names that differ.
func (r *roll) channels(ctx context.Context) ([]channel, error) {
	groups, err := r.all(ctx)
	out := []channel{{name: publicChannel}}
	groups = slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return !g.Inside || g.Everybody })
	titles := map[string]int{publicChannel: 1}
	for _, g := range groups {
		titles[g.Title]++
	}
	for _, g := range groups {
		name := g.Title
		if titles[name] > 1 { // who takes a title gets nothing by that
			name += " " + string(g.In)
		}
		out = append(out, channel{name, g.In})
	}
	return out, err
}

// hears tells whether the channel of a conversation is on; that of none is the public one.
func (r *roll) hears(ctx context.Context, in ConversationID) bool {
	if in != "" {
		groups, _ := r.all(ctx) // without them its own switch counts
		if g, _ := findGroup(groups, in); g.Everybody {
			in = ""
		}
	}
	off, _ := r.made.off.get(string(in))
	return !off
}

// tuned are the groups that get what goes to all while the public channel is off: those that
// the user has left on. One that somebody has added the user to since is not among them.
func (r *roll) tuned(ctx context.Context) (out []Person, err error) {
	list, err := r.channels(ctx)
	for _, ch := range list[1:] {
		if off, chosen := r.made.off.get(string(ch.in)); chosen && !off {
			out = append(out, Person{In: ch.in, Name: ch.name})
		}
	}
	return out, err
}

// channel finds one by its name.
func (r *roll) channel(ctx context.Context, name string) (Person, error) {
	list, err := r.channels(ctx)
	if err != nil {
		return Person{}, err
	}
	found := typed.Named(list[1:], func(ch channel) string { return ch.name }, name)
	if len(found) != 1 {
		return Person{}, errNoChannel
	}
	return Person{In: found[0].in, Name: found[0].name}, nil
}

// A channelRow is one direction of a channel, as clients ask for it.
type channelRow struct {
	Name      string `json:"name"`
	Direction string `json:"direction"`
	Created   string `json:"created"`
	Type      string `json:"type"`
	Bitpos    int    `json:"bitpos"`
	Active    bool   `json:"active"`
}

// listChannels answers GET /Marti/api/groups/all. A client that has cleared its map asks
// for all again with it.
func (s *Server) listChannels(w http.ResponseWriter, r *http.Request, us *userSession) error {
	if err := s.presetChannels(r.Context(), us); err != nil {
		return err
	}
	list, err := us.roll.channels(r.Context())
	if err != nil {
		return err
	}
	var rows []channelRow
	public := us.roll.hears(r.Context(), "")
	for i, ch := range list {
		off, chosen := us.roll.made.off.get(string(ch.in))
		for _, direction := range []string{"IN", "OUT"} {
			rows = append(rows, channelRow{ch.name, direction, s.cfg.Now().UTC().Format(time.DateOnly), "SYSTEM", i + 2, !off && (chosen || public)})
		}
	}
	if r.URL.Query().Get("sendLatestSA") == "true" {
		for _, c := range us.clients.all() {
			us.refresh(r.Context(), c)
		}
	}
	return s.answer(w, "com.bbn.marti.remote.groups.Group", rows)
}

// setChannels answers PUT /Marti/api/groups/active. The choice holds for all devices of the
// user at this node, and is durable with the answer.
func (s *Server) setChannels(w http.ResponseWriter, r *http.Request, us *userSession) error {
	var rows []struct {
		Name   string
		Active bool
	}
	if json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&rows) != nil {
		http.Error(w, "the body is not a list of groups, or has more than 1 MiB", http.StatusBadRequest)
		return nil
	}
	list, err := us.roll.channels(r.Context())
	if err != nil {
		return err
	}
	on := map[string]bool{}
	for _, row := range rows {
		on[row.Name] = on[row.Name] || row.Active
	}
	err = us.roll.made.off.edit(func(off map[string]bool) {
		maps.DeleteFunc(off, func(key string, _ bool) bool { return !strings.HasPrefix(key, presetKey) })
		for _, ch := range list {
			off[string(ch.in)] = !on[ch.name]
		}
	})
	if err != nil {
		return err
	}
	for _, c := range us.clients.all() {
		if uid, _, _ := c.identity(); uid != r.URL.Query().Get("clientUid") {
			c.show(s.regrouped())
		}
		us.refresh(r.Context(), c)
	}
	return nil
}
