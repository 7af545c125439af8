package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addCommands adds the top-level commands in the order of the help. Those without a
// group are listed there by name only.
func addCommands(a *app, root *cobra.Command) {
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, c := range commands {
			c.GroupID = title
		}
		root.AddCommand(commands...)
	}
	group("Set up", initCmd(a), networkCmd(a), joinCmd(a), upCmd(a), downCmd(a), configCmd(a), pageCmd(a), atakCmd(a))
	group("Communicate", loginCmd(a), sendCmd(a), inboxCmd(a), messageCmd(a), groupCmd(a), fileCmd(a), locationCmd(a))
	group("Monitor", statusCmd(a), peersCmd(a), pingCmd(a), logsCmd(a), doctorCmd(a))
	group("Administer", userCmd(a), nodesCmd(a), policyCmd(a), updateCmd(a), backupCmd(a))
	root.AddCommand(
		adminCmd(a), admitCmd(a), complianceCmd(a), cameraCmd(a), carryCmd(a), clockCmd(a), completionCmd(a), coreCmd(a), destroyCmd(a),
		exitCodesCmd(a), federationCmd(a), lockCmd(a), logoutCmd(a), manCmd(a), mapCmd(a), objectCmd(a), openCmd(a),
		photoCmd(a), reportCmd(a), restoreCmd(a), revokeCmd(a), roomCmd(a), drawerCmd(a), simCmd(a), topCmd(a),
		hotspotCmd(a), setupCmd(a), versionCmd(a), whoamiCmd(a),
	)
	root.AddCommand(formerCommands(a)...)
}

// defaultAction gives a name to what a top-level command does without a subcommand.
func defaultAction(parent *cobra.Command, name, short string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short, Long: parent.Long, Example: "  outrider " + parent.Name() + " " + name,
		Args: cobra.NoArgs, Annotations: parent.Annotations, RunE: parent.RunE,
	}
}

// formerCommands are the released spellings of commands that have moved to another
// parent. A command that was only renamed has an alias instead.
func formerCommands(a *app) []*cobra.Command {
	link := &cobra.Command{Use: "link", Hidden: true, Long: `See "outrider node block" and "outrider node unblock".`}
	link.AddCommand(former("up", nodeUnblockCmd(a)), former("down", nodeBlockCmd(a)))
	return []*cobra.Command{
		link, former("links", linksCmd(a)), former("contacts", contactsCmd(a)),
		former("why", whyCmd(a)), former("retry", retryCmd(a)), former("recall", recallCmd(a)), former("failures", failuresCmd(a)),
	}
}

// formerConfigCommands are the released spellings of the policy commands.
func formerConfigCommands(a *app) []*cobra.Command {
	return []*cobra.Command{
		former("new", configNewCmd(a)), former("push", configPushCmd(a)), former("back", configBackCmd(a)), former("expire", configExpireCmd(a)),
		former("apply", configApplyCmd(a)), former("list", configListCmd(a)), former("guests", configGuestsCmd(a)),
	}
}

func former(name string, c *cobra.Command) *cobra.Command {
	c.Use, c.Hidden = name+strings.TrimPrefix(c.Use, c.Name()), true
	return c
}

// formerFlag accepts a released spelling for one of a command's flags.
func formerFlag(c *cobra.Command, old, current string) {
	c.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == old {
			name = current
		}
		return pflag.NormalizedName(name)
	})
}
