package archivecmd

import (
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance/inquiry"
)

var whyUnproven = map[string]string{
	inquiry.UnprovenEarlierRelease: "it runs an earlier release; update it",
	inquiry.UnprovenSilent:         "it has not reported: it is out of reach, or runs an earlier release",
	inquiry.UnprovenWaiting:        "some of its messages are not in the archive yet",
	inquiry.UnprovenRemoved:        "it is revoked, or its certificate has expired",
	inquiry.UnprovenInterrupted:    "messages between these periods may be missing",
}

// printCoverage shows the proven periods of each node, and returns the number of nodes with a reservation.
func printCoverage(a *cli.App, nodes []inquiry.Coverage) (unproven int) {
	var rows [][]string
	for _, n := range nodes {
		if n.Why != "" {
			unproven++
		}
		for _, p := range n.Proven {
			rows = append(rows, []string{n.Name, utc(p.From), utc(p.Until), ""})
		}
		if len(n.Proven) == 0 {
			rows = append(rows, []string{n.Name, "-", "-", ""})
		}
		rows[len(rows)-1][3] = whyUnproven[n.Why]
	}
	a.TableOr("no node's messages are proven complete: run the archiver on an updated node",
		[]string{"NODE", "COMPLETE FROM (UTC)", "UNTIL (UTC)", "NOT PROVEN BECAUSE"}, rows)
	return unproven
}

// printVerdict ends the report of an archive that lacks nothing known.
func printVerdict(a *cli.App, unproven int) {
	if unproven == 0 {
		a.Printf("nothing is known to be missing\n")
		return
	}
	a.Printf("nothing is known to be missing, but the messages of %s are not proven complete\n", cli.Plural(unproven, "node", "nodes"))
}
