package main

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/lang"
)

// steerFlags say which ways a file may take, and when.
type steerFlags struct {
	notRadio, stick, anyWay bool
	hours                   string
}

func (f *steerFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.notRadio, "not-over-radio", false, "keep the file off links of the profiles wifi and radio")
	c.Flags().BoolVar(&f.stick, "only-by-stick", false, "keep the file off all links: it goes with a stick")
	c.Flags().StringVar(&f.hours, "hours", "", "the time of day in which it goes, such as 22:00-06:00, with Z behind for UTC; or always")
}

func (f steerFlags) parse() (s wire.Steering, err error) {
	for way, on := range []bool{steer.AnyWay: f.anyWay, steer.NotOverRadio: f.notRadio, steer.OnlyByStick: f.stick} {
		if on && s.Way != nil {
			return s, usageError("a file has one way: give one of --not-over-radio, --only-by-stick and --any-way")
		} else if on {
			s.Way = new(steer.Way(way).String())
		}
	}
	if f.hours != "" {
		h, err := steer.ParseHours(f.hours, time.Now()) // in the zone of who types them
		if err != nil {
			return s, usageError("%v", err)
		}
		s.Hours = new(h.String())
	}
	return s, nil
}

// into adds the flags to the query that sends a file.
func (f steerFlags) into(q url.Values) error {
	s, err := f.parse()
	if s.Way != nil {
		q.Set("way", *s.Way)
	}
	if s.Hours != nil {
		q.Set("hours", *s.Hours)
	}
	return err
}

func steerCmds(a *app) []*cobra.Command {
	verb := func(name, short, long string, change func() (wire.Steering, error)) *cobra.Command {
		return &cobra.Command{
			Use: name + " MESSAGE", Short: short, Long: long,
			Example:     "  outrider file " + name + " k3v7x2ma5qhd6yw2nfzj4tbe4u",
			Args:        cobra.ExactArgs(1),
			Annotations: exits(exitNotRunning, exitLogin, exitMissing, exitConflict),
			RunE: func(cmd *cobra.Command, args []string) error {
				s, err := change()
				if err != nil {
					return err
				}
				return steerFile(cmd.Context(), a, args[0], s)
			},
		}
	}
	to := func(state string) func() (wire.Steering, error) {
		return func() (wire.Steering, error) { return wire.Steering{State: &state}, nil }
	}
	var f steerFlags
	ways := verb("schedule", "Choose the ways and hours of a file, or see when it will be there",
		`Steer says which links a file may take from or to this node, and in which hours.
Without a flag it tells how the file stands and when it will be there.`,
		func() (wire.Steering, error) { return f.parse() })
	ways.Example += " --not-over-radio --hours 22:00-06:00"
	f.add(ways)
	ways.Flags().BoolVar(&f.anyWay, "any-way", false, "let the file take every link again")
	ways.Aliases = []string{"steer"}
	return []*cobra.Command{
		verb("pause", "Stop a file on its way, and keep what has crossed",
			`Pause stops a file at this node, at its sender or at its reader, also over
restarts. What has crossed stays. Copies that others carry go on.`, to("paused")),
		verb("resume", "Let a paused or cancelled file go on",
			`Resume lets a file go on where it stopped. One that its reader has cancelled
begins anew. Its ways and hours stay as they are.`, to("going")),
		verb("cancel", "Give up a file on its way",
			`Cancel recalls a file that you have sent. Of one that you are getting it deletes
the parts that are here and fetches no more; the message stays.`, to("cancelled")),
		ways,
	}
}

func steerFile(ctx context.Context, a *app, word string, s wire.Steering) error {
	id, err := messageID(ctx, a, word)
	if err != nil {
		return err
	}
	method, body := http.MethodPost, any(s)
	if s == (wire.Steering{}) {
		method, body = http.MethodGet, nil
	}
	var t wire.Transfer
	return a.do(ctx, method, "/v1/files/"+id+"/transfer", body, &t, func() {
		a.printf("%s  %s\n", id, clean(t.State))
		for _, said := range t.Said {
			a.printf("  - %s\n", clean(chat.Sentence(said).In(lang.Of(a.language()).Code)))
		}
	})
}
