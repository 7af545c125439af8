package policycmd

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
)

// linkInputFlags holds the flags that "policy show" and "policy apply" share.
type linkInputFlags struct{ passwordFile string }

func policyApplyCmd(a *cli.App) *cobra.Command {
	var f linkInputFlags
	c := &cobra.Command{
		Use:   "apply LINK|FILE|-",
		Short: "Apply an exported policy on this node",
		Long: `Apply verifies an exported policy and applies it on this node, offline. It takes
a link, a file, a picture (PNG or JPEG) of the QR code, or - for standard input.
If there is a password, it is read from the same text or prompted for.

A policy is rejected, with the reason, if it is corrupt, altered, from another
network, expired, not signed by an admin, or older than this node's. A policy
from the mesh overrides one from a file, and a file overrides a link. Among
those of one kind, the highest version applies.`,
		Example:     "  outrider policy apply convoy.orc\n  outrider policy apply photo.jpg\n  outrider policy apply 'outrider://c/#...'\n  outrider policy apply - --password-file link.pw < link.txt",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return submitPolicyLink(cmd.Context(), a, args[0], f, "/v1/configs/apply", func(v wire.OpenedConfig) { showApplied(a, v) })
		},
	}
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "the policy link's password")
	return c
}

// submitPolicyLink reads an exported policy from arg, posts it to the API route at path, and
// passes the result to printResult. It works whether or not the node is running. If the link
// holds an admin's signed change other than a policy, openConfigLink handles it instead.
func submitPolicyLink(ctx context.Context, a *cli.App, arg string, f linkInputFlags, path string, printResult func(wire.OpenedConfig)) error {
	given, file, err := readConfig(a, arg, f.passwordFile == "")
	if err != nil {
		return err
	}
	frame := given.Frame
	if !deeplink.IsUpdate(frame) {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "is_join", Message: deeplink.ErrIsJoin.Error(), Next: "outrider join"}
	}
	if deeplink.IsChange(frame) {
		return openConfigLink(ctx, a, frame, strings.TrimPrefix(path, "/v1/configs/"))
	}
	c, done, err := provision.PolicyClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	q := map[string]any{"link": deeplink.Link(frame), "file": file}
	if deeplink.NeedsPassword(frame) {
		p, err := a.LinkPassword(ctx, given, f.passwordFile, "Password of the policy")
		if err != nil {
			return err
		}
		q["password"] = string(p)
	}
	var v wire.OpenedConfig
	raw, err := c.Call(ctx, http.MethodPost, path, q, &v)
	if err != nil {
		return err
	}
	return a.Answer(raw, func() { printResult(v) })
}

// readConfig reads an exported policy from arg: a link, "-" for standard input, or the name of
// a file or picture. isFile reports whether the policy came as a file, which overrides a policy
// from a link. The caller sets seekPassword if no password file was given.
func readConfig(a *cli.App, arg string, seekPassword bool) (found deeplink.Found, isFile bool, err error) {
	switch {
	case arg == "-":
		found, err = a.LinkFromInput(policyFileMax, seekPassword)
	case !strings.Contains(arg, "#"):
		var pictured bool
		found, pictured, err = cli.LinkFromFile(arg, policyFileMax)
		isFile = !pictured // a QR code holds a link
	default:
		found, err = deeplink.Find(arg)
	}
	err = cli.BadLink(arg != "-" && !strings.Contains(arg, "#"), err)
	if f, ok := errors.AsType[*cli.Failure](err); ok && f.Message == api.Sentence(deeplink.ErrDamaged) {
		f.Message = "this policy is damaged or incomplete"
	}
	return found, isFile, err
}

// showOpened prints a verified policy, and what applying it would change.
func showOpened(a *cli.App, v wire.OpenedConfig) {
	a.Printf("group %s, version %d, of network %s\n", cli.Clean(v.Group), v.Sequence, cli.Clean(v.NetworkName))
	a.Printf("signed by an admin of this network (%s)\n", cli.Clean(v.Issuer))
	a.Printf("issued     %s\n", cli.When(v.Issued.Time))
	if !v.Expires.IsZero() {
		a.Printf("expires    %s\n", cli.When(v.Expires.Time))
	}
	showOptions(a, v.Config)
	a.Printf("\nApplied here:\n")
	showChanges(a, v)
}

func showChanges(a *cli.App, v wire.OpenedConfig) {
	for _, line := range v.Changes {
		a.Printf("  %s\n", cli.Clean(line))
	}
	switch {
	case !v.Changed:
		a.Printf("  nothing changes: this node knows it already\n")
	case !v.InForce:
		a.Printf("  it is stored, but another version overrides it\n")
	case len(v.Changes) == 0:
		a.Printf("  nothing changes for the users of this node\n")
	}
	if v.Conflict {
		a.Printf("ALARM: two versions of this group carry the number %d and differ. The stricter value\nof each field applies. Ask the admin to issue a new version.\n", v.Sequence)
	}
	if v.Unverified {
		a.Printf("note: this node's clock is not trusted; the dates are checked again once it is\n")
	}
}

func showApplied(a *cli.App, v wire.OpenedConfig) {
	a.Printf("version %d of group %s is on this node\n", v.Sequence, cli.Clean(v.Group))
	showChanges(a, v)
}

func policyShowCmd(a *cli.App) *cobra.Command {
	var passwordFile string
	c := &cobra.Command{
		Use:         "show LINK|FILE|-",
		Short:       "Preview an exported policy",
		Long:        "Show verifies an exported policy and prints what it would change on this node.",
		Example:     "  outrider policy show convoy.orc",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return Preview(cmd.Context(), a, args[0], passwordFile)
		},
	}
	cli.PasswordFlag(c, &passwordFile, "password-file", "the policy link's password")
	return c
}

// Preview prints what an exported policy would change.
func Preview(ctx context.Context, a *cli.App, source, passwordFile string) error {
	return submitPolicyLink(ctx, a, source, linkInputFlags{passwordFile: passwordFile}, "/v1/configs/read", func(v wire.OpenedConfig) { showOpened(a, v) })
}
