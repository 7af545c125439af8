package corecmd

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/offline/coresync"
)

// coreProvisionCmd returns "core provision", which generates the settings and credentials of a
// production core: the cluster of NATS servers that relays messages between sites.
func coreProvisionCmd(a *cli.App) *cobra.Command {
	plan := coresync.Plan{BoxGB: 10, FilesGB: 100}
	c := &cobra.Command{
		Use:   "provision SERVER...",
		Short: "Generate the files for a production core",
		Long: `Provision generates everything for a core of one or three servers: commented
settings, certificates, accounts, and credentials for each node. SERVER is the
name or address at which nodes reach it; the default port is 4222.

Three servers tolerate the loss of one. --dir (default ./outrider-core) must be
new or empty. Keep its subdirectory "home", which holds the keys.`,
		Example: "  outrider core provision core1.example.org core2.example.org core3.example.org --node unit7 --node unit8\n" +
			"  outrider core provision 10.0.0.5 --node unit7 --dir /media/usb/core",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 && len(args) != 3 {
				return cli.UsageError("name one server or three: outrider core provision core1.example.org")
			}
			return nil
		},
		Annotations: cli.Exits(cli.ExitConflict, cli.ExitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			plan.Servers = args
			return coreProvision(a, plan)
		},
	}
	f := c.Flags()
	f.StringArrayVar(&plan.Nodes, "node", nil, "a label for a node that may use the core (repeatable)")
	f.IntVar(&plan.BoxGB, "box-gb", plan.BoxGB, "storage for messages on each server, in GB")
	f.IntVar(&plan.FilesGB, "files-gb", plan.FilesGB, "storage for files, in GB")
	c.AddCommand(coreProvisionAddCmd(a), coreProvisionRemoveCmd(a))
	return c
}

func coreProvision(a *cli.App, plan coresync.Plan) error {
	p, err := coresync.Provision(provisionDir(a), plan)
	if err != nil {
		return provisionFailed(err)
	}
	if a.JSON {
		return a.Emit(map[string]any{"dir": p.Dir(), "servers": p.Servers(), "nodes": p.Nodes(), "next": p.Next()})
	}
	a.Printf("a core for %s: %s\n\n", strings.Join(p.Servers(), ", "), cli.Clean(p.Dir()))
	for i, step := range p.Next() {
		a.Printf("%d. %s\n", i+1, cli.Clean(step))
	}
	a.Printf("\nthe same is in README.txt; another node: outrider core provision add NAME --dir %s\n", cli.Clean(p.Dir()))
	return a.WriteErr
}

func provisionDir(a *cli.App) string { return cmp.Or(a.DirFlag, "outrider-core") }

// provisionFailed converts an error from provisioning to a cli.Failure.
func provisionFailed(err error) error {
	switch {
	case errors.Is(err, coresync.ErrInTheWay):
		return &cli.Failure{Exit: cli.ExitConflict, Code: "exists", Message: errorText(err), Hint: "choose another directory with --dir"}
	case errors.Is(err, coresync.ErrNoCore):
		return &cli.Failure{Exit: cli.ExitSetup, Code: "no_core", Message: errorText(err), Next: "outrider core provision --help"}
	case errors.Is(err, coresync.ErrNoNode):
		return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: errorText(err), Hint: "the subdirectory nodes lists the names"}
	case errors.Is(err, coresync.ErrPlan), errors.Is(err, coresync.ErrNodeName):
		return cli.UsageError("%s", errorText(err))
	}
	return &cli.Failure{Exit: cli.ExitSetup, Code: "not_written", Message: errorText(err)}
}

func coreProvisionAddCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "add NAME",
		Short: "Create credentials for another node",
		Long: `Add creates credentials for another node in a provisioned core's directory and
adds it to accounts.conf. Copy that file to each server afterwards.`,
		Example:     "  outrider core provision add unit9 --dir /media/usb/core\n  outrider core provision add unit9 --json",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitConflict, cli.ExitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			p, err := coresync.AddNode(provisionDir(a), args[0])
			if err != nil {
				return provisionFailed(err)
			}
			return showNextSteps(a, p, args[0], installAccounts, "On the node: outrider core use nodes/"+args[0]+", then restart it")
		},
	}
}

func coreProvisionRemoveCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a node's credentials",
		Long: `Remove deletes a node's credentials from a provisioned core's directory and from
accounts.conf. Once the servers have loaded that file, they disconnect the node
and refuse it. Messages that it has uploaded are still delivered.`,
		Example:     "  outrider core provision remove unit9 --dir /media/usb/core\n  outrider core provision remove unit9 --json",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			p, err := coresync.RemoveNode(provisionDir(a), args[0])
			if err != nil {
				return provisionFailed(err)
			}
			return showNextSteps(a, p, args[0], installAccounts, "Replace your backup of this directory, which still has the credentials")
		},
	}
}

const installAccounts = "On each server: copy its new accounts.conf into /var/lib/outrider-core, then: systemctl reload outrider-core"

// showNextSteps prints what the operator must do after a change to a node's credentials.
func showNextSteps(a *cli.App, p *coresync.Provisioned, node string, next ...string) error {
	if a.JSON {
		return a.Emit(map[string]any{"dir": p.Dir(), "node": node, "next": next})
	}
	for i, step := range next {
		a.Printf("%d. %s\n", i+1, cli.Clean(step))
	}
	return a.WriteErr
}
