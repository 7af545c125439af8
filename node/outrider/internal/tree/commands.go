package tree

import (
	"slices"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/admincmd"
	"outrider/node/outrider/internal/archivecmd"
	"outrider/node/outrider/internal/backupcmd"
	"outrider/node/outrider/internal/cameracmd"
	"outrider/node/outrider/internal/carrycmd"
	"outrider/node/outrider/internal/chatcmd"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/corecmd"
	"outrider/node/outrider/internal/fleetcmd"
	"outrider/node/outrider/internal/imagecmd"
	"outrider/node/outrider/internal/mapcmd"
	"outrider/node/outrider/internal/nodecmd"
	"outrider/node/outrider/internal/policycmd"
	"outrider/node/outrider/internal/radiocmd"
	"outrider/node/outrider/internal/simcmd"
	"outrider/node/outrider/internal/storagecmd"
	"outrider/node/outrider/internal/takcmd"
	"outrider/node/outrider/internal/usercmd"
)

// addCommands adds the top-level commands in the order of the help. Those without a
// group are listed there by name only.
func addCommands(a *cli.App, root *cobra.Command) {
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, c := range commands {
			c.GroupID = title
		}
		root.AddCommand(commands...)
	}
	group("Set up", nodecmd.InitCmd(a), admincmd.NetworkCmd(a), usercmd.JoinCmd(a), nodecmd.UpCmd(a), nodecmd.DownCmd(a), nodecmd.ConfigCmd(a), nodecmd.PageCmd(a), takcmd.ATAKCmd(a))
	group("Communicate", usercmd.LoginCmd(a), chatcmd.SendCmd(a), chatcmd.InboxCmd(a), chatcmd.MessageCmd(a), chatcmd.GroupCmd(a), chatcmd.FileCmd(a), chatcmd.LocationCmd(a))
	group("Monitor", nodecmd.StatusCmd(a), usercmd.RosterCmd(a), fleetcmd.PingCmd(a), nodecmd.LogsCmd(a), nodecmd.DoctorCmd(a))
	group("Administer", usercmd.UserCmd(a), fleetcmd.NodesCmd(a), policycmd.PolicyCmd(a), fleetcmd.UpdateCmd(a), backupcmd.BackupCmd(a))
	setup := nodecmd.SetupCmd(a)
	setup.AddCommand(imagecmd.ImageCmd(a))
	root.AddCommand(
		admincmd.AdminCmd(a), admincmd.AdmitCmd(a), archivecmd.ArchiveCmd(a), cameracmd.CameraCmd(a), carrycmd.CarryCmd(a), nodecmd.ClockCmd(a), completionCmd(a), corecmd.CoreCmd(a), nodecmd.DestroyCmd(a),
		exitCodesCmd(a), nodecmd.WiFiCmd(a), admincmd.FederationCmd(a), chatcmd.FormCmd(a), usercmd.LockCmd(a), usercmd.LogoutCmd(a), manCmd(a), mapcmd.MapCmd(a), mapcmd.ObjectCmd(a), chatcmd.ObligationCmd(a), openCmd(a),
		nodecmd.PeersCmd(a), chatcmd.PhotoCmd(a), radiocmd.RadioCmd(a), nodecmd.ReportCmd(a), backupcmd.RestoreCmd(a), admincmd.RevokeCmd(a), chatcmd.RoomCmd(a), chatcmd.SavedCmd(a), radiocmd.SilentCmd(a), simcmd.SimCmd(a), nodecmd.TopCmd(a),
		nodecmd.HotspotCmd(a), setup, versionCmd(a), usercmd.WhoamiCmd(a),
	)
	root.AddCommand(storagecmd.StorageCmd(a))
	root.AddCommand(formerCommands(a)...)
	for _, c := range root.Commands() {
		if slices.Contains([]string{"up", "down", "destroy", "storage", "config", "silent", "setup", "web"}, c.Name()) {
			a.AlsoLocked(c)
		}
	}
}

// formerCommands are the released spellings of commands that have moved to another
// parent. A command that was only renamed has an alias instead.
func formerCommands(a *cli.App) []*cobra.Command {
	link := &cobra.Command{Use: "link", Hidden: true, Long: `See "outrider node block" and "outrider node unblock".`}
	link.AddCommand(cli.Former("up", fleetcmd.NodeUnblockCmd(a)), cli.Former("down", fleetcmd.NodeBlockCmd(a)))
	return []*cobra.Command{
		link, cli.Former("links", fleetcmd.LinksCmd(a)), cli.Former("contacts", fleetcmd.ContactsCmd(a)),
		cli.Former("why", chatcmd.WhyCmd(a)), cli.Former("retry", chatcmd.RetryCmd(a)), cli.Former("recall", chatcmd.RecallCmd(a)), cli.Former("failures", chatcmd.FailuresCmd(a)),
	}
}
