// Package simcmd implements "outrider sim" ([SimCmd]), which replays a contact trace through
// the routing code in virtual time. The simulator itself is package mesh/sim.
package simcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/mesh/sim"
	"outrider/mesh/sim/trace"
	"outrider/node/outrider/internal/cli"
)

// simLong is the help text. A test runs the example in it.
const simLong = `Sim replays a contact trace through the real routing code, in virtual time, and
reports what arrives, how long it takes and what it costs on the air. It needs
no node and no network, and the same --seed gives the same result everywhere.

A trace says who can reach whom, and when: one line for each contact that begins
(up) or ends (down). Write one of your own exercise in a text file or a
spreadsheet saved as CSV, with the names and times that you use:

    time,node,node,contact
    08:00,hq,convoy,up
    08:40,hq,convoy,down
    09:10,convoy,outpost,up
    09:25,convoy,outpost,down

A workload (--load) says who writes to whom, with sizes in bytes:

    id,time,from,to,size,ttl
    m1,08:10,hq,outpost,1000,6h
    m2,08:30,outpost,hq,200000,1h

Without --load one message is sent every 30 s between two nodes drawn by the
seed: 70 % have 1 kB, 22 % 5 to 20 kB, 6 % 50 to 150 kB and 2 % 500 kB. What is
larger than 32 KiB goes as a file.

With --rooms 12 the nodes are drawn into rooms of 12, and each message is for
all others in its sender's room. It then counts once for each recipient. Each
recipient answers with a receipt, whose bytes count as payload, and the sender
purges the message when all have answered.

Times are seconds, 08:30 (24:10 is after midnight) or 2026-05-04T08:30, all of
one form. Lines may be in any order, columns separated by commas, semicolons,
tabs or spaces, and the file compressed with gzip. Up to 4,000 nodes, 5 million
contacts and 1 million messages are supported.

Spreadsheets work too: xlsx, serial dates, 4.5.2026 08:30 and 5/4/2026 08:30.
With the header time,a,b,contact the order of columns is free, and others are
ignored. Where times are ambiguous, write (d/m/y), (m/d/y), (days) or (seconds)
behind the heading time.

Each node sends at --rate to one neighbour at a time. The result is compared
with an oracle, which knows all contacts and has the network for each message
alone, and with flooding, which gives everybody a copy. Bytes are those of
frames: what TCP/IP, discovery and link setup cost is not included.

Ctrl-C ends it with the result so far.`

type simFlags struct {
	trace, load, rate, ttl string
	from, until            string
	seed                   uint64
	every, rooms           int
}

// SimCmd returns "outrider sim".
func SimCmd(a *cli.App) *cobra.Command {
	var f simFlags
	c := &cobra.Command{
		Use:   "sim --trace FILE",
		Short: "Simulate a network from a contact trace",
		Long:  simLong,
		Example: "  outrider sim --trace exercise.csv\n  outrider sim --trace exercise.csv --load messages.csv --rate 64kbit --ttl 6h\n" +
			"  outrider sim --trace day.csv.gz --from 08:00 --until 12:00 --seed 7 --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing),
		RunE:        func(cmd *cobra.Command, _ []string) error { return runSimulation(cmd.Context(), a, f) },
	}
	c.Flags().StringVar(&f.trace, "trace", "", "contact trace file; - is standard input")
	c.Flags().StringVar(&f.load, "load", "", "workload file (default: generated from the seed)")
	c.Flags().StringVar(&f.rate, "rate", "2Mbit", "each node's send rate, such as 64kbit or 8kB/s")
	c.Flags().StringVar(&f.ttl, "ttl", "6h", "default message lifetime, 1m to 30d")
	c.Flags().Uint64Var(&f.seed, "seed", 1, "random seed")
	c.Flags().StringVar(&f.from, "from", "", "start time: as in the trace, or an offset such as 2h")
	c.Flags().StringVar(&f.until, "until", "", "end time")
	c.Flags().IntVar(&f.every, "every", 1, "send only every Nth message")
	c.Flags().IntVar(&f.rooms, "rooms", 0, "send each message to a room of this many nodes, 2 to 500")
	c.AddCommand(radioCmd(a))
	return c
}

func runSimulation(ctx context.Context, a *cli.App, f simFlags) error {
	if f.trace == "" {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: "--trace is required", Next: "outrider sim --help"}
	}
	o := sim.Options{Seed: f.seed, Every: f.every, Rooms: f.rooms}
	var err error
	if o.Rate, err = sim.ParseRate(f.rate); err != nil {
		return cli.UsageError("--rate %q: %v", cli.Shorten(f.rate), err)
	}
	if o.TTL, err = cli.ParseSpan(f.ttl, trace.MinTTL, trace.MaxTTL); err != nil {
		return cli.UsageError("--ttl %q: %v", cli.Shorten(f.ttl), err)
	}
	if f.every < 1 {
		return cli.UsageError("--every: 1 or more")
	}
	if f.rooms != 0 && (f.rooms < 2 || f.rooms > 500) {
		return cli.UsageError("--rooms: 2 to 500")
	}
	t, load, err := simFiles(a, f)
	if err != nil {
		return err
	}
	if o.From, o.Until, err = parseWindow(t, f.from, f.until); err != nil {
		return err
	}
	o.Progress = simProgress(a, o.From, o.Until)
	r := sim.Play(ctx, t, load, o)
	if o.Progress != nil {
		fmt.Fprint(a.Err, "\r\x1b[K")
	}
	if a.JSON {
		return a.Emit(r)
	}
	showSim(a, r)
	return a.WriteErr
}

// simFiles reads the trace and the workload. Without --load, it generates a workload from the seed.
func simFiles(a *cli.App, f simFlags) (t *trace.Trace, load []trace.Message, err error) {
	defer func() {
		if err == nil {
			cli.ShowNotes(a, t.Notes)
		}
	}()
	if err = readFile(a, f.trace, func(in io.Reader) error { t, err = trace.Read(in); return err }); err != nil {
		return nil, nil, err
	}
	if f.load == "" {
		return t, t.Draw(f.seed), nil
	}
	err = readFile(a, f.load, func(in io.Reader) error { load, err = trace.ReadLoad(in, t); return err })
	return t, load, err
}

// readFile passes a file, or standard input if path is "-", to the function parse. A parse
// error is prefixed with path.
func readFile(a *cli.App, path string, parse func(io.Reader) error) error {
	in := io.NopCloser(a.In)
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: err.Error()}
		}
		if st, err := f.Stat(); err == nil && st.IsDir() {
			return errors.Join(cli.UsageError("%s is a directory: name the file in it", path), f.Close())
		}
		in = f
	}
	if err := errors.Join(parse(in), in.Close()); err != nil {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "bad_file", Message: path + ": " + err.Error(), Next: "outrider sim --help"}
	}
	return nil
}

// parseWindow returns the span of the trace to replay, given the values of --from and --until.
// Each value is empty, an offset from the trace's start, or a time in the trace's own format.
func parseWindow(t *trace.Trace, from, until string) (first, last time.Duration, err error) {
	first, last = t.Span()
	begin := first
	for _, f := range []struct {
		name, value string
		to          *time.Duration
	}{{"--from", from, &first}, {"--until", until, &last}} {
		if f.value == "" {
			continue
		}
		d, err := time.ParseDuration(f.value)
		d += begin
		if err != nil {
			d, err = t.Times.Parse(f.value)
		}
		if err != nil {
			return 0, 0, cli.UsageError("%s: %v", f.name, err)
		}
		*f.to = d
	}
	if first >= last {
		return 0, 0, cli.UsageError("--from and --until: nothing lies between them; the trace has %s", cli.SpanText((last - begin).Round(time.Second)))
	}
	return first, last, nil
}

// simProgress returns a function that shows the simulation's progress, or nil if the output is
// JSON or not a terminal.
func simProgress(a *cli.App, from, until time.Duration) func(time.Duration) {
	f, ok := a.Err.(*os.File)
	if a.JSON || !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	last := time.Time{}
	return func(now time.Duration) {
		if time.Since(last) < 200*time.Millisecond {
			return
		}
		last = time.Now()
		fmt.Fprintf(a.Err, "\r\x1b[Kplayed: %s of %s, %d %%\r", clockText(now-from), clockText(until-from), int64(now-from)*100/int64(until-from))
	}
}

// clockText formats a duration as hours and minutes.
func clockText(d time.Duration) string {
	return fmt.Sprintf("%d:%02d h", d/time.Hour, d%time.Hour/time.Minute)
}

func showSim(a *cli.App, r *sim.Report) {
	a.Printf("%s, %s in %s, %s/s each\n", cli.Plural(r.Nodes, "node", "nodes"), cli.Plural(r.Contacts, "contact", "contacts"),
		clockText(seconds(r.UntilS-r.FromS)), cli.BytesText(r.Rate))
	if r.Stopped {
		a.Printf("stopped before the end: this is the result so far\n")
	}
	rows := [][]string{}
	for i, s := range r.Sizes {
		name := fmt.Sprintf("up to %d KiB", s.UptoBytes>>10)
		if i == len(r.Sizes)-1 && i > 0 {
			name = "larger"
		}
		rows = append(rows, simRow(name, s))
	}
	a.Table([]string{"MESSAGES", "SENT", "ARRIVED", "ORACLE", "SHARE", "MEDIAN", "90 %", "ORACLE'S MEDIAN"}, append(rows, simRow("all", r.Outcome)))
	if r.Refused > 0 {
		a.Printf("%s rejected by the sender's node, which was full\n", cli.Plural(r.Refused, "message was", "messages were"))
	}
	b := r.Bytes
	a.Printf("on the air: %s, of which payload %s, purge records %s, control %s\n", cli.BytesText(b.Total), cli.BytesText(b.Payload), cli.BytesText(b.Purge), cli.BytesText(b.Control))
	a.Printf("flooding would send %s: this is %.1f %% of it\n", cli.BytesText(r.FloodBytes), r.OfFlood*100)
}

func simRow(name string, o sim.Outcome) []string {
	row := []string{name, fmt.Sprint(o.Messages), fmt.Sprint(o.Delivered), fmt.Sprint(o.Oracle), "", "", "", ""} // cells without data stay empty
	if o.Oracle > 0 {
		row[4], row[7] = fmt.Sprintf("%.1f %%", o.OfOracle*100), tookText(o.Bound.MedianS)
	}
	if o.Delivered > 0 {
		row[5], row[6] = tookText(o.Delay.MedianS), tookText(o.Delay.P90S)
	}
	return row
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// tookText formats a delay given in seconds, to a tenth of a second if it is short.
func tookText(s float64) string {
	if s < 10 {
		return fmt.Sprintf("%.1fs", s)
	}
	return seconds(s).Round(time.Second).String()
}
