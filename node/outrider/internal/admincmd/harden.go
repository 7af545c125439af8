package admincmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/policy"
)

// hardenedRules are shown in the help and before the question.
var hardenedRules = []string{
	"tokens expire after 90 days, or after 30 days without use",
	"TAK certificates expire after 30 days without use",
	"a new password ends all credentials, linked devices and the recovery copy",
	"no token replaces or erases keys, names the archive, or adds room members",
	"trackers lose their keys: reconnect those of release 3, or SOS needs a login",
	"unknown clients cannot trigger --erase-after; they cause a lockout instead",
}

func hardenedRulesText() string { return "  " + strings.Join(hardenedRules, "\n  ") + "\n" }

type hardenFlags struct {
	dryRun, yes bool
	adminFile   string
}

// hardenResult is the output with --json.
type hardenResult struct {
	Hardened bool     `json:"hardened"`
	Changed  bool     `json:"changed"`
	DryRun   bool     `json:"dry_run"`
	Rules    []string `json:"rules"`
}

func networkHardenCmd(a *cli.App) *cobra.Command {
	var f hardenFlags
	c := &cobra.Command{
		Use:   "harden",
		Short: "Turn on the stricter rules for credentials",
		Long: `Harden sends a policy that limits what a stolen password or token is worth. It
is recommended, but can break scripts, and needs an admin with all roles:

` + hardenedRulesText() + `
Nodes of releases 1 to 3 do not apply these rules. To turn them off:
outrider policy set default --hardened off`,
		Example:     "  outrider network harden --dry-run\n  outrider network harden --yes",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return harden(cmd.Context(), a, f) },
	}
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the rules, and change nothing")
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	cli.PasswordFlag(c, &f.adminFile, "admin-password-file", "the admin password")
	return c
}

func harden(ctx context.Context, a *cli.App, f hardenFlags) error {
	c, done, err := provision.PolicyClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	var current wire.IssuedConfig // a dry run without changes returns the options in force
	if _, err := c.Call(ctx, http.MethodPost, "/v1/configs", wire.NewConfig{Group: policy.Default, Push: true, DryRun: true}, &current); err != nil {
		return err
	}
	out := hardenResult{Hardened: current.Settings["hardened"] == policy.On, DryRun: f.dryRun, Rules: hardenedRules}
	heading := "the network is hardened already"
	switch {
	case out.Hardened:
	case f.dryRun:
		heading = "nothing was changed; these rules would apply"
	default:
		if err := signHardened(ctx, a, c, f); err != nil {
			return err
		}
		out.Hardened, out.Changed = true, true
		heading = "the policy is signed; these rules apply on each node that receives it"
	}
	if a.JSON {
		return a.Emit(out)
	}
	a.Printf("%s:\n%s", heading, hardenedRulesText())
	return a.WriteErr
}

func signHardened(ctx context.Context, a *cli.App, c *cli.Client, f hardenFlags) error {
	if !f.yes && !confirmHarden(ctx, a) {
		return &cli.Failure{Exit: cli.ExitRefused, Code: "not_confirmed", Message: "nothing was changed", Next: "outrider network harden --yes"}
	}
	password, err := a.Password(ctx, f.adminFile, "Admin password")
	if err != nil {
		return err
	}
	q := wire.NewConfig{Group: policy.Default, Settings: map[string]string{"hardened": policy.On}, Push: true, AdminPassword: string(password)}
	_, err = c.Call(ctx, http.MethodPost, "/v1/configs", q, new(wire.IssuedConfig))
	return err
}

func confirmHarden(ctx context.Context, a *cli.App) bool {
	if a.JSON {
		return false
	}
	fmt.Fprint(a.Err, hardenedRulesText())
	answer, err := a.AskLine(ctx, "Turn these rules on for the whole network? Type yes")
	return err == nil && strings.EqualFold(strings.TrimSpace(string(answer)), "yes")
}
