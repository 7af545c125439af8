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
	group("Set up", a.initCmd(), a.networkCmd(), a.joinCmd(), a.upCmd(), downCmd(a), a.configCmd(), a.pageCmd(), a.atakCmd())
	group("Communicate", a.loginCmd(), a.sendCmd(), a.inboxCmd(), a.messageCmd(), a.groupCmd(), a.fileCmd(), a.locationCmd())
	group("Monitor", a.statusCmd(), a.peersCmd(), pingCmd(a), logsCmd(a), a.doctorCmd())
	group("Administer", a.userCmd(), nodesCmd(a), policyCmd(a), updateCmd(a), a.backupCmd())
	root.AddCommand(
		adminCmd(a), a.admitCmd(), a.complianceCmd(), cameraCmd(a), a.carryCmd(), clockCmd(a), a.completionCmd(), a.coreCmd(), a.destroyCmd(),
		a.exitCodesCmd(), federationCmd(a), a.lockCmd(), a.logoutCmd(), a.manCmd(), a.mapCmd(), a.objectCmd(), a.openCmd(),
		a.photoCmd(), a.reportCmd(), a.restoreCmd(), a.revokeCmd(), a.roomCmd(), a.drawerCmd(), a.simCmd(), a.topCmd(),
		hotspotCmd(a), setupCmd(a), a.versionCmd(), whoamiCmd(a),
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
		link, former("links", a.linksCmd()), former("contacts", a.contactsCmd()),
		former("why", a.whyCmd()), former("retry", a.retryCmd()), former("recall", a.recallCmd()), former("failures", a.failuresCmd()),
	}
}

// formerConfigCommands are the released spellings of the policy commands.
func formerConfigCommands(a *app) []*cobra.Command {
	return []*cobra.Command{
		former("new", a.configNewCmd()), former("push", a.configPushCmd()), former("back", configBackCmd(a)), former("expire", a.configExpireCmd()),
		former("apply", a.configApplyCmd()), former("list", a.configListCmd()), former("guests", configGuestsCmd(a)),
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
