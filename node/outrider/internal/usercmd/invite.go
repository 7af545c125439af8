package usercmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/invite"
	"outrider/offline/typed"
)

// An inviter holds the flags and state of one run of "user invite", which creates join links
// and printable invitations for a list of names.
type inviter struct {
	a                   *cli.App
	out, ttl, adminFile string
	addrs               []string
	dryRun, noOperate   bool

	adminPassword string        // set once it has been entered
	list          invite.List   // the parsed spreadsheet
	people        []wire.Listed // parallel to list.People; UserID is empty for a person who has no join link yet
}

func userInviteCmd(a *cli.App) *cobra.Command {
	v := inviter{a: a}
	c := &cobra.Command{
		Use:   "invite FILE",
		Short: "Add users from a spreadsheet, with printable invitations",
		Long: `Invite reads an xlsx or CSV file (- is standard input) and creates a join link
for everyone who has none. It writes one invitation per person, to print from a
browser: the QR code on one half, its password on the other. Deliver the halves
separately, then delete the file.

    Name,Groups,Role
    bravo,convoy,
    Anna Haas,"convoy, medics",guest

Columns are recognised by their headings: Name or Callsign, or First name and
Last name; Groups (or Team, Squad, Platoon); Role (member or guest) or Guest
(yes or no). Without headings the order is name, groups, role. Titles and totals
are skipped. Invite first says how it read each column; to change that, rename
the heading. The limit is 2,048 names.

Users are added to their security groups, never removed, and the policies are
sent over the mesh. A file with a mistake changes nothing. It is safe to repeat
the command after an interruption or with more names: nobody gets a second link.`,
		Example:     "  outrider user invite names.csv --dry-run\n  outrider user invite names.csv --out sheets.html --ttl 48h",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, args []string) error { return v.run(cmd.Context(), args[0]) },
	}
	fl := c.Flags()
	fl.StringVar(&v.out, "out", "sheets.html", "file for the invitations; new ones are appended")
	fl.StringVar(&v.ttl, "ttl", "7d", "how long the join links are valid, 1m to 30d; guests expire then")
	fl.StringSliceVar(&v.addrs, "address", nil, "address of this node to put into the links, best first; at most 3 (default: the node's own)")
	noOperateFlag(c, &v.noOperate)
	fl.BoolVar(&v.dryRun, "dry-run", false, "show who would get a link and who has joined, and change nothing")
	cli.PasswordFlag(c, &v.adminFile, "admin-password-file", "the admin password")
	return c
}

// run invites everyone in file who has no join link yet, and adds all of them to their security
// groups. It is safe to repeat.
func (v *inviter) run(ctx context.Context, file string) error {
	ttl, err := cli.ParseSpan(v.ttl, api.MinLinkTTL, api.MaxLinkTTL)
	switch {
	case err != nil:
		return cli.UsageError("--ttl %q: %v", cli.Shorten(v.ttl), err)
	case len(v.addrs) > 3:
		return cli.UsageError("--address: at most 3 fit into a link, %d were given", len(v.addrs))
	case file == "-" && v.adminFile == "-":
		return cli.UsageError("standard input cannot hold both the list and the password")
	}
	if err := v.read(file); err != nil {
		return err
	}
	cli.ExplainList(v.a, v.list)
	resumed := false
	if !v.dryRun {
		if resumed, err = invite.Resume(v.out); err != nil {
			return &cli.Failure{Exit: cli.ExitSetup, Code: "no_file", Message: err.Error()}
		}
	}
	if err := v.lookUp(ctx); err != nil {
		return err
	}
	fresh := slices.ContainsFunc(v.people, func(p wire.Listed) bool { return p.UserID == "" })
	if !fresh && len(v.missing()) == 0 {
		return v.show(resumed)
	}
	if err := v.previewGroups(ctx); err != nil {
		return err
	}
	if v.dryRun {
		return v.show(false)
	}
	password, err := v.a.Password(ctx, v.adminFile, "Admin password")
	if err != nil {
		return err
	}
	v.adminPassword = string(password)
	if fresh {
		if err := v.makeLinks(ctx, ttl); err != nil {
			return err
		}
	}
	if err := v.fillGroups(ctx); err != nil {
		return err
	}
	return v.show(fresh || resumed)
}

// read parses the list of names from file, or from standard input if file is "-".
func (v *inviter) read(file string) (err error) {
	var raw []byte
	if file == "-" {
		raw, err = io.ReadAll(io.LimitReader(v.a.In, invite.MaxBytes+1))
	} else {
		raw, err = cli.ReadWhole(file, invite.MaxBytes)
	}
	if err != nil {
		return err
	}
	v.list, err = invite.Parse(raw, func(name string) error {
		if err := home.CheckName(name); err != nil {
			return fmt.Errorf("%q: %s", cli.Shorten(name), strings.TrimPrefix(err.Error(), "home: "))
		}
		return nil
	})
	if err != nil {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "bad_list", Message: cli.Shorten(filepath.Base(file)) + ": " + strings.ReplaceAll(err.Error(), "\n", "; "), Hint: "nothing was changed"}
	}
	return nil
}

// lookUp fills v.people, matching each name in the list with a user of the network if there is one.
func (v *inviter) lookUp(ctx context.Context) error {
	all, _, err := provision.NetworkPeople(ctx, v.a)
	if err != nil {
		return err
	}
	byName := map[string][]wire.Listed{}
	for _, p := range all.People {
		byName[typed.NameKey(p.Name)] = append(byName[typed.NameKey(p.Name)], p)
	}
	for _, row := range v.list.People {
		switch found := byName[typed.NameKey(row.Name)]; len(found) {
		case 0:
			v.people = append(v.people, wire.Listed{Name: row.Name, State: "new", Guest: row.Guest})
		case 1:
			if row.Guest && !found[0].Guest {
				v.progress("note: line %d: %s is a member already, and stays one", row.Line, row.Name)
			}
			v.people = append(v.people, found[0])
		default:
			return &cli.Failure{Exit: cli.ExitConflict, Code: "ambiguous", Message: fmt.Sprintf("line %d: %d people of the network are called %s; nothing was changed", row.Line, len(found), row.Name),
				Hint: "remove the line, and add the right one by id: outrider policy set GROUP --add ID"}
		}
	}
	return nil
}

// missing maps each security group to the indexes of the people who should be in it and are not yet.
func (v *inviter) missing() map[string][]int {
	groups := map[string][]int{}
	for i, row := range v.list.People {
		for _, g := range row.Groups {
			if !slices.Contains(v.people[i].Groups, g) {
				groups[g] = append(groups[g], i)
			}
		}
	}
	return groups
}

// previewGroups reports the groups that would be created, before the password is requested. It
// also fails early if this node has no admin key.
func (v *inviter) previewGroups(ctx context.Context) error {
	c, done, err := provision.PolicyClient(ctx, v.a)
	if err != nil {
		return err
	}
	defer done()
	groups := v.missing()
	for _, g := range append(slices.Sorted(maps.Keys(groups)), "default") {
		var seen wire.IssuedConfig
		if _, err := c.Call(ctx, http.MethodPost, "/v1/configs", wire.NewConfig{Group: g, Push: true, DryRun: true}, &seen); err != nil {
			return err
		}
		switch {
		case seen.Like != "":
			v.progress("group %s is new and starts with the options of default; did you mean %s?", g, seen.Like)
		case seen.New:
			v.progress("group %s is new and starts with the options of default", g)
		}
	}
	return nil
}

// progress prints a line to standard error, unless the output is JSON.
func (v *inviter) progress(format string, args ...any) {
	if !v.a.JSON {
		fmt.Fprintln(v.a.Err, cli.Clean(fmt.Sprintf(format, args...)))
	}
}

// makeLinks creates join links, in batches, for the people who have none, and appends their
// invitations to the output file.
func (v *inviter) makeLinks(ctx context.Context, ttl time.Duration) (err error) {
	dir, err := v.a.Dir()
	if err != nil {
		return err
	}
	sheets, err := invite.OpenSheets(v.out)
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "no_file", Message: v.out + ": " + err.Error() + "; nothing was changed", Hint: "choose another file with --out"}
	}
	defer func() {
		if cerr := sheets.Close(); err == nil {
			err = cerr
		}
	}()
	_, network := home.NameOf(dir)
	var fresh []*wire.Listed
	for i := range v.people {
		if v.people[i].UserID == "" {
			fresh = append(fresh, &v.people[i])
		}
	}
	return withBatches(ctx, v.a, dir, func(issue provision.IssueBatch) error {
		made := 0
		for batch := range slices.Chunk(fresh, wire.MaxNewUsers) {
			if ctx.Err() != nil {
				return &cli.Failure{Exit: cli.ExitFailed, Code: "interrupted", Message: "interrupted", Hint: "repeat the command to continue"}
			}
			q := wire.NewUsers{Addrs: v.addrs, TTLS: int64(ttl / time.Second), NoOperate: v.noOperate, AdminPassword: v.adminPassword}
			for _, p := range batch {
				q.People = append(q.People, wire.Invitee{Name: p.Name, Guest: p.Guest})
			}
			// Finish the batch even after Ctrl-C, so that every link that is issued gets its
			// invitation.
			added, err := issue(context.WithoutCancel(ctx), q)
			if err != nil {
				return err
			}
			var pages []invite.Sheet
			for i, u := range added.Users {
				pages = append(pages, invite.Sheet{Network: network, Name: u.Name, Link: u.Link, PageLink: *u.PageLink, Password: *u.Password, Expires: u.Expires.Time})
				batch[i].UserID, batch[i].State = u.UserID, wire.ListedInvited
			}
			if err := sheets.AddAll(pages); err != nil {
				return &cli.Failure{Exit: cli.ExitSetup, Code: "no_file", Message: fmt.Sprintf("%s to %s have join links, but no invitations: %v", batch[0].Name, batch[len(batch)-1].Name, err),
					Hint: "make room and repeat this command; outrider user add NAME --again creates another link"}
			}
			made += len(batch)
			v.progress("%d of %d invitations", made, len(fresh))
		}
		return nil
	})
}

// withBatches passes a function that issues join links to the callback fn. The links are issued
// through the running node, or directly on the data directory if no node runs.
func withBatches(ctx context.Context, a *cli.App, dir string, fn func(provision.IssueBatch) error) error {
	if !cli.Running(ctx, dir) {
		return provision.LocalBatches(dir, fn)
	}
	c, err := a.Client()
	if err != nil {
		return err
	}
	return fn(func(ctx context.Context, q wire.NewUsers) (out wire.AddedUsers, err error) {
		_, err = c.Call(ctx, http.MethodPost, "/v1/network/users/batch", q, &out)
		return out, err
	})
}

// fillGroups issues a new policy for each security group that lacks some of the listed people.
func (v *inviter) fillGroups(ctx context.Context) error {
	c, done, err := provision.PolicyClient(ctx, v.a)
	if err != nil {
		return err
	}
	defer done()
	groups := v.missing()
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		q := wire.NewConfig{Group: g, Push: true, AdminPassword: v.adminPassword}
		for _, i := range groups[g] {
			q.Add = append(q.Add, v.people[i].UserID)
			v.recordMembership(i, g)
		}
		if _, err := c.Call(ctx, http.MethodPost, "/v1/configs", q, new(wire.IssuedConfig)); err != nil {
			return err
		}
	}
	return nil
}

// recordMembership notes, in v.people only, that person i is in group.
func (v *inviter) recordMembership(i int, group string) {
	p := &v.people[i]
	p.Groups = append(slices.DeleteFunc(p.Groups, func(g string) bool { return g == "default" }), group)
}

// show prints the result. hasInvitations says that the output file holds invitations to print.
func (v *inviter) show(hasInvitations bool) error {
	groups := v.missing() // not empty only in a dry run
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		for _, i := range groups[g] {
			v.recordMembership(i, g)
		}
	}
	out := struct {
		Columns []wire.ListColumn `json:"columns"`
		Notes   []string          `json:"notes,omitempty"`
		People  []wire.Listed     `json:"people"`
		Sheets  string            `json:"sheets,omitempty"`
	}{People: v.people, Notes: v.list.Notes}
	for _, c := range v.list.Columns {
		out.Columns = append(out.Columns, wire.ListColumn(c))
	}
	if hasInvitations {
		out.Sheets = v.out
	}
	if v.a.JSON {
		return v.a.Emit(out)
	}
	showPeople(v.a, v.people)
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		v.a.Printf("%s would be added to group %s\n", cli.Plural(len(groups[g]), "person", "people"), g)
	}
	if !hasInvitations {
		if v.adminPassword == "" {
			v.a.Printf("nothing was changed\n")
		}
		return v.a.WriteErr
	}
	v.a.Printf("print %s from a browser, then delete it: anyone with the file can join\n", cli.Clean(v.out))
	v.a.Next("outrider user invited")
	return v.a.WriteErr
}

func userInvitedCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "invited",
		Short: "Show who has joined",
		Long: `Invited lists all users with their security groups. "invited" means that this
node has not seen their join link used; "ended" means that their certificate has
expired and awaits renewal. It needs neither a login nor a running node.`,
		Example:     "  outrider user invited\n  outrider user invited --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, raw, err := provision.NetworkPeople(cmd.Context(), a)
			if err != nil {
				return err
			}
			return a.Answer(raw, func() { showPeople(a, all.People) })
		},
	}
}

func showPeople(a *cli.App, people []wire.Listed) {
	var rows [][]string
	joined := 0
	for _, p := range people {
		state := p.State
		if state == wire.ListedJoined {
			joined++
		}
		if p.Guest {
			state += ", guest"
		}
		if p.Suspended {
			state += ", suspended"
		}
		rows = append(rows, []string{p.Name, p.UserID, state, strings.Join(p.Groups, ", ")})
	}
	a.TableOr("nobody yet", []string{"NAME", "ID", "STATE", "GROUPS"}, rows)
	a.Printf("%d of %d have joined\n", joined, len(people))
}
