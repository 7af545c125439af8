// Package policycmd implements "outrider policy" ([PolicyCmd]). A policy is a set of rules that
// an admin signs for a security group; the API calls it a config.
package policycmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/deeplink"
)

// policyFileMax is the most bytes read from a file or standard input. It fits the largest
// policy as text.
const policyFileMax = 128 << 10

// policyFlags holds the flags of the commands that issue a policy.
type policyFlags struct {
	members, add, remove     []string
	inTheClear               []string // --in-the-clear
	rooms, networkRooms      []string
	compliance, ttl, maxAge  string
	adminFile, passwordFile  string
	out, qrFile              string
	open, again, noQR        bool // open is --no-password
	dryRun, isNew, allGroups bool
}

// PolicyCmd returns "outrider policy" with all its subcommands.
func PolicyCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "policy",
		Short: "Set the rules for security groups",
		Long: `A policy is a set of rules that an admin signs for a security group. It reaches
other nodes over the mesh (set) or as a link, QR code or file (export).
The node need not be running.`,
		Example: "  outrider policy set convoy --member bravo --files off\n  outrider policy list\n  outrider policy undo convoy",
	}
	c.AddCommand(policyListCmd(a), policyPushCmd(a), policyBackCmd(a), policyExpireCmd(a), policyNewCmd(a), policyShowCmd(a), policyApplyCmd(a), policyGuestsCmd(a))
	return c
}

// policyNewCmd returns "policy export".
func policyNewCmd(a *cli.App) *cobra.Command {
	var f policyFlags
	c := &cobra.Command{
		Use:   "export GROUP",
		Short: "Issue a policy as a link, QR code or file",
		Long: `Export creates the next version of a security group's policy and signs it with
the admin key, offline. It prints a policy link (on a terminal also as a QR
code) and its password; --out writes it to a file. It takes effect on each node
where someone runs "outrider policy apply".

The group "default" is everyone who is in no other. Options that you omit keep
their previous values; a new group starts with those of "default".

  --files off      files and voice notes cannot be sent or opened
  --location off   positions are neither shared nor shown; reports still
                   pass, without a map symbol
  --read-receipts off
                   senders see delivery, but not who has read a message
  --previews off   phone notifications show no text, at most the sender
  --keep-days N    saved files are erased after N days; 0 for no limit
  --atak off       members cannot use TAK clients and do not appear on them
  --compliance U   user U archives all messages from the next full minute on;
                   all members can see this
  --room TITLE     a room of exactly the group's members
  --network-room TITLE
                   a room of everyone in the network

With --no-password only nodes of this network can decrypt the link. Files and
printed QR codes always need a password. A link is valid for up to 30 days, or
one day if it names an archive user. --again reprints the newest link.`,
		Example: "  outrider policy export convoy --member bravo --member charlie --files off --out convoy.orc\n" +
			"  outrider policy export default --location off --no-password\n  outrider policy export convoy --again",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, args []string) error { return policyNew(a, cmd, args[0], f) },
	}
	fl := c.Flags()
	issueFlags(c, &f)
	fl.BoolVar(&f.open, "no-password", false, "a link without a password, for nodes of this network only")
	fl.BoolVar(&f.again, "again", false, "reprint the group's newest link; its password is not stored")
	fl.StringVar(&f.out, "out", "", "write it to this file too (name.orc)")
	fl.StringVar(&f.qrFile, "qr-file", "", "write the QR code to this file, .png or .svg")
	fl.BoolVar(&f.noQR, "no-qr", false, "do not draw the link as a QR code (none is drawn unless the output is a terminal)")
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "a password of your own for the link")
	return c
}

// policyPushCmd returns "policy set".
func policyPushCmd(a *cli.App) *cobra.Command {
	var f policyFlags
	c := &cobra.Command{
		Use:   "set GROUP",
		Short: "Change a policy and send it over the mesh",
		Long: `Set creates the next version of a security group's policy and sends it to every
node, with precedence just below FLASH. It overrides all exported links and
files for the group. If the node is stopped, it is sent at the next start.
Options that you omit keep their previous values. A user named with --compliance
archives all messages from the next full minute on.

It shows what will change, and for whom, before asking for the password.

A change of "default" does not reach other groups. With --all-groups in place of
GROUP, the options are set in every group.`,
		Example: "  outrider policy set convoy --files on\n  outrider policy set convoy --add delta --remove bravo --dry-run\n  outrider policy set default --compliance archive\n  outrider policy set convoy --room Convoy\n  outrider policy set --all-groups --location off",
		Args: func(cmd *cobra.Command, args []string) error {
			if !f.allGroups {
				return cobra.ExactArgs(1)(cmd, args)
			}
			if len(args) > 0 {
				return cli.UsageError("GROUP and --all-groups: give one of the two")
			}
			return nil
		},
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			q, err := f.request(cmd, cmd.Flags().Arg(0))
			if err != nil {
				return err
			}
			q.Push, q.AllGroups = true, f.allGroups
			return policyIssue(cmd.Context(), a, q, f)
		},
	}
	issueFlags(c, &f)
	c.Flags().BoolVar(&f.allGroups, "all-groups", false, "set the options in every security group")
	return c
}

// policyExpireCmd returns "policy withdraw".
func policyExpireCmd(a *cli.App) *cobra.Command {
	var f policyFlags
	c := &cobra.Command{
		Use:   "withdraw GROUP",
		Short: "Withdraw a group's policy",
		Long: `Withdraw invalidates all versions of a security group's policy, including links
and files, on every node that the command reaches over the mesh. The members
then follow their other groups, or "default". You can issue a new version later.`,
		Example:     "  outrider policy withdraw convoy",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return policyIssue(cmd.Context(), a, wire.NewConfig{Group: args[0], Withdraw: true}, f)
		},
	}
	signFlags(c, &f)
	return c
}

// issueFlags adds the flags that "policy export" and "policy set" share.
func issueFlags(c *cobra.Command, f *policyFlags) {
	fl := c.Flags()
	fl.StringSliceVar(&f.members, "member", nil, "a member's name or id (repeatable); replaces the member list")
	fl.StringSliceVar(&f.add, "add", nil, "add a member, by name or id")
	fl.StringSliceVar(&f.remove, "remove", nil, "remove a member, by name or id")
	fl.BoolVar(&f.isNew, "new", false, "create the group without asking, even if another has a similar name")
	optionFlags(c)
	fl.StringArrayVar(&f.rooms, "room", nil, "title of a room for all members (repeatable); rooms not listed are frozen; none for no room")
	fl.StringArrayVar(&f.networkRooms, "network-room", nil, "like --room, for everyone in the network")
	fl.StringArrayVar(&f.inTheClear, "in-the-clear", nil, "title of such a room that feeds may forward unencrypted (repeatable); replaces the list; none for no room")
	fl.StringVar(&f.compliance, "compliance", "", "the archive user, by name or id; none for no archive")
	fl.StringVar(&f.ttl, "ttl", "", "how long it can be applied, such as 36h or 5d (default 7d; 24h with an archive user; unlimited over the mesh)")
	fl.StringVar(&f.maxAge, "max-age", "", "reject it once older than this by any admin-signed time, regardless of the node's clock")
	signFlags(c, f)
}

// request converts the flags to the API request for a group's next policy version.
func (f policyFlags) request(cmd *cobra.Command, group string) (q wire.NewConfig, err error) {
	q = wire.NewConfig{Group: group, Members: f.members, Add: f.add, Remove: f.remove, Open: f.open, Again: f.again, Rooms: orNone(f.rooms), NetworkRooms: orNone(f.networkRooms), Clear: orNone(f.inTheClear)}
	if q.Settings, err = givenOptions(cmd); err != nil {
		return q, err
	}
	if cmd.Flags().Changed("compliance") {
		who := f.compliance
		if who == "none" {
			who = ""
		}
		q.Compliance = &who
	}
	for _, d := range []struct {
		flag, text string
		to         *int
	}{{"--ttl", f.ttl, &q.TTLMinutes}, {"--max-age", f.maxAge, &q.MaxAgeMinutes}} {
		if d.text == "" {
			continue
		}
		v, err := cli.ParseDuration(d.text)
		if err != nil || v < time.Minute {
			return q, cli.UsageError("%s %q: give at least a minute, for example 36h or 5d", d.flag, cli.Shorten(d.text))
		}
		*d.to = int(v / time.Minute)
	}
	return q, nil
}

// orNone converts a flag's single value "none" to an empty list. In a request, an empty list
// clears the previous value, and a nil list keeps it.
func orNone(titles []string) []string {
	if len(titles) == 1 && titles[0] == "none" {
		return []string{}
	}
	return titles
}

// policyNew checks the flags of "policy export" and issues the policy.
func policyNew(a *cli.App, cmd *cobra.Command, group string, f policyFlags) error {
	q, err := f.request(cmd, group)
	switch {
	case err != nil:
		return err
	case f.open && (f.out != "" || f.qrFile != ""):
		return cli.UsageError("--no-password makes a link only: a file or a code to print needs a password")
	case f.open && f.passwordFile != "":
		return cli.UsageError("--no-password and --password-file: give one of the two")
	case f.qrFile != "" && cli.QrWriter(f.qrFile) == nil:
		return cli.UsageError("--qr-file %q: the name ends in .png or .svg", cli.Shorten(f.qrFile))
	}
	return policyIssue(cmd.Context(), a, q, f)
}

// policyIssue previews a policy, asks for the passwords, has it signed, and prints the result.
func policyIssue(ctx context.Context, a *cli.App, q wire.NewConfig, f policyFlags) error {
	c, done, err := provision.PolicyClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	if !q.Again {
		if err := previewChanges(ctx, a, c, q, f); err != nil || f.dryRun {
			return err
		}
		admin, err := a.Password(ctx, f.adminFile, "Admin password")
		if err != nil {
			return err
		}
		q.AdminPassword = string(admin)
	}
	if f.passwordFile != "" {
		p, err := a.NewPassword(ctx, f.passwordFile, "Password of the link")
		if err != nil {
			return err
		}
		q.Password = string(p)
	}
	var v wire.IssuedConfig
	raw, err := c.Call(ctx, http.MethodPost, "/v1/configs", q, &v)
	if err != nil {
		return err
	}
	if err := writePolicyFiles(v, f); err != nil {
		return err
	}
	return a.Answer(raw, func() { showIssued(a, v, f) })
}

// writePolicyFiles writes the policy to the files named by --out and --qr-file, if any.
func writePolicyFiles(v wire.IssuedConfig, f policyFlags) error {
	if f.out == "" && f.qrFile == "" {
		return nil
	}
	if !v.NeedsPassword {
		return cli.UsageError("this link has no password: a file or a code to print needs one")
	}
	frame, err := deeplink.DecodeLink(v.Link)
	if err != nil {
		return fmt.Errorf("the node's link: %w", err)
	}
	if f.out != "" {
		if err := os.WriteFile(f.out, frame, 0o600); err != nil {
			return &cli.Failure{Exit: cli.ExitSetup, Code: "no_file", Message: "the policy is issued, but its file was not written: " + err.Error(), Next: "outrider policy export " + v.Group + " --again --out FILE"}
		}
	}
	if f.qrFile != "" {
		return cli.WriteQR(f.qrFile, v.Link)
	}
	return nil
}

func showIssued(a *cli.App, v wire.IssuedConfig, f policyFlags) {
	switch {
	case v.Withdrawn:
		a.Printf("the policy of group %s is withdrawn: versions up to %d are invalid\n", cli.Clean(v.Group), v.Sequence)
		a.Printf("it is sent to every node over the mesh\n")
		return
	case len(v.Groups) > 0:
		a.Printf("new versions of these groups are sent to every node over the mesh: %s\n", cli.Clean(strings.Join(v.Groups, ", ")))
		return
	case v.Pushed:
		a.Printf("version %d of group %s is sent to every node over the mesh\n", v.Sequence, cli.Clean(v.Group))
		showOptions(a, v.Config)
		return
	}
	a.Printf("version %d of group %s, to be used on a node of this network with: outrider policy apply\n\n%s\n\n", v.Sequence, cli.Clean(v.Group), cli.Clean(v.Link))
	if !f.noQR {
		a.ShowQR(v.Link)
	}
	switch {
	case v.Password != "":
		a.Printf("password   %s\n", cli.Clean(v.Password))
	case !v.NeedsPassword:
		a.Printf("password   none: only nodes of this network can open it\n")
	}
	a.Printf("expires    %s\n", cli.When(v.Expires.Time))
	showOptions(a, v.Config)
	if f.out != "" {
		a.Printf("file       %s\n", cli.Clean(f.out))
	}
	if f.qrFile != "" {
		a.Printf("code       %s\n", cli.Clean(f.qrFile))
	}
	a.Printf("It has no effect until it is applied. To send it to all nodes: outrider policy set %s\n", cli.Clean(v.Group))
}

// showOptions prints a policy's options, members, rooms and archive user.
func showOptions(a *cli.App, v wire.Config) {
	word := map[bool]string{true: "on", false: "off"}
	a.Printf("files      %s\nlocation   %s\n", word[v.Files], word[v.Location])
	for _, says := range optionSentences(v) {
		a.Printf("rule       %s\n", cli.Clean(says))
	}
	if v.Group == "default" {
		a.Printf("members    everybody who is in no other group\n")
	} else {
		a.Printf("members    %s\n", cli.Clean(memberNames(v.Members)))
	}
	showDefaultRooms(a, v)
	switch {
	case v.Reader != "":
		a.Printf("archived   by %s\n", cli.Clean(v.Reader))
	case v.Compliance != "":
		a.Printf("archived   by user %s, whose name has not arrived at this node yet\n", cli.Clean(cli.ShortID(v.Compliance)))
	}
	if v.Later {
		a.Printf("note: a newer release issued it; options unknown to this node are not enforced here\n")
	}
}

func showDefaultRooms(a *cli.App, v wire.Config) {
	for _, title := range v.Rooms {
		a.Printf("room       %s, for group %s\n", cli.Clean(title), cli.Clean(v.Group))
	}
	for _, title := range v.NetworkRooms {
		a.Printf("room       %s, for everybody\n", cli.Clean(title))
	}
	for _, title := range v.Clear {
		a.Printf("feeds      %s may be forwarded unencrypted\n", cli.Clean(title))
		if slices.Contains(v.NetworkRooms, title) {
			a.Printf("           if it is the first room for everybody by title, so may All Chat Rooms, broadcast markers and emergencies\n")
		}
	}
}

func memberNames(list []wire.ConfigUser) string {
	if len(list) == 0 {
		return "nobody"
	}
	out := make([]string, len(list))
	for i, m := range list {
		out[i] = m.Name
	}
	return strings.Join(out, ", ")
}

func policyListCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List active policies and earlier versions",
		Long: `List shows each security group's active policy on this node: version, source,
options, members and expiry. On an admin's node it also shows the policies
issued there that can still be applied. To reprint a link, use
"outrider policy export GROUP --again".`,
		Example:     "  outrider policy list\n  outrider policy list --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return policyList(cmd.Context(), a) },
	}
}

func policyList(ctx context.Context, a *cli.App) error {
	c, done, err := provision.PolicyClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	c.Token = "" // get the operator's view, even if a user is logged in
	var p wire.Policy
	var i wire.IssuedConfigs
	all := map[string]json.RawMessage{}
	for path, into := range map[string]any{"/v1/policy": &p, "/v1/configs": &i} {
		raw, err := c.Call(ctx, http.MethodGet, path, nil, into)
		if err == nil {
			err = json.Unmarshal(raw, &all)
		}
		if err != nil {
			return err
		}
	}
	if a.JSON {
		return a.Emit(all)
	}
	showPolicies(a, p.Configs, p.Readers)
	if len(i.Issued) > 0 {
		a.Printf("\nIssued here or by other admins:\n")
		showIssuedList(a, i.Issued)
	}
	return a.WriteErr
}

var onWord = map[bool]string{true: "on", false: "off"}

func showPolicies(a *cli.App, list []wire.Config, readers []wire.ConfigUser) {
	rows := [][]string{}
	for _, c := range list {
		who := "everybody else"
		if c.Group != "default" {
			who = memberNames(c.Members)
		}
		rows = append(rows, []string{c.Group, fmt.Sprint(c.Sequence), c.Source, onWord[c.Files], onWord[c.Location], expiryText(c), who})
	}
	a.TableOr("no policy applies here: everything is allowed", []string{"GROUP", "VERSION", "SOURCE", "FILES", "LOCATION", "DATE", "MEMBERS"}, rows)
	for _, r := range readers {
		a.Printf("%s archives all messages\n", cli.Clean(r.Name))
	}
	for _, c := range list {
		showDefaultRooms(a, c)
		for _, says := range optionSentences(c) {
			a.Printf("%s in group %s\n", cli.Clean(says), cli.Clean(c.Group))
		}
		if c.Conflict {
			a.Printf("ALARM: two versions of group %s carry the number %d and differ; the stricter value of each field applies\n", cli.Clean(c.Group), c.Sequence)
		}
		if c.Merged {
			a.Printf("note: admins changed group %s concurrently; removals and stricter values won. Confirm it: outrider policy set %[1]s\n", cli.Clean(c.Group))
		}
		if c.Seen > c.Sequence {
			a.Printf("note: version %d of group %s was seen, but version %d from the %s overrides it\n", c.Seen, cli.Clean(c.Group), c.Sequence, cli.Clean(c.Source))
		}
	}
}

// expiryText says when a policy expires, or how long ago it did.
func expiryText(c wire.Config) string {
	switch {
	case c.Expires.IsZero():
		return "no expiry"
	case c.PastDays > 0:
		return cli.Plural(c.PastDays, "day", "days") + " past expiry"
	}
	return "until " + cli.When(c.Expires.Time)
}

func showIssuedList(a *cli.App, list []wire.IssuedConfig) {
	rows := [][]string{}
	for _, c := range list {
		how, state := "link", "can be applied"
		switch {
		case c.Withdrawn:
			how, state = "withdrawal", ""
		case c.Pushed:
			how, state = "mesh", ""
		case !c.Live:
			state = "over"
		}
		rows = append(rows, []string{c.Group, fmt.Sprint(c.Sequence), how, onWord[c.Files], onWord[c.Location], cli.When(c.Issued.Time), state})
	}
	a.Table([]string{"GROUP", "VERSION", "AS", "FILES", "LOCATION", "ISSUED", ""}, rows)
}

// FormerCommands returns the policy commands under the names that earlier releases gave them.
func FormerCommands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		cli.Former("new", policyNewCmd(a)), cli.Former("push", policyPushCmd(a)), cli.Former("back", policyBackCmd(a)), cli.Former("expire", policyExpireCmd(a)),
		cli.Former("apply", policyApplyCmd(a)), cli.Former("list", policyListCmd(a)), cli.Former("guests", policyGuestsCmd(a)),
	}
}
