package chatcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/outrider/internal/cli"
)

// roomCommands builds the subcommands of "outrider group" and "outrider room"; most of its
// methods return one subcommand. The two commands differ in the kind of conversation that
// "create" creates, and in the roles and settings that only rooms have.
type roomCommands struct {
	a    *cli.App
	kind string // "group" or "room"
}

func (v roomCommands) isGroup() bool { return v.kind == "group" }

// example formats help examples, prefixing each line with the command.
func (v roomCommands) example(lines ...string) string {
	return "  outrider " + v.kind + " " + strings.Join(lines, "\n  outrider "+v.kind+" ")
}

// GroupCmd returns "outrider group", which manages conversations whose members all have the
// same rights.
func GroupCmd(a *cli.App) *cobra.Command {
	return roomCommands{a, "group"}.command("Create and manage group chats", `A group is a conversation of up to `+strconv.Itoa(chat.MaxInRoom)+` users.
Any member can add and remove members or rename it, even during a partition. For
a moderated conversation, see "outrider room".

Use group:TITLE wherever a command takes a recipient.`)
}

// RoomCmd returns "outrider room", which manages conversations with an owner and moderators.
func RoomCmd(a *cli.App) *cobra.Command {
	return roomCommands{a, "room"}.command("Create and manage moderated rooms", `A room is a group in which only moderators change members and settings. It can
set timers for all messages and be read-only for members.

Use room:TITLE wherever a command takes a recipient.`)
}

func (v roomCommands) command(short, long string) *cobra.Command {
	c := &cobra.Command{
		Use: v.kind, Short: short, Long: long,
		Example: v.example("create Convoy bravo charlie") + "\n  outrider send " + v.kind + ":Convoy \"we leave at six\"\n  outrider inbox list " + v.kind + ":Convoy",
	}
	c.AddCommand(v.create(), v.list(), v.show(), v.add(), v.remove(), v.leave(), v.set(), v.a.WithDryRun(dryRoom, v.delete()))
	c.AddCommand(v.link(), v.revoke(), v.join(), v.refuse(), v.petition(), v.sign(), v.accept())
	if !v.isGroup() {
		c.AddCommand(v.role())
	}
	return c
}

var roomExits = []cli.ExitCode{cli.ExitNotRunning, cli.ExitLogin, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy}

func (v roomCommands) create() *cobra.Command {
	var f roomFlags
	var once string
	var groups []string
	c := &cobra.Command{
		Use:   "create TITLE [USER...]",
		Short: "Create a " + v.kind,
		Long: "Create makes a " + v.kind + ` with you and the given users.
It returns once that is saved on this node; the others learn of it at the next
contact.`,
		Example:     v.example("create Convoy bravo charlie", `create "2nd section" bravo --description "callsign 21"`, "create Convoy --security-group convoy"),
		Args:        cobra.MinimumNArgs(1),
		Annotations: cli.Exits(roomExits...),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := f.settings(cmd)
			if err != nil {
				return err
			}
			if len(once) > onceMax {
				return cli.UsageError("--once: at most %d characters", onceMax)
			}
			settings.Title = &args[0]
			return v.createRoom(cmd.Context(), wire.NewRoom{RoomSettings: settings, Group: v.isGroup(), Members: args[1:], SecurityGroups: groups}, once)
		},
	}
	f.add(c, v.isGroup())
	securityGroupFlag(c, &groups)
	c.Flags().StringVar(&once, "once", "", "idempotency key: repeating the command with it creates no second "+v.kind)
	return c
}

func securityGroupFlag(c *cobra.Command, groups *[]string) {
	c.Flags().StringSliceVar(groups, "security-group", nil, "add everybody who is in this security group now")
}

// createRoom creates a group or room and prints it. If idempotencyKey is empty, a random key is used.
func (v roomCommands) createRoom(ctx context.Context, in wire.NewRoom, idempotencyKey string) error {
	c, err := v.a.Client()
	if err != nil {
		return err
	}
	if idempotencyKey == "" {
		idempotencyKey = cli.NewOnce()
	}
	var r wire.Room
	var raw json.RawMessage
	err = c.SendOnce(ctx, idempotencyKey, func() (err error) {
		raw, err = c.Call(ctx, http.MethodPost, "/v1/rooms", in, &r)
		return err
	})
	if err != nil {
		return err
	}
	return v.a.Answer(raw, func() {
		showRoom(v.a, r)
		v.a.Next("outrider send %s TEXT", cli.Clean(r.In))
	})
}

func (v roomCommands) list() *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List your groups and rooms",
		Long:        "List shows your groups and rooms. One that you have left stays until its messages\nexpire.",
		Example:     v.example("list"),
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out wire.Rooms
			return v.a.Do(cmd.Context(), http.MethodGet, "/v1/rooms", nil, &out, func() {
				rows := [][]string{}
				for _, r := range out.Rooms {
					rows = append(rows, []string{r.Title, roomKind(r), strconv.Itoa(len(r.Members)), membershipText(r), r.In})
				}
				v.a.TableOr("no groups or rooms yet; outrider "+v.kind+" create TITLE USER... makes one", []string{"TITLE", "KIND", "PEOPLE", "YOU", "ID"}, rows)
			})
		},
	}
}

func (v roomCommands) show() *cobra.Command {
	return &cobra.Command{
		Use:         "show TITLE",
		Short:       "Show members, settings and change history",
		Long:        "Show prints a " + v.kind + ", named by its title or its id, as this node knows it.",
		Example:     v.example("show Convoy"),
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict),
		RunE: func(cmd *cobra.Command, args []string) error {
			var r wire.Room
			return v.a.Do(cmd.Context(), http.MethodGet, roomPath(args[0], ""), nil, &r, func() {
				showRoom(v.a, r)
				v.a.Printf("\n")
				for _, s := range r.Steps {
					v.a.Printf("%s  %s\n", cli.When(s.Time.Time), cli.Clean(stepText(s)))
				}
			})
		},
	}
}

// changeCommand completes c as a command that changes the room named by its first argument. The
// command passes its other arguments to makeBody, and posts the result to the route that is
// named after the command.
func (v roomCommands) changeCommand(c *cobra.Command, makeBody func(args []string) (any, error)) *cobra.Command {
	c.Annotations = cli.Exits(roomExits...)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		in, err := makeBody(args[1:])
		if err != nil {
			return err
		}
		var r wire.Room
		call := strings.Replace(cmd.Name(), "set", "settings", 1)
		return v.a.Do(cmd.Context(), http.MethodPost, roomPath(args[0], "/"+call), in, &r, func() { showRoom(v.a, r) })
	}
	return c
}

// membersBody returns the request body for a command whose arguments are users.
func membersBody(names []string) (any, error) { return wire.RoomPeople{Members: names}, nil }

func (v roomCommands) add() *cobra.Command {
	var groups []string
	c := &cobra.Command{
		Use:     "add TITLE [USER...]",
		Aliases: []string{"approve"},
		Short:   "Add members or approve join requests",
		Long:    "Add adds members. They can read new messages, but not earlier ones.",
		Example: v.example("add Convoy delta echo", "add Convoy --security-group medics"),
		Args:    cobra.MinimumNArgs(1),
	}
	securityGroupFlag(c, &groups)
	return v.changeCommand(c, func(names []string) (any, error) {
		if len(names)+len(groups) == 0 {
			return nil, &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: "nobody to add: give users or --security-group", Next: c.CommandPath() + " --help"}
		}
		return wire.RoomPeople{Members: names, SecurityGroups: groups}, nil
	})
}

func (v roomCommands) remove() *cobra.Command {
	return v.changeCommand(&cobra.Command{
		Use:   "remove TITLE USER...",
		Short: "Remove members",
		Long: `Remove removes members. They cannot decrypt messages from senders who know of
the removal. Members who are offline keep sending to them until they learn of
it.`,
		Example: v.example("remove Convoy delta"),
		Args:    cobra.MinimumNArgs(2),
	}, membersBody)
}

func (v roomCommands) leave() *cobra.Command {
	return v.changeCommand(&cobra.Command{
		Use:   "leave TITLE",
		Short: "Leave the conversation",
		Long: `Leave removes you and notifies the others. Your messages stay until they expire.
A room's owner must first transfer it with
"outrider room role TITLE owner USER". If the last member leaves, it is deleted.`,
		Example: v.example("leave Convoy"),
		Args:    cobra.ExactArgs(1),
	}, func([]string) (any, error) { return nil, nil })
}

func (v roomCommands) delete() *cobra.Command {
	return v.changeCommand(&cobra.Command{
		Use:   "delete TITLE",
		Short: "Delete the conversation for everyone",
		Long: `Delete closes the conversation permanently for all members. Only its owner can
do that: the creator, unless it was transferred. Its messages stay until they
expire.`,
		Example: v.example("delete Convoy"),
		Args:    cobra.ExactArgs(1),
	}, func([]string) (any, error) { return nil, nil })
}

func (v roomCommands) role() *cobra.Command {
	return v.changeCommand(&cobra.Command{
		Use:   "role TITLE ROLE USER...",
		Short: "Change members' roles or transfer ownership",
		Long: `Role makes users members or moderators, or one user the owner. The owner cannot
be removed. The previous owner becomes a moderator.`,
		Example: v.example("role Convoy moderator bravo", "role Convoy owner bravo"),
		Args:    cobra.MinimumNArgs(3),
	}, func(args []string) (any, error) {
		return wire.RoomPeople{Role: strings.ToLower(args[0]), Members: args[1:]}, nil
	})
}

func (v roomCommands) set() *cobra.Command {
	var f roomFlags
	var title string
	c := &cobra.Command{
		Use:     "set TITLE",
		Short:   "Change the title or other settings",
		Long:    "Set changes only the settings given as flags.",
		Example: v.example(`set Convoy --title "Convoy north"`),
		Args:    cobra.ExactArgs(1),
	}
	f.add(c, v.isGroup())
	c.Flags().StringVar(&title, "title", "", "the new title")
	return v.changeCommand(c, func([]string) (any, error) {
		s, err := f.settings(c)
		if c.Flags().Changed("title") {
			s.Title = &title
		}
		if err == nil && s == (wire.RoomSettings{}) {
			err = &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: "nothing to set: give at least one flag", Next: c.CommandPath() + " --help"}
		}
		return s, err
	})
}

// roomFlags holds the flags for a room's settings other than its title.
type roomFlags struct {
	description, ttl, burn string
	moderatorsOnly         bool
}

func (f *roomFlags) add(c *cobra.Command, group bool) {
	c.Flags().StringVar(&f.description, "description", "", "a description")
	if group {
		return
	}
	c.Flags().StringVar(&f.ttl, "ttl", "", "maximum message lifetime, 1m to 366d; off leaves it to the sender")
	c.Flags().StringVar(&f.burn, "burn", "", "erase texts and files this long after reading, 1s to 366d, or off")
	c.Flags().BoolVar(&f.moderatorsOnly, "moderators-only", false, "only moderators write; =false lets all write again")
}

// settings returns only the settings whose flags were given.
func (f *roomFlags) settings(c *cobra.Command) (s wire.RoomSettings, err error) {
	if c.Flags().Changed("description") {
		s.Description = &f.description
	}
	if c.Flags().Changed("moderators-only") {
		s.ModeratorsOnly = &f.moderatorsOnly
	}
	if s.TTLS, err = parseTimer("--ttl", f.ttl, time.Minute); err != nil {
		return s, err
	}
	s.BurnS, err = parseTimer("--burn", f.burn, time.Second)
	return s, err
}

// parseTimer parses a timer flag into seconds: nil if the flag is absent, and 0 for "off".
func parseTimer(flag, value string, least time.Duration) (*uint32, error) {
	switch strings.ToLower(value) {
	case "":
		return nil, nil
	case "off", "0":
		return new(uint32(0)), nil
	}
	d, err := cli.ParseSpan(value, least, cli.SpanMax)
	if err != nil {
		return nil, cli.UsageError("%s %q: %v, or off", flag, cli.Shorten(value), err)
	}
	return new(uint32(d / time.Second)), nil
}

// roomPath returns the API path of a room, followed by suffix. name is the room's ID, or its
// title with or without the prefix "room:".
func roomPath(name, suffix string) string {
	if _, ok := wire.RoomTitle(name); !ok {
		name = "room:" + name
	}
	return "/v1/rooms/" + url.PathEscape(name) + suffix
}

func roomKind(r wire.Room) string {
	if r.Group {
		return "group"
	}
	return "room"
}

// roleText returns a role for display. A group's owner is shown as a member, since the role
// matters there only in that the owner cannot be removed.
func roleText(r wire.Room, role string) string {
	if r.Group && role == "owner" {
		return "member"
	}
	return role
}

// membershipText summarises the user's role or join request, or the room's state, in a word or two.
func membershipText(r wire.Room) string {
	switch {
	case r.Deleted:
		return "deleted"
	case r.Request != "":
		return strings.ReplaceAll(r.Request, "_", " ")
	case r.Default != nil && r.Default.Frozen:
		return "frozen"
	case len(r.Asking) > 0:
		return fmt.Sprintf("%s, asked by %d", roleText(r, r.Role), len(r.Asking))
	}
	return roleText(r, r.Role)
}

// requestTexts describes the states of the user's own join request.
var requestTexts = map[string]string{
	"waiting":    "have asked to join, and wait for an answer",
	"refused":    "have asked to join, and were refused",
	"link_ended": "used an invite link that is no longer valid; ask a member for a new one",
}

func timerText(s uint32) string {
	if s == 0 {
		return "off"
	}
	return cli.SpanText(time.Duration(s) * time.Second)
}

func showRoom(a *cli.App, r wire.Room) {
	row := func(name, value string) { a.Printf("%-11s %s\n", name, cli.Clean(value)) }
	row(roomKind(r), r.Title)
	row("id", r.In)
	for line := range strings.Lines(r.Description) {
		row("", strings.TrimSuffix(line, "\n"))
	}
	if r.TTLS > 0 {
		row("messages", "expire after "+timerText(r.TTLS))
	}
	if r.BurnS > 0 {
		row("burn", timerText(r.BurnS)+" after they were read")
	}
	if r.ModeratorsOnly {
		row("writing", "moderators only")
	}
	if r.Default != nil {
		row("by policy", defaultText(*r.Default))
	}
	switch {
	case r.Deleted:
		row("deleted", "by its owner, for all")
		return
	case r.Request != "":
		row("you", requestTexts[r.Request])
		return
	case r.Role == "outside":
		row("you", "are no longer a member")
	default:
		row("newcomers", "can read only messages sent after they joined")
	}
	if gone := r.Removal; gone != nil {
		row("removal", fmt.Sprintf("of %s: known to %d of %d", joinLabels(gone.Of), gone.Known, len(r.Members)))
		if len(gone.Unaware) > 0 {
			row("unconfirmed", joinLabels(gone.Unaware))
			row("", "until these learn of it, removed members can read their messages")
		}
	}
	rows := [][]string{}
	for _, m := range r.Members {
		by := m.AddedBy.Label()
		if r.Default != nil {
			by = "the policy"
		}
		rows = append(rows, []string{m.Label(), roleText(r, m.Role), by, memberNote(m)})
	}
	a.TableOr("no members", []string{"MEMBER", "ROLE", "ADDED BY", ""}, rows)
	for _, p := range r.Asking {
		row("asks", fmt.Sprintf("%s, by a link of %s: outrider %s approve %s %s, or refuse", p.Label(), p.Via.Label(), roomKind(r), r.In, p.ID))
	}
	for _, l := range r.Links {
		row("link", fmt.Sprintf("%s, until %s: %s", l.ID, cli.When(l.Ends.Time), l.Link))
	}
}

// defaultText describes a default room, whose members are set by a policy.
func defaultText(d wire.DefaultRoom) string {
	text := "for everybody of the network"
	if d.Group != "" {
		text = "for the security group " + d.Group
	}
	switch {
	case d.Crowd > 0:
		text += fmt.Sprintf("; frozen: that is %d people, and a room has at most %d", d.Crowd, chat.MaxInRoom)
	case d.Frozen:
		text += "; frozen: no policy names it any more"
	case d.Public:
		text += "; READABLE BY OTHERS: texts go to a Meshtastic channel with your name"
	case d.Clear:
		text += "; READABLE BY OTHERS: texts, positions and map objects may go to other TAK systems"
	}
	return text
}

func memberNote(m wire.RoomMember) string {
	switch {
	case m.KeyChanged:
		return "key changed: outrider user key " + m.ID
	case m.Outdated:
		return "their node needs an update to show it"
	case !m.HasKeys:
		return "their keys have not arrived yet"
	}
	return ""
}

// stepText describes one entry in a room's change history.
func stepText(s wire.RoomStep) string {
	whom := joinLabels(s.People)
	by := s.By.Label()
	if s.Admin {
		by = "an admin of the network"
	}
	text := by + " " + map[string]string{
		"create": "created it", "add": "added " + whom, "remove": "removed " + whom, "leave": "left", "delete": "deleted it",
		"role": "gave " + whom + " the role " + s.Role, "settings": "set " + settingsText(s.RoomSettings),
	}[s.Kind]
	if s.Void {
		text += " (void: no longer permitted)"
	}
	return text
}

func settingsText(s wire.RoomSettings) string {
	var set []string
	if s.Title != nil {
		set = append(set, fmt.Sprintf("the title %q", *s.Title))
	}
	if s.Description != nil {
		set = append(set, "the description")
	}
	if s.TTLS != nil {
		set = append(set, "--ttl "+timerText(*s.TTLS))
	}
	if s.BurnS != nil {
		set = append(set, "--burn "+timerText(*s.BurnS))
	}
	if s.ModeratorsOnly != nil {
		set = append(set, "--moderators-only="+strconv.FormatBool(*s.ModeratorsOnly))
	}
	return strings.Join(set, ", ")
}

// dryRoom describes, for --dry-run, the room that "delete" would delete.
func dryRoom(ctx context.Context, a *cli.App, args []string) ([]string, error) {
	r, err := cli.LookUp[wire.Room](ctx, a, roomPath(args[0], ""))
	return []string{fmt.Sprintf("the %s %s, for %s", roomKind(r), r.Title, cli.Plural(len(r.Members), "member", "members"))}, err
}
