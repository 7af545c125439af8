package chatcmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/lang"
	"outrider/node/outrider/internal/cli"
)

// scheduleFlags holds the flags of a transfer schedule: which links a file may use, and at what
// hours.
type scheduleFlags struct {
	notRadio, stick, anyWay bool // --not-over-radio, --only-by-stick (USB drive) and --any-way (all links)
	hours                   string
}

func (f *scheduleFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.notRadio, "not-over-radio", false, "do not use links with the profile wifi or radio")
	c.Flags().BoolVar(&f.stick, "only-by-stick", false, "transfer the file only by USB drive")
	c.Flags().StringVar(&f.hours, "hours", "", "time of day for the transfer, such as 22:00-06:00 (append Z for UTC), or always")
}

// parse converts the flags to wire.Steering, the API's form of a transfer schedule. Fields
// whose flags were not given stay nil.
func (f scheduleFlags) parse() (s wire.Steering, err error) {
	for way, on := range []bool{steer.AnyWay: f.anyWay, steer.NotOverRadio: f.notRadio, steer.OnlyByStick: f.stick} {
		if on && s.Way != nil {
			return s, cli.UsageError("use only one of --not-over-radio, --only-by-stick and --any-way")
		} else if on {
			s.Way = new(steer.Way(way).String())
		}
	}
	if f.hours != "" {
		h, err := steer.ParseHours(f.hours, time.Now()) // in the user's time zone
		if err != nil {
			return s, cli.UsageError("%v", err)
		}
		s.Hours = new(h.String())
	}
	return s, nil
}

// into adds the schedule to the query of a request that sends a file.
func (f scheduleFlags) into(q url.Values) error {
	s, err := f.parse()
	if s.Way != nil {
		q.Set("way", *s.Way)
	}
	if s.Hours != nil {
		q.Set("hours", *s.Hours)
	}
	return err
}

// scheduleCmds returns the subcommands of "outrider file" that control a transfer: pause,
// resume, cancel, schedule and confirm.
func scheduleCmds(a *cli.App) []*cobra.Command {
	verb := func(name, short, long string, change func() (wire.Steering, error)) *cobra.Command {
		return &cobra.Command{
			Use: name + " MESSAGE", Short: short, Long: long,
			Example:     "  outrider file " + name + " k3v7x2ma5qhd6yw2nfzj4tbe4u",
			Args:        cobra.ExactArgs(1),
			Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
			RunE: func(cmd *cobra.Command, args []string) error {
				s, err := change()
				if err != nil {
					return err
				}
				return scheduleFile(cmd.Context(), a, args[0], s)
			},
		}
	}
	setState := func(state string) func() (wire.Steering, error) {
		return func() (wire.Steering, error) { return wire.Steering{State: &state}, nil }
	}
	var f scheduleFlags
	schedule := verb("schedule", "Set or show a file's transfer schedule",
		`Schedule sets which links a file may use from or to this node, and at what
hours. Without flags it shows the transfer's state and estimated arrival.`,
		func() (wire.Steering, error) { return f.parse() })
	schedule.Example += " --not-over-radio --hours 22:00-06:00"
	f.add(schedule)
	schedule.Flags().BoolVar(&f.anyWay, "any-way", false, "allow all links again")
	schedule.Aliases = []string{"steer"}
	var withdraw bool
	confirm := verb("confirm", "Allow a file that you sent on packet radios",
		`Confirm lets a file use LoRa and other packet radios, where it can take hours.
Without that it waits for a faster link. "outrider file schedule" shows the time
that it would take.`,
		func() (wire.Steering, error) { return wire.Steering{Radio: new(!withdraw)}, nil })
	confirm.Flags().BoolVar(&withdraw, "withdraw", false, "take the confirmation back")
	return []*cobra.Command{
		verb("pause", "Pause a transfer",
			`Pause suspends sending or receiving a file at this node, even across restarts.
Transferred chunks are kept. Other nodes keep forwarding their copies.`, setState("paused")),
		verb("resume", "Resume a paused or cancelled transfer",
			`Resume continues a transfer where it stopped, or restarts one that the recipient
cancelled. Its schedule is unchanged.`, setState("going")),
		verb("cancel", "Cancel a transfer",
			`Cancel recalls a file that you sent. For an incoming file it deletes the
received chunks and stops the download; the message stays.`, setState("cancelled")),
		schedule, confirm,
	}
}

// scheduleFile applies s to the transfer of the message that the command-line argument arg
// names, and prints the transfer's state. An empty s changes nothing.
func scheduleFile(ctx context.Context, a *cli.App, arg string, s wire.Steering) error {
	id, err := messageID(ctx, a, arg)
	if err != nil {
		return err
	}
	method, body := http.MethodPost, any(s)
	if s == (wire.Steering{}) {
		method, body = http.MethodGet, nil
	}
	var t wire.Transfer
	return a.Do(ctx, method, "/v1/files/"+id+"/transfer", body, &t, func() {
		a.Printf("%s  %s\n", id, cli.Clean(t.State))
		for _, said := range t.Said {
			a.Printf("  - %s\n", cli.Clean(chat.Sentence(said).In(lang.Of(language(a)).Code)))
		}
	})
}

// radioNotice tells the sender of a new file if it needs their confirmation to travel by packet
// radio.
func radioNotice(ctx context.Context, a *cli.App, id string) {
	t, err := cli.LookUp[wire.Transfer](ctx, a, "/v1/files/"+id+"/transfer")
	if err != nil || t.Radio == nil || t.Radio.Confirmed {
		return
	}
	for _, said := range t.Said {
		fmt.Fprintln(a.Err, cli.Clean(chat.Sentence(said).In(lang.Of(language(a)).Code)))
	}
	fmt.Fprintln(a.Err, a.InDir("To send it by radio: outrider file confirm "+cli.Clean(id)))
}
