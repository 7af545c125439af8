package main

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
)

func nodesCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:     "node",
		Aliases: []string{"nodes"},
		Short:   "All nodes of the network, and how they are",
		Long: `Nodes lists every node of the network with what it has reported last: version, free
disk, clock, power, and what doctor found there. It sends nothing. Nodes report once
an admin has asked: outrider nodes ask.

NODE is a name from the list, or the first 8 characters of an id.`,
		Example:     "  outrider nodes\n  outrider nodes --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all wire.Nodes
			return a.do(cmd.Context(), http.MethodGet, "/v1/nodes", nil, &all, func() {
				a.table(tell.Nodes(all, time.Now()))
				if all.Asked.IsZero() && len(all.Nodes) > 1 {
					a.next("outrider nodes ask")
				}
			})
		},
	}
	show := &cobra.Command{
		Use: "show NODE", Short: "All that one node has reported",
		Long:    "Show prints the last report of a node. After outrider nodes ask NODE it has doctor's\nsentences and cures too.",
		Example: "  outrider nodes show \"vehicle 3\"", Args: cobra.ExactArgs(1), Annotations: exits(exitNotRunning, exitMissing),
		RunE: func(cmd *cobra.Command, args []string) error { return showNode(cmd.Context(), a, args[0]) },
	}
	ask := order(a, "/v1/nodes/ask", "asked; answers come as the links allow", "outrider nodes", &cobra.Command{
		Use: "ask [NODE]", Short: "Have all nodes report, or one",
		Long: `Ask has all nodes report now, and then by themselves for as long as mail lives in this
network: daily, and when something changes. In a network of more than 96 nodes they
report less often. A node that is asked alone sends doctor's sentences too.`,
		Example: "  outrider nodes ask\n  outrider nodes ask \"vehicle 3\"", Args: cobra.MaximumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Node = strings.Join(args, "")
		return nil
	})
	name := order(a, "/v1/nodes/name", "named", "outrider nodes", &cobra.Command{
		Use: "name NODE NAME", Short: "Give a node a name",
		Long:    "Name gives a node a name of up to 64 bytes. An empty one takes it away.",
		Example: "  outrider nodes name bravo \"vehicle 3\"", Args: cobra.ExactArgs(2),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Node, in.Name = args[0], args[1]
		return nil
	})
	c.AddCommand(defaultAction(c, "list", "List all nodes with their last report"), show, ask, name, nodesSetCmd(a),
		a.linksCmd(), a.contactsCmd(), nodeBlockCmd(a), nodeUnblockCmd(a))
	return c
}

func showNode(ctx context.Context, a *app, who string) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	var all wire.Nodes
	if _, err := c.call(ctx, http.MethodGet, "/v1/nodes", nil, &all); err != nil {
		return err
	}
	err = &failure{exit: exitMissing, code: "not_found", message: "no node has that name or id", next: "outrider nodes"}
	for _, n := range all.Nodes {
		switch {
		case !strings.EqualFold(n.Name, who) && (len(who) < 8 || !strings.HasPrefix(n.ID, who)):
		case a.json:
			err = a.emit(n)
		default:
			for _, line := range tell.Node(n, time.Now()) {
				a.printf("%s\n", clean(line))
			}
			err = a.werr
		}
	}
	return err
}

func nodesSetCmd(a *app) *cobra.Command {
	var reset []string
	var times trialTimes
	c := order(a, "/v1/nodes/settings", "sent; the node tries the settings, and goes back if they cut it off", "outrider nodes", &cobra.Command{
		Use: "set NODE KEY=VALUE...", Short: "Change settings of a far node",
		Long: `Set pushes settings to a node. The node starts anew with them, so its users log in
again. It goes back if it cannot start, stops answering or finds no neighbour.
What is changed in its outrider.toml afterwards wins. These can be pushed:

` + tell.Keys(config.Pushable()),
		Example: "  outrider nodes set \"vehicle 3\" profile=wifi gossip.seeds=10.0.0.1,10.0.0.2\n  outrider nodes set \"vehicle 3\" --reset profile", Args: cobra.MinimumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Node, in.Reset, in.Set = args[0], reset, map[string]string{}
		for _, arg := range args[1:] {
			key, value, ok := strings.Cut(arg, "=")
			if !ok {
				return usageError("write a setting as KEY=VALUE, not as %q", shorten(arg))
			}
			in.Set[key] = value
		}
		return times.into(in)
	})
	c.Flags().StringSliceVar(&reset, "reset", nil, "a `key` for which the node's own file is to count again")
	times.flags(c)
	return c
}

func updateCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "update",
		Short: "Bring a new version to all nodes, with no internet",
		Long: `Update shows the newest package, and how far each node is with it. A package travels
over the mesh and on sticks, and waits at each node for an admin's word.`,
		Example:     "  outrider update\n  outrider update add 0.3.0 outrider-0.3.0-linux-*\n  outrider update start 0.3.0",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all wire.Nodes
			return a.do(cmd.Context(), http.MethodGet, "/v1/nodes", nil, &all, func() {
				for _, line := range tell.Update(all.Update) {
					a.printf("%s\n", clean(line))
				}
				if all.Update != nil {
					a.table(tell.Progress(all, time.Now()))
				}
			})
		},
	}
	var way string
	add := order(a, "/v1/updates", "signed; the package travels, and waits at each node for your word", "outrider update", &cobra.Command{
		Use: "add VERSION FILE...", Short: "Sign programs as a package, and spread it",
		Long: `Add signs the binaries of a release, one for each architecture, and gives them to the
mesh. Compare the hashes with those of the release: your signature lets a program
run on every node. VERSION is what the new program's outrider version prints.
The package takes the place of the one before. It takes an admin with all roles.`,
		Example: "  outrider update add 0.3.0 outrider-0.3.0-linux-amd64 outrider-0.3.0-linux-arm64", Args: cobra.RangeArgs(2, 9),
	}, func(ctx context.Context, in *wire.NodesCall, args []string) error {
		in.Version, in.Way = args[0], way
		for _, file := range args[1:] {
			p, err := handIn(ctx, a, file)
			if err != nil {
				return err
			}
			if in.Programs = append(in.Programs, p.SHA256); !a.json {
				a.printf("%s\n", clean(tell.Program(p)))
			}
		}
		return nil
	})
	add.Flags().StringVar(&way, "way", "any", "which links it may take: any, not-over-radio or only-by-stick")
	var times trialTimes
	start := order(a, "/v1/updates/start", "the word is given; nodes take their turns", "outrider update", &cobra.Command{
		Use: "start VERSION [NODE...]", Short: "Give the word, to all nodes or some",
		Long: `Start has the nodes run the package, one after the other and this one last. Each starts
anew, so its users log in again. A node goes back by itself if the new version cannot
start, crashes, stops answering or finds no neighbour. The others then wait until
the word is given again. A node that is out of reach follows when the word gets there.`,
		Example: "  outrider update start 0.3.0 \"vehicle 3\"\n  outrider update start 0.3.0", Args: cobra.MinimumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Version, in.Nodes = args[0], args[1:]
		return times.into(in)
	})
	times.flags(start)
	stop := order(a, "/v1/updates/stop", "stopped; a node that has begun ends its trial", "outrider update", &cobra.Command{
		Use: "stop", Short: "Take the word back",
		Long:    "Stop keeps nodes that have not begun from running the package. The others keep it.",
		Example: "  outrider update stop", Args: cobra.NoArgs,
	}, func(context.Context, *wire.NodesCall, []string) error { return nil })
	c.AddCommand(defaultAction(c, "status", "Show the progress of the rollout"), add, start, stop)
	return c
}

func handIn(ctx context.Context, a *app, file string) (p wire.Program, err error) {
	c, err := a.client()
	if err != nil {
		return p, err
	}
	f, err := os.Open(file)
	if err != nil {
		return p, &failure{exit: exitMissing, code: "no_file", message: err.Error()}
	}
	defer f.Close()
	resp, err := c.request(ctx, http.MethodPost, "/v1/updates/programs", "application/octet-stream", f, -1)
	if err != nil {
		return p, fmt.Errorf("%s: %w", file, err)
	}
	defer resp.Body.Close()
	return p, json.NewDecoder(resp.Body).Decode(&p)
}

// order completes a verb that has an admin sign something about nodes.
func order(a *app, path, done, next string, c *cobra.Command, fill func(context.Context, *wire.NodesCall, []string) error) *cobra.Command {
	var file string
	c.Annotations = exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		var in wire.NodesCall
		var admin wire.AdminCall
		if err := fill(cmd.Context(), &in, args); err != nil {
			return err
		}
		if err := a.adminPassword(cmd.Context(), &admin, file); err != nil {
			return err
		}
		in.AdminPassword = admin.AdminPassword
		return a.do(cmd.Context(), http.MethodPost, path, in, nil, func() {
			a.printf("%s\n", done)
			a.next("%s", next)
		})
	}
	passwordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

type trialTimes struct{ watch, within time.Duration }

func (t *trialTimes) flags(c *cobra.Command) {
	c.Flags().DurationVar(&t.watch, "watch", 0, "how long a node must answer before the change stays (default 2m)")
	c.Flags().DurationVar(&t.within, "within", 0, "how soon it must have a neighbour again (default by its profile: 5m, 15m, 45m)")
}

func (t *trialTimes) into(in *wire.NodesCall) error {
	if min(t.watch, t.within) < 0 || max(t.watch, t.within) > 24*time.Hour {
		return usageError("--watch and --within are between 1s and 24h")
	}
	in.WatchS, in.WithinS = uint32((t.watch+time.Second-1)/time.Second), uint32((t.within+time.Second-1)/time.Second)
	return nil
}
