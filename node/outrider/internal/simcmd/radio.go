package simcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"outrider/mesh/sim/squad"
	"outrider/node/outrider/internal/cli"
)

const radioLong = `Radio simulates a squad with Meshtastic devices on one LoRa channel, with
airtime, collisions, hidden stations, loss and the region's duty cycle. It plays
the same texts twice: through Outrider's real broadcast link, and through a
model of Meshtastic's managed flooding. It needs no node and no radio.

Each text is written at a random time, for everybody or with --direct for one
reader. With --hops 1 all nodes hear each other. With more they stand in groups
along a line, and hear only their own and the adjacent groups.

DELIVERED counts a text once for each reader, until an hour after the end, and
the delays are of those. TEXTS/H counts texts that reached all their readers
before the end. AIRTIME is the sum over all nodes, and DUTY the busiest hour of
the busiest node.

Outrider's texts compress to half their size and get delivery receipts. It uses
half of the legal duty cycle, and flooding all of it. Not simulated are
positions, read receipts, key exchange, the signatures of firmware 2.8, and
Meshtastic's next-hop routing of direct texts.`

func radioCmd(a *cli.App) *cobra.Command {
	s := squad.Default()
	c := &cobra.Command{
		Use:         "radio",
		Short:       "Simulate a squad on one LoRa channel",
		Long:        radioLong,
		Example:     "  outrider sim radio\n  outrider sim radio --nodes 12 --hops 3 --preset short-fast --texts 200 --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := squad.Play(cmd.Context(), s)
			switch {
			case cmd.Context().Err() != nil:
				return &cli.Failure{Exit: cli.ExitFailed, Code: "interrupted", Message: "interrupted"}
			case err != nil:
				return cli.UsageError("%v", err)
			case a.JSON:
				return a.Emit(r)
			}
			showSquad(a, r)
			return a.WriteErr
		},
	}
	f := c.Flags()
	f.IntVar(&s.Nodes, "nodes", s.Nodes, "size of the squad, 2 to 40")
	f.IntVar(&s.Hops, "hops", s.Hops, "hops between the farthest two nodes, 1 to 7")
	f.StringVar(&s.Preset, "preset", s.Preset, "LoRa modulation, such as short-fast")
	f.StringVar(&s.Region, "region", s.Region, "whose duty cycle applies, such as us")
	f.Float64Var(&s.LossPercent, "loss", s.LossPercent, "`percent` of frames that each receiver misses")
	f.IntVar(&s.TextsPerHour, "texts", s.TextsPerHour, "texts an hour, of all nodes together")
	f.IntVar(&s.TextBytes, "size", s.TextBytes, "`bytes` of each text, 1 to 200")
	f.BoolVar(&s.Direct, "direct", false, "send each text to one reader instead of all")
	f.IntVar(&s.Hours, "hours", s.Hours, "simulated hours, 1 to 48")
	f.Uint64Var(&s.Seed, "seed", s.Seed, "random seed")
	return c
}

func showSquad(a *cli.App, r squad.Report) {
	a.Printf("%d nodes over %s, %s in %s, %g %% loss: %s an hour for %d h\n",
		r.Nodes, cli.Plural(r.Hops, "hop", "hops"), r.Preset, r.Region, r.LossPercent, cli.Plural(r.TextsPerHour, "text", "texts"), r.Hours)
	a.Table([]string{"PROTOCOL", "DELIVERED", "TEXTS/H", "MEDIAN", "95 %", "AIRTIME", "DUTY"},
		[][]string{squadRow("Outrider", r.Outrider), squadRow("Meshtastic flooding", r.Flooding)})
}

func squadRow(name string, o squad.Outcome) []string {
	percent := func(x float64) string { return fmt.Sprintf("%.1f %%", x) }
	row := []string{name, percent(o.DeliveredPercent), fmt.Sprintf("%.1f", o.CompletePerHour), "", "", percent(o.AirPercent), percent(o.DutyPercent)}
	if o.Delivered > 0 {
		row[3], row[4] = tookText(o.P50S), tookText(o.P95S)
	}
	return row
}
