package corecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/offline/coresync"
)

// devPort is the default for the first of the six ports of a development core. A core is a
// cluster of NATS servers that relays messages between sites; a development core runs three
// servers on loopback.
const devPort = 7431

func coreDevCmd(a *cli.App) *cobra.Command {
	var server string
	port := devPort
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a core of three servers on this machine",
		Long: `Dev runs a test core on loopback until interrupted: three NATS servers with
mutual TLS, and the mailbox service. It writes certificates, keys and server
settings to --dir, which here is the core's directory (default
~/.local/share/outrider-core).

It needs nats-server on the PATH, next to this program or given with
--nats-server. In a source checkout, "make bin/nats-server" builds it.

"outrider core dev add NAME" creates a node's credentials, also while the core
runs.`,
		Example: "  outrider core dev --dir /tmp/core\n  outrider core dev add unit7 --dir /tmp/core | outrider core use -",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.UnknownVerb(cmd, args[0])
			}
			return nil
		},
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return coreDev(cmd.Context(), a, server, port)
		},
	}
	c.Flags().StringVar(&server, "nats-server", "", "the server program (default nats-server on the PATH, or beside this program)")
	c.Flags().IntVar(&port, "port", port, "first of six consecutive ports (three for nodes, three for the cluster); 0 picks free ones; only for a new directory")
	c.AddCommand(coreDevAddCmd(a))
	return c
}

// coreDir returns the directory of the development core.
func coreDir(a *cli.App) (string, error) {
	if a.DirFlag != "" {
		return filepath.Abs(a.DirFlag)
	}
	base := a.Env("XDG_DATA_HOME")
	if base == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", &cli.Failure{Exit: cli.ExitSetup, Code: "no_folder", Message: "cannot find the home directory: " + err.Error(), Hint: "set the core's directory with --dir"}
		}
		base = filepath.Join(home, ".local", "share")
	}
	return filepath.Join(base, "outrider-core"), nil
}

// coreDev creates a development core if there is none, and runs it until ctx ends. server is
// the path of nats-server, or empty to search for it.
func coreDev(ctx context.Context, a *cli.App, server string, port int) error {
	if port != 0 && (port < 1024 || port > 65530) {
		return cli.UsageError("--port must be 0, or 1024 to 65530")
	}
	dir, err := coreDir(a)
	if err != nil {
		return err
	}
	if server, err = coresync.FindServer(server); err != nil {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "no_server", Message: errorText(err)}
	}
	d, err := coresync.MakeDev(dir, port)
	if err != nil {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "no_core", Message: errorText(err), Hint: "choose other ports with --port, or another directory with --dir"}
	}
	log := slog.New(slog.NewTextHandler(a.Err, nil))
	err = d.Run(ctx, server, log, func() { devReady(a, dir, d) })
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "core_failed", Message: errorText(err), Hint: "see core-n1.log in " + dir}
	}
	return a.WriteErr
}

// devReady announces that the development core is up.
func devReady(a *cli.App, dir string, d *coresync.Dev) {
	if a.JSON {
		_ = a.Emit(map[string]any{"ready": true, "dir": dir, "servers": d.Servers(), "nodes": d.Nodes()}) // a write error is kept in a.WriteErr
		return
	}
	a.Printf("the core is up: %s\n", strings.Join(d.Servers(), " "))
	a.Printf("to create a node's credentials: outrider core dev add NAME --dir %s\n", cli.Clean(dir))
}

func coreDevAddCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "add NAME",
		Short: "Create a node's credentials",
		Long: `Add creates a node's credentials, reloads a running core, and prints the
settings for "outrider core use". Adding the same name prints them again. NAME
is any label; the core does not learn the name of the node or its network.`,
		Example:     "  outrider core dev add unit7 --dir /tmp/core\n  outrider core dev add unit7 --json",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			return coreDevAdd(a, args[0])
		},
	}
}

// coreDevAdd creates a node's credentials and prints the [core] settings that use them.
func coreDevAdd(a *cli.App, name string) error {
	dir, err := coreDir(a)
	if err != nil {
		return err
	}
	d, err := coresync.OpenDev(dir)
	if errors.Is(err, coresync.ErrNoDev) {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "no_core", Message: "there is no development core in " + dir, Next: "outrider core dev --dir " + dir}
	}
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "bad_core", Message: errorText(err)}
	}
	c, err := d.Add(name)
	if errors.Is(err, coresync.ErrNodeName) {
		return cli.UsageError("%s", errorText(err))
	}
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "bad_core", Message: errorText(err)}
	}
	if a.JSON {
		return a.Emit(map[string]any{"servers": c.Servers, "seed_file": c.SeedFile, "cert_file": c.CertFile, "key_file": c.KeyFile, "ca_file": c.CAFile, "pins": c.Pins})
	}
	a.Printf("\n[core]\nservers   = [%s]\nseed_file = %q\ncert_file = %q\nkey_file  = %q\nca_file   = %q\npins      = [%s]\n",
		quotedList(c.Servers), c.SeedFile, c.CertFile, c.KeyFile, c.CAFile, quotedList(c.Pins))
	return a.WriteErr
}

func quotedList(list []string) string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = fmt.Sprintf("%q", s)
	}
	return strings.Join(out, ", ")
}

// errorText returns an error's text without the package prefix.
func errorText(err error) string { return strings.TrimPrefix(err.Error(), "coresync: ") }

// mailboxServiceCmd returns "core desk", which runs a core's mailbox service.
func mailboxServiceCmd(a *cli.App) *cobra.Command {
	var d coresync.MailboxConfig
	replicas := 3
	box := 10
	files := 100
	c := &cobra.Command{
		Use:   "desk",
		Short: "Run a core's mailbox service",
		Long: `The mailbox service runs next to the core's NATS servers. It creates the
streams, gives each node the mailboxes that it asks for, and deletes what is
delivered or has expired. Nodes cannot use the core without it. Several
instances share the load. Its account is unrestricted; offline/coresync/CORE.md
lists the nodes' permissions.

With --dir it reads its settings from a server directory written by
"outrider core provision". It then also makes that server refuse revoked nodes,
and nodes that exceed their quota, by editing accounts.conf there.`,
		Example:     "  outrider core desk --dir /var/lib/outrider-core\n  outrider core desk --server core1:4222 --server core2:4222 --seed desk.seed --cert desk.crt --key desk.key --ca ca.crt",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.Replicas = replicas
			d.BoxBytes = int64(box) * 1e9
			d.FilesBytes = int64(files) * 1e9
			return runMailboxService(cmd.Context(), a, d)
		},
	}
	f := c.Flags()
	f.StringArrayVar(&d.Servers, "server", nil, "a server of the core, host:port (repeatable)")
	f.StringVar(&d.SeedFile, "seed", "", "file with the service's nkey seed")
	f.StringVar(&d.CertFile, "cert", "", "the service's certificate")
	f.StringVar(&d.KeyFile, "key", "", "the certificate's key")
	f.StringVar(&d.CAFile, "ca", "", "CA that has signed the servers' certificates")
	f.StringArrayVar(&d.Pins, "pin", nil, "SHA-256 of a server's public key in base64 (repeatable)")
	f.BoolVar(&d.Recreate, "recreate-streams", false, "replace streams of an earlier release, which forbid deletion, by empty ones; see outrider help core")
	f.IntVar(&d.QuotaPercent, "node-quota", 5, "with --dir: each node's share of the storage once it is three quarters full, in percent; 0 for no quota")
	f.IntVar(&replicas, "replicas", replicas, "number of replicas for new streams")
	f.IntVar(&box, "box-gb", box, "storage for messages, in GB; on a running core it can only grow")
	f.IntVar(&files, "files-gb", files, "storage for files, in GB; on a running core it can only grow")
	return c
}

func runMailboxService(ctx context.Context, a *cli.App, c coresync.MailboxConfig) error {
	if c.QuotaPercent < 0 || c.QuotaPercent > 25 {
		return cli.UsageError("--node-quota must be 0 to 25")
	}
	if a.DirFlag != "" && len(c.Servers) == 0 {
		provisioned, err := coresync.ReadMailboxConfig(a.DirFlag)
		if err != nil {
			return &cli.Failure{Exit: cli.ExitSetup, Code: "no_core", Message: errorText(err), Hint: "--dir must be the directory of a server that outrider core provision has written"}
		}
		provisioned.Recreate = c.Recreate
		provisioned.QuotaPercent = c.QuotaPercent
		provisioned.ServerDir = a.DirFlag
		c = provisioned
	}
	if len(c.Servers) == 0 || c.SeedFile == "" || c.Replicas < 1 || c.Replicas > 5 || c.BoxBytes < 1 || c.FilesBytes < 1 {
		return cli.UsageError("name the servers with --server and the seed with --seed; --replicas is 1 to 5, --box-gb and --files-gb at least 1")
	}
	d, err := coresync.NewMailboxService(c, slog.New(slog.NewTextHandler(a.Err, nil)))
	if err == nil {
		err = d.Run(ctx, func() { a.Printf("the mailbox service is running\n") })
	}
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "desk_failed", Message: errorText(err)}
	}
	return a.WriteErr
}
