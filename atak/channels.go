package atak

import (
	"context"
	"encoding/json"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/atak/internal/marti"
	"outrider/offline/typed"
)

// TAK clients call a server's groups "channels". Each of the user's groups and rooms is a channel,
// and the public channel stands for the whole network. A channel that is switched off shows no
// positions or objects. While the public channel is off, a device's broadcasts go to the channels
// that are on.

// publicChannel is TAK's name for the public channel.
const publicChannel = marti.Everybody

// A channel is a conversation as TAK clients list it. The public channel has no conversation.
type channel struct {
	name string
	in   ConversationID
}

// channels lists the user's channels under unique names, the public one first.
func (r *groupIndex) channels(ctx context.Context) ([]channel, error) {
	groups, err := r.all(ctx)
	out := []channel{{name: publicChannel}}
	groups = slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return !g.Inside || g.Everybody })
	titles := map[string]int{publicChannel: 1}
	for _, g := range groups {
		titles[g.Title]++
	}
	for _, g := range groups {
		name := g.Title
		if titles[name] > 1 { // with duplicate titles, add the id, so that a group that copies a title gets none of the original's traffic
			name += " " + string(g.In)
		}
		out = append(out, channel{name, g.In})
	}
	return out, err
}

// hears reports whether a conversation's channel is on. An empty ID means the public channel.
func (r *groupIndex) hears(ctx context.Context, in ConversationID) bool {
	if in != "" {
		groups, _ := r.all(ctx) // on error, the conversation's own switch decides
		if g, _ := findGroup(groups, in); g.Everybody {
			in = ""
		}
	}
	off, _ := r.made.off.get(string(in))
	return !off
}

// enabledChannels returns the groups that receive broadcasts while the public channel is off:
// those that the user has explicitly left on. It omits groups to which the user was added after
// that choice.
func (r *groupIndex) enabledChannels(ctx context.Context) (out []Person, err error) {
	list, err := r.channels(ctx)
	for _, ch := range list[1:] {
		if off, chosen := r.made.off.get(string(ch.in)); chosen && !off {
			out = append(out, Person{In: ch.in, Name: ch.name})
		}
	}
	return out, err
}

// channel finds a channel by its name.
func (r *groupIndex) channel(ctx context.Context, name string) (Person, error) {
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

// A channelRow is the JSON form of one direction (IN or OUT) of a channel.
type channelRow struct {
	Name      string `json:"name"`
	Direction string `json:"direction"`
	Created   string `json:"created"`
	Type      string `json:"type"`
	Bitpos    int    `json:"bitpos"` // the channel's number
	Active    bool   `json:"active"`
}

// isActive reports whether clients show a channel as on. One that the user has not set follows the
// public channel.
func (r *groupIndex) isActive(ch channel) bool {
	off, chosen := r.made.off.get(string(ch.in))
	if !chosen {
		off, _ = r.made.off.get("")
	}
	return !off
}

// Channel numbers lie in TAK Server's range. That of a room is derived from its id, because clients
// store numbers and switch channels by them.
const (
	publicBitpos = 2
	roomBitposes = 32000
)

// rows lists both directions of each channel.
func (r *groupIndex) rows(ctx context.Context, now time.Time) (rows []channelRow, err error) {
	list, err := r.channels(ctx)
	taken := map[int]bool{}
	for _, ch := range list {
		bitpos := publicBitpos + int(crc32.ChecksumIEEE([]byte(ch.in))%roomBitposes) // the checksum of an empty id is 0
		for taken[bitpos] {
			bitpos++
		}
		taken[bitpos] = true
		for _, direction := range []string{"IN", "OUT"} {
			rows = append(rows, channelRow{ch.name, direction, now.UTC().Format(time.DateOnly), "SYSTEM", bitpos, r.isActive(ch)})
		}
	}
	return rows, err
}

// listChannels answers GET /Marti/api/groups/all. A client that has cleared its map sets
// sendLatestSA to get the whole map again.
func (s *Server) listChannels(w http.ResponseWriter, r *http.Request, us *userSession) error {
	if err := s.presetChannels(r.Context(), us); err != nil {
		return err
	}
	rows, err := us.groupIndex.rows(r.Context(), s.cfg.Now())
	if err != nil {
		return err
	}
	if marti.QueryOf(r).Bool("sendLatestSA", false) {
		for _, c := range us.clients.all() {
			us.refresh(r.Context(), c)
		}
	}
	return s.answer(w, "com.bbn.marti.remote.groups.Group", rows)
}

// setChannels answers PUT /Marti/api/groups/active. The selection applies to all of the user's
// devices at this node, and is durable before the response is sent.
func (s *Server) setChannels(w http.ResponseWriter, r *http.Request, us *userSession) error {
	var rows []struct {
		Name   string
		Active bool
	}
	if json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&rows) != nil {
		http.Error(w, "the body is not a list of groups, or has more than 1 MiB", http.StatusBadRequest)
		return nil
	}
	on := map[string]bool{}
	for _, row := range rows {
		on[row.Name] = on[row.Name] || row.Active
	}
	return s.switchChannels(r, us, on)
}

// setChannelsByNumber is like setChannels, for a list of the numbers of the channels that are on.
func (s *Server) setChannelsByNumber(_ http.ResponseWriter, r *http.Request, us *userSession) error {
	var numbers []int
	if err := marti.ReadJSON(r.Body, &numbers); err != nil {
		return err
	}
	rows, err := us.groupIndex.rows(r.Context(), s.cfg.Now())
	if err != nil {
		return err
	}
	on := map[string]bool{}
	for _, n := range numbers {
		i := slices.IndexFunc(rows, func(row channelRow) bool { return row.Bitpos == n })
		if i < 0 {
			return marti.Invalid("you have no channel of that number: list the groups again")
		}
		on[rows[i].Name] = true
	}
	return s.switchChannels(r, us, on)
}

// switchChannels turns the named channels on and all others off.
func (s *Server) switchChannels(r *http.Request, us *userSession, on map[string]bool) error {
	list, err := us.groupIndex.channels(r.Context())
	if err != nil {
		return err
	}
	err = us.groupIndex.made.off.edit(func(off map[string]bool) {
		maps.DeleteFunc(off, func(key string, _ bool) bool { return !strings.HasPrefix(key, presetKey) })
		for _, ch := range list {
			off[string(ch.in)] = !on[ch.name]
		}
	})
	if err != nil {
		return err
	}
	for _, c := range us.clients.all() {
		if uid, _, _ := c.identity(); uid != marti.QueryOf(r).Get("clientUid") {
			c.show(s.channelsChangedEvent())
		}
		us.refresh(r.Context(), c)
	}
	return nil
}
