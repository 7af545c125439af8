package main

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/offline/deeplink"
)

// givenFlags are the flags of policy show and policy apply.
type givenFlags struct{ passwordFile string }

func configApplyCmd(a *app) *cobra.Command {
	var f givenFlags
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
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return configGiven(cmd.Context(), a, args[0], f, "/v1/configs/apply", func(v wire.OpenedConfig) { showApplied(a, v) })
		},
	}
	passwordFlag(c, &f.passwordFile, "password-file", "the policy link's password")
	return c
}

// configGiven hands a link to the node, running or not.
func configGiven(ctx context.Context, a *app, arg string, f givenFlags, path string, show func(wire.OpenedConfig)) error {
	given, file, err := readConfig(a, arg, f.passwordFile == "")
	if err != nil {
		return err
	}
	frame := given.Frame
	if !deeplink.IsUpdate(frame) {
		return &failure{exit: exitUsage, code: "is_join", message: deeplink.ErrIsJoin.Error(), next: "outrider join"}
	}
	if deeplink.IsChange(frame) {
		return openConfigLink(ctx, a, frame, strings.TrimPrefix(path, "/v1/configs/"))
	}
	c, done, err := configClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	q := map[string]any{"link": deeplink.Link(frame), "file": file}
	if deeplink.NeedsPassword(frame) {
		p, err := a.linkPassword(ctx, given, f.passwordFile, "Password of the policy")
		if err != nil {
			return err
		}
		q["password"] = string(p)
	}
	var v wire.OpenedConfig
	raw, err := c.call(ctx, http.MethodPost, path, q, &v)
	if err != nil {
		return err
	}
	return a.answer(raw, func() { show(v) })
}

// readConfig takes a config from an argument: a link, - for standard input, or
// the name of a file or picture.
func readConfig(a *app, arg string, alone bool) (found deeplink.Found, file bool, err error) {
	switch {
	case arg == "-":
		found, err = a.linkFromInput(configFileMax, alone)
	case !strings.Contains(arg, "#"):
		var pictured bool
		found, pictured, err = linkFromFile(arg, configFileMax)
		file = !pictured // a QR code holds a link
	default:
		found, err = deeplink.Find(arg)
	}
	err = badLink(arg != "-" && !strings.Contains(arg, "#"), err)
	if f, ok := errors.AsType[*failure](err); ok && f.message == api.Sentence(deeplink.ErrDamaged) {
		f.message = "this policy is damaged or incomplete"
	}
	return found, file, err
}

func showOpened(a *app, v wire.OpenedConfig) {
	a.printf("group %s, version %d, of network %s\n", clean(v.Group), v.Sequence, clean(v.NetworkName))
	a.printf("signed by an admin of this network (%s)\n", clean(v.Issuer))
	a.printf("issued     %s\n", when(v.Issued.Time))
	if !v.Expires.IsZero() {
		a.printf("expires    %s\n", when(v.Expires.Time))
	}
	showSwitches(a, v.Config)
	a.printf("\nApplied here:\n")
	showChanges(a, v)
}

func showChanges(a *app, v wire.OpenedConfig) {
	for _, line := range v.Changes {
		a.printf("  %s\n", clean(line))
	}
	switch {
	case !v.Changed:
		a.printf("  nothing changes: this node knows it already\n")
	case !v.InForce:
		a.printf("  it is stored, but another version overrides it\n")
	case len(v.Changes) == 0:
		a.printf("  nothing changes for the users of this node\n")
	}
	if v.Conflict {
		a.printf("ALARM: two versions of this group carry the number %d and differ. The stricter value\nof each field applies. Ask the admin to issue a new version.\n", v.Sequence)
	}
	if v.Unverified {
		a.printf("note: this node's clock is not trusted; the dates are checked again once it is\n")
	}
}

func showApplied(a *app, v wire.OpenedConfig) {
	a.printf("version %d of group %s is on this node\n", v.Sequence, clean(v.Group))
	showChanges(a, v)
}

func policyShowCmd(a *app) *cobra.Command {
	var passwordFile string
	c := &cobra.Command{
		Use:         "show LINK|FILE|-",
		Short:       "Preview an exported policy",
		Long:        "Show verifies an exported policy and prints what it would change on this node.",
		Example:     "  outrider policy show convoy.orc",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return preview(cmd.Context(), a, args[0], passwordFile)
		},
	}
	passwordFlag(c, &passwordFile, "password-file", "the policy link's password")
	return c
}

// preview prints what an exported policy would change.
func preview(ctx context.Context, a *app, source, passwordFile string) error {
	return configGiven(ctx, a, source, givenFlags{passwordFile: passwordFile}, "/v1/configs/read", func(v wire.OpenedConfig) { showOpened(a, v) })
}
