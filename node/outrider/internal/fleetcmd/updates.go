package fleetcmd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func updateUndoCmd(a *cli.App) *cobra.Command {
	var times trialTimes
	c := adminOrderCmd(a, "/v1/updates/undo", "rollback sent; nodes restart as it reaches them", "outrider update", &cobra.Command{
		Use: "undo VERSION [NODE...]", Short: "Roll nodes back from a version", SuggestFor: []string{"back", "rollback"},
		Long: `Undo stops the rollout. All nodes that run VERSION, or the named ones, return at
once to the binary that they ran before. They keep their messages and settings.
A node stays on VERSION if the previous one fails its trial period.`,
		Example: "  outrider update undo 0.3.0\n  outrider update undo 0.3.0 \"vehicle 3\"", Args: cobra.MinimumNArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Version, in.Nodes = args[0], args[1:]
		return times.applyTo(in)
	})
	times.flags(c)
	return c
}

func updateApproveCmd(a *cli.App) *cobra.Command {
	return adminOrderCmd(a, "/v1/updates/approve", "approved", "outrider update", &cobra.Command{
		Use: "approve VERSION FILE...", Short: "Add a second signature to the update package",
		Long: `Approve signs a package that another admin added. Give your own copies of the
release's binaries: nothing is signed if the package holds any other. This needs
a full admin.`,
		Example: "  outrider update approve 0.3.0 outrider-0.3.0-linux-*", Args: cobra.MinimumNArgs(2),
	}, func(ctx context.Context, in *wire.NodesCall, args []string) error {
		in.Version = args[0]
		for _, file := range args[1:] {
			f, _, err := cli.OpenPlainFile(file)
			if err != nil {
				return err
			}
			sum := sha256.New()
			_, err = io.Copy(sum, f)
			if err := errors.Join(err, f.Close()); err != nil {
				return err
			}
			in.Programs = append(in.Programs, hex.EncodeToString(sum.Sum(nil)))
		}
		return attachSignature(ctx, a, in, args[1])
	})
}

func updateSignaturesCmd(a *cli.App) *cobra.Command {
	return adminOrderCmd(a, "/v1/updates/signatures", "signed; raising the number takes one admin, lowering it takes two", "outrider update", &cobra.Command{
		Use: "signatures NUMBER", Short: "Require one or two admins to sign updates",
		Long: `With 2, nodes install a package only after a second full admin has run
"outrider update approve". Appoint that admin first: going back to 1 takes effect
only when two full admins have asked for it.`,
		Example: "  outrider update signatures 2", Args: cobra.ExactArgs(1),
	}, func(_ context.Context, in *wire.NodesCall, args []string) error {
		in.Signatures, _ = strconv.Atoi(args[0])
		if in.Signatures != 1 && in.Signatures != 2 {
			return cli.UsageError("NUMBER is 1 or 2")
		}
		return nil
	})
}

// verifyChecksum compares a binary's hash with the release's list in the same directory.
func verifyChecksum(file, hash string) (listed bool, err error) {
	list, err := os.ReadFile(filepath.Join(filepath.Dir(file), "SHA256SUMS"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err == nil && !strings.Contains(strings.ToLower(string(list)), hash):
		err = &cli.Failure{Exit: cli.ExitUsage, Code: "bad_checksum", Message: file + " does not match the SHA256SUMS beside it", Hint: "nothing was signed; copy both from the release again"}
	}
	return err == nil, err
}
