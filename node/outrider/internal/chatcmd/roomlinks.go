package chatcmd

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// link returns the subcommand that creates an invite link.
func (v roomCommands) link() *cobra.Command {
	var ttl, qrFile string
	c := &cobra.Command{
		Use:   "link TITLE",
		Short: "Create an invite link",
		Long: `Link prints an invite link, on a terminal also as a QR code. Opening it sends a
join request, which a moderator must approve (in a group, any member). Requests
reach the others only while you are logged in on this node.`,
		Example:     v.example("link Convoy", "link Convoy --ttl 2h --qr-file convoy.png"),
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(roomExits...),
		RunE: func(cmd *cobra.Command, args []string) error {
			life, err := cli.ParseSpan(ttl, time.Minute, chat.MaxLinkLife)
			if err != nil {
				return cli.UsageError("--ttl %q: %v", cli.Shorten(ttl), err)
			}
			if qrFile != "" && cli.QrWriter(qrFile) == nil {
				return cli.UsageError("--qr-file %q: the name ends in .png or .svg", cli.Shorten(qrFile))
			}
			var l wire.RoomLink
			err = v.a.Do(cmd.Context(), http.MethodPost, roomPath(args[0], "/link"), wire.NewRoomLink{TTLS: uint32(life / time.Second)}, &l, func() {
				v.showLink("with this link others ask to join: outrider "+v.kind+" join LINK", l.Link)
				v.a.Printf("id    %s\nends  %s\n", cli.Clean(l.ID), cli.When(l.Ends.Time))
			})
			if err != nil || qrFile == "" {
				return err
			}
			return cli.WriteQR(qrFile, l.Link)
		},
	}
	c.Flags().StringVar(&ttl, "ttl", "7d", "how long the link is valid, 1m to 30d")
	c.Flags().StringVar(&qrFile, "qr-file", "", "write the QR code to this file, .png or .svg")
	return c
}

// showLink prints a caption, followed by a link and its QR code.
func (v roomCommands) showLink(caption, link string) {
	v.a.Printf("%s\n\n%s\n\n", caption, cli.Clean(link))
	v.a.ShowQR(link)
}

// revoke returns the subcommand that invalidates invite links.
func (v roomCommands) revoke() *cobra.Command {
	return v.changeCommand(&cobra.Command{
		Use:     "revoke TITLE [ID]",
		Short:   "Revoke your invite links",
		Long:    "Revoke invalidates one invite link, or all that you created on this node.\nPending join requests stay.",
		Example: v.example("revoke Convoy 3fa94c01", "revoke Convoy"),
		Args:    cobra.RangeArgs(1, 2),
	}, func(args []string) (any, error) { return wire.RevokedRoomLink{ID: cmp.Or(args...)}, nil })
}

// refuse returns the subcommand that rejects join requests.
func (v roomCommands) refuse() *cobra.Command {
	return v.changeCommand(&cobra.Command{
		Use:     "refuse TITLE USER...",
		Short:   "Refuse join requests",
		Long:    "Refuse rejects join requests. To ask again, those users need a new invite link.",
		Example: v.example("refuse Convoy delta"),
		Args:    cobra.MinimumNArgs(2),
	}, membersBody)
}

// linkCommand completes c as a command whose only argument is a link, which identifies the
// room. It posts the link to the route named after the command.
func (v roomCommands) linkCommand(c *cobra.Command) *cobra.Command {
	c.Args, c.Annotations = cobra.ExactArgs(1), cli.Exits(roomExits...)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		link, err := v.linkText(args[0])
		if err != nil {
			return err
		}
		var r wire.Room
		return v.a.Do(cmd.Context(), http.MethodPost, "/v1/rooms/"+cmd.Name(), wire.GivenRoomLink{Link: link}, &r, func() { showRoom(v.a, r) })
	}
	return c
}

// linkText returns arg if it is a link. Otherwise it reads the link from standard input ("-"),
// a file, or a picture of a QR code.
func (v roomCommands) linkText(arg string) (string, error) {
	var raw []byte
	var err error
	switch {
	case strings.Contains(strings.ToLower(arg), "outrider:"):
		return arg, nil
	case arg == "-":
		raw, err = io.ReadAll(io.LimitReader(v.a.Lines(), deeplink.MaxRoomLink+1))
	default:
		raw, _, err = cli.ReadLinkFile(arg, deeplink.MaxRoomLink)
	}
	if err == nil && len(raw) > deeplink.MaxRoomLink {
		err = cli.UsageError("%v", deeplink.ErrNoRoomLink)
	}
	return typed.Loose(raw), err
}

func (v roomCommands) join() *cobra.Command {
	return v.linkCommand(&cobra.Command{
		Use:   "join LINK|FILE|-",
		Short: "Ask to join with an invite link",
		Long: `Join sends a join request. It takes the link, a file that holds it, or a picture (PNG or
JPEG) of its QR code. The answer shows in "outrider ` + v.kind + ` list".`,
		Example: v.example("join 'outrider://r/#...'", "join photo.jpg"),
	})
}

// petition returns the subcommand that creates a petition: a link that asks a network admin to
// replace a lost owner.
func (v roomCommands) petition() *cobra.Command {
	return &cobra.Command{
		Use:   "petition TITLE USER",
		Short: "Ask an admin to name a new owner",
		Long: `Petition is for a ` + v.kind + ` whose owner is lost or revoked. It prints a link that asks
an admin of the network to make the member USER the owner. The admin answers with
"outrider ` + v.kind + ` sign", and you apply that with "outrider ` + v.kind + ` accept".`,
		Example:     v.example("petition Convoy bravo"),
		Args:        cobra.ExactArgs(2),
		Annotations: cli.Exits(roomExits...),
		RunE: func(cmd *cobra.Command, args []string) error {
			var out wire.GivenRoomLink
			return v.a.Do(cmd.Context(), http.MethodPost, roomPath(args[0], "/petition"), wire.RoomPeople{Members: args[1:]}, &out, func() {
				v.showLink("give this to an admin of the network: outrider "+v.kind+" sign LINK", out.Link)
			})
		},
	}
}

// sign returns the subcommand with which an admin grants a petition.
func (v roomCommands) sign() *cobra.Command {
	var adminFile string
	var dry bool
	c := &cobra.Command{
		Use:   "sign LINK|FILE|-",
		Short: "Answer a petition, as an admin",
		Long: `Sign makes the user named in a petition the only owner. Run it on an admin's
node. It shows the user and conversation before asking for the password. Any
past member can write a petition, so confirm that the owner is really lost.`,
		Example:     v.example("sign petition.txt --dry-run", "sign petition.txt"),
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy),
		RunE: func(cmd *cobra.Command, args []string) error {
			link, err := v.linkText(args[0])
			if err != nil {
				return err
			}
			c, err := v.a.Client()
			if err != nil {
				return err
			}
			var p wire.Petition
			raw, err := c.Call(cmd.Context(), http.MethodPost, "/v1/petitions/read", wire.GivenPetition{Link: link}, &p)
			if err != nil {
				return err
			}
			if !v.a.JSON {
				v.a.Printf("new owner    %s (%s)\nof           %s\nfirst title  %s\n", cli.Clean(p.Owner.Name), cli.Clean(p.Owner.UserID), cli.Clean(p.In), cli.Clean(p.Title))
			}
			if dry {
				return v.a.Answer(raw, func() {})
			}
			admin, err := v.a.Password(cmd.Context(), adminFile, "Admin password")
			if err != nil {
				return err
			}
			return v.a.Do(cmd.Context(), http.MethodPost, "/v1/petitions/sign", wire.GivenPetition{Link: link, AdminPassword: string(admin)}, &p, func() {
				v.showLink("\nreturn this to the petitioner: outrider "+v.kind+" accept LINK", p.Link)
			})
		},
	}
	cli.PasswordFlag(c, &adminFile, "admin-password-file", "the admin password")
	c.Flags().BoolVar(&dry, "dry-run", false, "show what is asked for, and sign nothing")
	return c
}

// accept returns the subcommand that applies a granted petition.
func (v roomCommands) accept() *cobra.Command {
	return v.linkCommand(&cobra.Command{
		Use:     "accept LINK|FILE|-",
		Short:   "Apply an admin's answer to a petition",
		Long:    "Accept tells all members whom the admin has made the owner. A former owner stays as a\nmoderator, in a group as a member, and can be removed.",
		Example: v.example("accept answer.txt"),
	})
}
