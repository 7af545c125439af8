// Package fleetcmd implements the commands that manage the network's other nodes: node
// ([NodesCmd]), update ([UpdateCmd]) and ping.
package fleetcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/tell"
	"outrider/node/outrider/internal/admincmd"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/policycmd"
)

// NodesCmd returns "outrider node", which lists, configures and blocks the network's nodes.
func NodesCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "node",
		Aliases: []string{"nodes"},
		Short:   "List, configure and block the network's nodes",
		Long: `List every node of the network with its last report: version, free disk space,
clock, power and problems. This sends nothing. Nodes start reporting when an
admin runs "outrider node ask".

NODE is a name from the list, or the first 8 characters of an id.`,
		Example:     "  outrider node list\n  outrider node list --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all wire.Nodes
			return a.Do(cmd.Context(), http.MethodGet, "/v1/nodes", nil, &all, func() {
				a.Table(tell.Nodes(all, a.NodeNow()))
				if all.Asked.IsZero() && len(all.Nodes) > 1 {
					a.Next("outrider node ask")
				}
			})
		},
	}
	show := &cobra.Command{
		Use: "show NODE", Short: "Show a node's last report",
		Long:    "Show prints a node's last report. After \"outrider node ask NODE\" it includes\ndoctor's findings and fixes.",
		Example: "  outrider node show \"vehicle 3\"", Args: cobra.ExactArgs(1), Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing),
		RunE: func(cmd *cobra.Command, args []string) error { return showNode(cmd.Context(), a, args[0]) },
	}
	ask := adminOrderCmd(a, "/v1/nodes/ask", "reports requested; they arrive as links allow", "outrider node list", &cobra.Command{
		Use: "ask [NODE]", Short: "Request reports from all nodes or one",
		Long: `Ask requests a report from all nodes. They then report daily and on changes, for
the network's maximum message lifetime; less often in networks of more than 96
nodes. A node that is asked individually also sends doctor's full findings.`,
		Example: "  outrider node ask\n  outrider node ask \"vehicle 3\"", Args: cobra.MaximumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Node = strings.Join(args, "")
		return nil
	})
	name := adminOrderCmd(a, "/v1/nodes/name", "named", "outrider node list", &cobra.Command{
		Use: "name NODE NAME", Short: "Give a node a name",
		Long:    "Name gives a node a name of up to 64 bytes. An empty one removes it.",
		Example: "  outrider node name bravo \"vehicle 3\"", Args: cobra.ExactArgs(2),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Node, in.Name = args[0], args[1]
		return nil
	})
	c.AddCommand(cli.DefaultAction(c, "list", "List all nodes with their last report"), show, ask, name, nodesSetCmd(a), policycmd.OperatorCmd(a),
		LinksCmd(a), ContactsCmd(a), nodeUsageCmd(a), nodeActivityCmd(a), NodeBlockCmd(a), NodeUnblockCmd(a), admincmd.NodeLostCmd(a), admincmd.NodeEraseCmd(a))
	return c
}

// showNode prints the last report of each node that matches nameOrID: a node's name, or at
// least the first 8 characters of its ID.
func showNode(ctx context.Context, a *cli.App, nameOrID string) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	var all wire.Nodes
	if _, err := c.Call(ctx, http.MethodGet, "/v1/nodes", nil, &all); err != nil {
		return err
	}
	err = &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "no node has that name or id", Next: "outrider node list"}
	for _, n := range all.Nodes {
		switch {
		case !strings.EqualFold(n.Name, nameOrID) && (len(nameOrID) < 8 || !strings.HasPrefix(n.ID, nameOrID)):
		case a.JSON:
			err = a.Emit(n)
		default:
			for _, line := range tell.Node(n, a.NodeNow()) {
				a.Printf("%s\n", cli.Clean(line))
			}
			err = a.WriteErr
		}
	}
	return err
}

func nodesSetCmd(a *cli.App) *cobra.Command {
	var reset []string
	var times trialTimes
	c := adminOrderCmd(a, "/v1/nodes/settings", "sent; the node tries the settings, and rolls back if they disconnect it", "outrider node list", &cobra.Command{
		Use: "set NODE KEY=VALUE...", Short: "Change a remote node's settings",
		Long: `Set sends settings to a node, which restarts and so logs its users out. It rolls
back if it cannot start, stops responding or cannot send a message. A later local
change takes precedence. These settings can be changed remotely:

` + tell.Keys(config.Pushable()),
		Example: "  outrider node set \"vehicle 3\" profile=wifi gossip.seeds=10.0.0.1,10.0.0.2\n  outrider node set \"vehicle 3\" --reset profile", Args: cobra.MinimumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Node = args[0]
		in.Reset = reset
		in.Set = map[string]string{}
		for _, arg := range args[1:] {
			key, value, ok := strings.Cut(arg, "=")
			if !ok {
				return cli.UsageError("write a setting as KEY=VALUE, not as %q", cli.Shorten(arg))
			}
			in.Set[key] = value
		}
		return times.applyTo(in)
	})
	c.Flags().StringSliceVar(&reset, "reset", nil, "a `key` to reset to the node's local value")
	times.flags(c)
	return c
}

// UpdateCmd returns "outrider update", which distributes and rolls out a new version over the mesh.
func UpdateCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "update",
		Short: "Roll out a new version to all nodes, offline",
		Long: `Show the newest update package and each node's progress. A package travels over
the mesh and on USB drives. No node installs it until an admin runs
"outrider update start".`,
		Example:     "  outrider update\n  outrider update add 0.3.0 outrider-0.3.0-linux-*\n  outrider update start 0.3.0",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all wire.Nodes
			return a.Do(cmd.Context(), http.MethodGet, "/v1/nodes", nil, &all, func() {
				for _, line := range tell.Update(all.Update) {
					a.Printf("%s\n", cli.Clean(line))
				}
				if all.SecondSignature {
					a.Printf("updates need the signatures of two admins\n")
				}
				if all.ReleaseKey != "" {
					a.Printf("releases must be signed with the key %s\n", cli.Clean(all.ReleaseKey))
				}
				if all.Update != nil {
					a.Table(tell.Progress(all, a.NodeNow()))
				}
			})
		},
	}
	var way string
	var earlier []string
	var whole bool
	add := adminOrderCmd(a, "/v1/updates", "signed; the package is being distributed, and is installed once you start the rollout", "outrider update", &cobra.Command{
		Use: "add VERSION FILE...", Short: "Sign binaries as an update package and distribute it",
		Long: `Add signs a release's binaries, one per architecture, and distributes them over
the mesh. Each must be a complete Outrider binary of VERSION, and match the file
SHA256SUMS if one is beside it. Your signature lets it run on every node.
The package replaces the previous one. This needs a full admin.

If the network has pinned a release key, SHA256SUMS.minisig must be there too,
and be signed with that key. See "outrider help releases".

Nodes download only a delta if this node has the binary that they run: its own,
one of the previous package, or one given with --from. The whole binary follows
if a node needs it.`,
		Example: "  outrider update add 0.3.0 outrider-0.3.0-linux-amd64 outrider-0.3.0-linux-arm64", Args: cobra.RangeArgs(2, 9),
	}, func(ctx context.Context, in *wire.NodesCall, args []string) error {
		in.Version, in.Way, in.Whole = args[0], way, whole
		for _, file := range earlier {
			p, err := uploadProgram(ctx, a, file)
			if err != nil {
				return err
			}
			in.From = append(in.From, p.SHA256)
		}
		for _, file := range args[1:] {
			p, err := uploadProgram(ctx, a, file)
			if err != nil {
				return err
			}
			listed, err := verifyChecksum(file, p.SHA256)
			if err != nil {
				return err
			}
			in.Programs = append(in.Programs, p.SHA256)
			if !a.JSON {
				a.Printf("%s\n", cli.Clean(tell.Program(p)))
				if !listed {
					a.Printf("       no SHA256SUMS beside it: compare this hash with the release's\n")
				}
			}
		}
		return attachSignature(ctx, a, in, args[1])
	})
	add.Flags().StringVar(&way, "way", "any", "allowed links: any, not-over-radio or only-by-stick (USB drive)")
	add.Flags().StringArrayVar(&earlier, "from", nil, "also make a delta from this earlier binary `file`; repeatable")
	add.Flags().BoolVar(&whole, "whole", false, "send whole binaries at once, and no deltas")
	var times trialTimes
	start := adminOrderCmd(a, "/v1/updates/start", "rollout started; nodes update one at a time", "outrider update", &cobra.Command{
		Use: "start VERSION [NODE...]", Short: "Start the rollout on all or some nodes",
		Long: `Start installs the package on one node at a time, this one last. Each node
restarts, which logs its users out. A node rolls back if the new version cannot
start, crashes, stops responding or cannot send a message; the rollout pauses
until you start it again. Unreachable nodes update when the command reaches
them.`,
		Example: "  outrider update start 0.3.0 \"vehicle 3\"\n  outrider update start 0.3.0", Args: cobra.MinimumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Version, in.Nodes = args[0], args[1:]
		return times.applyTo(in)
	})
	times.flags(start)
	stop := adminOrderCmd(a, "/v1/updates/stop", "rollout stopped; a node that has begun finishes its trial period", "outrider update", &cobra.Command{
		Use: "stop", Short: "Stop the rollout",
		Long:    "Stop keeps further nodes from installing the package. Updated nodes keep it.",
		Example: "  outrider update stop", Args: cobra.NoArgs,
	}, func(context.Context, *wire.NodesCall, []string) error { return nil })
	c.AddCommand(cli.DefaultAction(c, "status", "Show the progress of the rollout"), add, updateApproveCmd(a), start, stop, updateUndoCmd(a), updateSignaturesCmd(a))
	return c
}

// uploadProgram uploads a binary to the node, which returns its description and hash.
func uploadProgram(ctx context.Context, a *cli.App, file string) (p wire.Program, err error) {
	c, err := a.Client()
	if err != nil {
		return p, err
	}
	f, err := os.Open(file)
	if err != nil {
		return p, &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: err.Error()}
	}
	defer f.Close()
	resp, err := c.Request(ctx, http.MethodPost, "/v1/updates/programs", "application/octet-stream", f, -1)
	if err != nil {
		return p, fmt.Errorf("%s: %w", file, err)
	}
	defer resp.Body.Close()
	return p, json.NewDecoder(resp.Body).Decode(&p)
}

// adminOrderCmd completes c as a command that has an admin sign an order to nodes. The command
// builds its request with fillRequest, and posts it to path with the admin password. On success
// it prints successText and suggests nextCommand.
func adminOrderCmd(a *cli.App, path, successText, nextCommand string, c *cobra.Command, fillRequest func(context.Context, *wire.NodesCall, []string) error) *cobra.Command {
	var file string
	c.Annotations = cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		var in wire.NodesCall
		var admin wire.AdminCall
		if err := fillRequest(cmd.Context(), &in, args); err != nil {
			return err
		}
		if err := a.AdminPassword(cmd.Context(), &admin, file); err != nil {
			return err
		}
		in.AdminPassword = admin.AdminPassword
		return a.Do(cmd.Context(), http.MethodPost, path, in, nil, func() {
			a.Printf("%s\n", successText)
			a.Next("%s", nextCommand)
		})
	}
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

// trialTimes holds the two deadlines by which a node decides whether to keep a change or roll
// it back. The node must keep responding for the time given by --watch, and must have a
// neighbour again within the time given by --within.
type trialTimes struct{ watch, within time.Duration }

func (t *trialTimes) flags(c *cobra.Command) {
	c.Flags().DurationVar(&t.watch, "watch", 0, "trial period: how long a node must respond before the change is kept (default 2m)")
	c.Flags().DurationVar(&t.within, "within", 0, "how soon it must have a neighbour again (default by its profile: 5m, 15m, 45m)")
}

// applyTo validates the times and stores them in the request, rounded up to seconds.
func (t *trialTimes) applyTo(in *wire.NodesCall) error {
	if min(t.watch, t.within) < 0 || max(t.watch, t.within) > 24*time.Hour {
		return cli.UsageError("--watch and --within are between 1s and 24h")
	}
	in.WatchS, in.WithinS = uint32((t.watch+time.Second-1)/time.Second), uint32((t.within+time.Second-1)/time.Second)
	return nil
}
