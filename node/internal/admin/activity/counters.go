package activity

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/node/chat"
	"outrider/node/internal/base/sleep"
	"outrider/store/keep"
)

const (
	keptDays      = 366
	week, month   = 7, 30
	secondsPerDay = 24 * 60 * 60
)

// A day holds the counts of one UTC day.
type day struct {
	_                                          struct{} `cbor:",toarray"`
	Date                                       int32    // days since 1970
	Registered, Active, Messages, Files, Calls uint32
}

func dateOf(t time.Time) int32 { return int32(t.Unix() / secondsPerDay) }

// counts is the stored state. Of a user it has the last active day, not a history.
type counts struct {
	Days []day            // in the order in which the clock showed them
	Last map[string]int32 // by "user/platform", and by "user/" for any
}

// People is what the counters ask about users.
type People struct {
	Registered func() int
	Groups     func(user string) []string
}

// Counters keeps a node's usage statistics. A nil *Counters counts nothing.
type Counters struct {
	d      Deps
	people People
	path   string

	mu     sync.Mutex
	counts counts
	dirty  bool
}

// OpenCounters starts afresh if the file is damaged. Unless on, it deletes the file and returns nil.
func OpenCounters(d Deps, people People, on bool) *Counters {
	c := &Counters{d: d, people: people, path: filepath.Join(d.Dir, "usage")}
	if !on {
		if err := ignoreMissing(os.Remove(c.path)); err != nil {
			d.Log.Warn("cannot delete the usage statistics", "err", err)
		}
		return nil
	}
	if raw, err := os.ReadFile(c.path); err != nil || json.Unmarshal(raw, &c.counts) != nil || c.counts.Last == nil {
		c.counts = counts{Last: map[string]int32{}}
	}
	return c
}

// today needs the lock.
func (c *Counters) today() *day {
	date := dateOf(c.d.Now())
	if i := slices.IndexFunc(c.counts.Days, func(d day) bool { return d.Date == date }); i >= 0 {
		return &c.counts.Days[i]
	}
	maps.DeleteFunc(c.counts.Last, func(_ string, last int32) bool { return date-last >= month })
	c.counts.Days = append(c.counts.Days[max(0, len(c.counts.Days)+1-keptDays):], day{Date: date})
	c.dirty = true
	return &c.counts.Days[len(c.counts.Days)-1]
}

// Add notes that a user of this node was active. The platform and what was sent may be empty.
func (c *Counters) Add(user, platform string, sent chat.Type) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.today()
	if last, ok := c.counts.Last[user+"/"]; !ok || last != d.Date {
		d.Active++
	}
	c.counts.Last[user+"/"] = d.Date
	c.counts.Last[user+"/"+platform] = d.Date
	c.dirty = true
	switch sent {
	case chat.TypeText, chat.TypeLocation:
		d.Messages++
	case chat.TypeFile:
		d.Files++
	case chat.TypeCall:
		d.Calls++
	}
}

// snapshot brings today's number of users up to date, and copies the state.
func (c *Counters) snapshot() counts {
	registered := uint32(c.people.Registered())
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.today(); d.Registered != registered {
		d.Registered, c.dirty = registered, true
	}
	return counts{slices.Clone(c.counts.Days), maps.Clone(c.counts.Last)}
}

// Run saves the counts every hour and at the end.
func (c *Counters) Run(ctx context.Context) error {
	for running := c != nil; running; {
		running = sleep.For(ctx, time.Hour)
		if err := c.save(); err != nil {
			c.d.Log.Info("usage statistics are not saved", "err", err)
		}
	}
	return nil
}

func (c *Counters) save() error {
	c.snapshot()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.dirty {
		return nil
	}
	raw, err := json.Marshal(c.counts)
	if err == nil {
		err = c.d.prepare(len(raw))
	}
	if err == nil {
		err = keep.Replace(c.path, raw)
	}
	c.dirty = err != nil
	return err
}

func (c *Counters) summary() summary {
	state := c.snapshot()
	s := summary{Date: dateOf(c.d.Now()), Days: state.Days, Platforms: map[string]active{}, Groups: map[string]active{}}
	for key, last := range state.Last {
		one := active{1, 1, 1}.after(s.Date - last)
		user, platform, _ := strings.Cut(key, "/")
		if platform != "" {
			s.Platforms[platform] = s.Platforms[platform].plus(one)
			continue
		}
		s.All = s.All.plus(one)
		for _, g := range c.people.Groups(user) {
			s.Groups[g] = s.Groups[g].plus(one)
		}
	}
	return s
}
