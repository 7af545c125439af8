// Package storagecmd has the commands that lock, unlock and recover a node's storage.
package storagecmd

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/base/storagekey"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

// StorageCmd returns "outrider storage".
func StorageCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "storage",
		Short: "Encrypt the data directory, and unlock it",
		Long: `A storage lock encrypts the data directory with one key, which a passphrase, a
USB key or a TPM holds. The node is then locked after each start of the machine,
until it gets that key. See "outrider help capture".`,
		Example: "  outrider storage lock\n  outrider storage status",
	}
	c.AddCommand(statusCmd(a), lockCmd(a), unlockCmd(a), closeCmd(a), recoverCmd(a))
	return c
}

// status is the JSON output of the commands for the local node.
type status struct {
	Method string `json:"method"`
	Locked bool   `json:"locked"`
	// PartlyOpen says that the node needs unlocking, but that some of its files are still readable.
	PartlyOpen bool   `json:"partly_open,omitempty"`
	Duress     *bool  `json:"duress,omitempty"`  // whether the lock that was just set has a duress passphrase
	Request    string `json:"request,omitempty"` // for an admin, while locked
	Words      string `json:"words,omitempty"`   // a new recovery phrase
	// Encrypted is also set without a lock, if the key lies beside the data.
	Encrypted bool `json:"encrypted,omitempty"`
}

// nodeDir returns the data directory, which must hold a node.
func nodeDir(a *cli.App) (string, error) {
	dir, err := a.Dir()
	if err != nil {
		return "", err
	}
	return dir, provision.Explain(home.Find(dir))
}

func showStatus(a *cli.App, dir string) error {
	s := status{Method: storagekey.Method(dir), Encrypted: storagekey.Encrypted(dir), PartlyOpen: storagekey.PartlyOpen(dir)}
	if storagekey.Locked(dir) {
		s.Locked = !s.PartlyOpen
		s.Request = storagekey.Request(dir)
	}
	switch {
	case a.JSON:
		return a.Emit(s)
	case s.Method == storagekey.None:
		a.Printf("no storage lock: whoever takes the disk can run this node\n")
		if s.Encrypted {
			a.Printf("the data is encrypted with a key that lies beside it, and erasing destroys that key\n")
		}
		a.Next("outrider storage lock")
	case s.PartlyOpen:
		a.Printf("storage lock: %s; not locked yet, because files were in use when it was closed, and are still readable\n", s.Method)
		a.Next("outrider storage close")
	case !s.Locked:
		a.Printf("storage lock: %s; unlocked until the machine restarts\n", s.Method)
	default:
		a.Printf("storage lock: %s; locked\n", s.Method)
		if s.Request != "" {
			a.Printf("recovery request for an admin: %s\n", s.Request)
		}
		a.Next("outrider storage unlock")
	}
	return a.WriteErr
}

func statusCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "status",
		Short:       "Show whether the storage has a lock, and is locked",
		Example:     "  outrider storage status",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing),
		RunE: func(*cobra.Command, []string) error {
			dir, err := nodeDir(a)
			if err != nil {
				return err
			}
			return showStatus(a, dir)
		},
	}
}

func closeCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "close",
		Short: "Lock a stopped node without switching the machine off",
		Long: `Close takes the storage key out of the kernel. Stopping the node does not do
that, so that a restart or an update needs nobody.`,
		Example:     "  outrider storage close",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(*cobra.Command, []string) error {
			dir, err := nodeDir(a)
			switch {
			case err != nil:
			case storagekey.Method(dir) == storagekey.None:
				err = &cli.Failure{Exit: cli.ExitConflict, Code: "wrong_state", Message: "this node has no storage lock", Next: "outrider storage lock"}
			case home.Locked(dir) && !storagekey.Locked(dir):
				err = errRunning()
			default:
				err = storagekey.Close(dir)
			}
			if err != nil {
				return provision.Explain(err)
			}
			return showStatus(a, dir)
		},
	}
}

func errRunning() error {
	return &cli.Failure{Exit: cli.ExitConflict, Code: "running", Message: "the node must be stopped for this", Next: "outrider down"}
}

func recoverCmd(a *cli.App) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "recover REQUEST",
		Short: "As an admin, get the words that unlock another node",
		Long: `Recover answers the request that a locked node shows on its start page and in
"outrider storage status". It needs an admin with all roles. Whoever holds the
node can ask, so make sure who that is before you pass the words on.`,
		Example:     "  outrider storage recover REQUEST",
		Args:        cobra.MinimumNArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			return answerRequest(cmd.Context(), a, strings.Join(args, ""), file)
		},
	}
	cli.PasswordFlag(c, &file, "admin-password-file", "the admin password")
	return c
}

func answerRequest(ctx context.Context, a *cli.App, request, passwordFile string) error {
	var asked wire.AdminCall
	if err := a.AdminPassword(ctx, &asked, passwordFile); err != nil {
		return err
	}
	var out wire.StorageRecovered
	return a.Do(ctx, http.MethodPost, "/v1/admin/storage/recover", wire.StorageRecovery{Request: request, AdminPassword: asked.AdminPassword}, &out, func() {
		a.Printf("these words unlock the node %s (%.8s) once:\n%s\n", cli.Clean(out.Name), cli.Clean(out.Node), cli.Clean(out.Words))
	})
}
