package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/offline/deeplink"
)

// configFileMax is the most read of a file or of standard input: the largest
// frame there is, as text.
const configFileMax = 128 << 10

// configFlags are the flags of config new and config push.
type configFlags struct {
	members, add, remove    []string
	clear                   []string
	rooms, networkRooms     []string
	compliance, ttl, maxAge string
	adminFile, passwordFile string
	out, qrFile             string
	open, again, noQR       bool
	dryRun, isNew           bool
}

func policyCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "policy",
		Short: "Set the rules for security groups",
		Long: `A policy is a set of rules that an admin signs for a security group. It reaches
other nodes over the mesh (set) or as a link, QR code or file (export).
The node need not be running.`,
		Example: "  outrider policy set convoy --member bravo --files off\n  outrider policy list\n  outrider policy undo convoy",
	}
	c.AddCommand(configListCmd(a), configPushCmd(a), configBackCmd(a), configExpireCmd(a), configNewCmd(a), policyShowCmd(a), configApplyCmd(a), configGuestsCmd(a))
	return c
}

func configNewCmd(a *app) *cobra.Command {
	var f configFlags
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
  --location off   positions are neither shared nor shown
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
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE:        func(cmd *cobra.Command, args []string) error { return configNew(a, cmd, args[0], f) },
	}
	fl := c.Flags()
	issueFlags(c, &f)
	fl.BoolVar(&f.open, "no-password", false, "a link without a password, for nodes of this network only")
	fl.BoolVar(&f.again, "again", false, "reprint the group's newest link; its password is not stored")
	fl.StringVar(&f.out, "out", "", "write it to this file too (name.orc)")
	fl.StringVar(&f.qrFile, "qr-file", "", "write the QR code to this file, .png or .svg")
	fl.BoolVar(&f.noQR, "no-qr", false, "do not draw the link as a QR code (none is drawn unless the output is a terminal)")
	passwordFlag(c, &f.passwordFile, "password-file", "a password of your own for the link")
	return c
}

func configPushCmd(a *app) *cobra.Command {
	var f configFlags
	c := &cobra.Command{
		Use:   "set GROUP",
		Short: "Change a policy and send it over the mesh",
		Long: `Set creates the next version of a security group's policy and sends it to every
node, with precedence just below FLASH. It overrides all exported links and
files for the group. If the node is stopped, it is sent at the next start.
Options that you omit keep their previous values. A user named with --compliance
archives all messages from the next full minute on.

It shows what will change, and for whom, before asking for the password.`,
		Example:     "  outrider policy set convoy --files on\n  outrider policy set convoy --add delta --remove bravo --dry-run\n  outrider policy set default --compliance archive\n  outrider policy set convoy --room Convoy",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			q, err := f.request(cmd, args[0])
			if err != nil {
				return err
			}
			q.Push = true
			return configIssue(cmd.Context(), a, q, f)
		},
	}
	issueFlags(c, &f)
	return c
}

func configExpireCmd(a *app) *cobra.Command {
	var f configFlags
	c := &cobra.Command{
		Use:   "withdraw GROUP",
		Short: "Withdraw a group's policy",
		Long: `Withdraw invalidates all versions of a security group's policy, including links
and files, on every node that the command reaches over the mesh. The members
then follow their other groups, or "default". You can issue a new version later.`,
		Example:     "  outrider policy withdraw convoy",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return configIssue(cmd.Context(), a, wire.NewConfig{Group: args[0], Withdraw: true}, f)
		},
	}
	signFlags(c, &f)
	return c
}

func issueFlags(c *cobra.Command, f *configFlags) {
	fl := c.Flags()
	fl.StringSliceVar(&f.members, "member", nil, "a member's name or id (repeatable); replaces the member list")
	fl.StringSliceVar(&f.add, "add", nil, "add a member, by name or id")
	fl.StringSliceVar(&f.remove, "remove", nil, "remove a member, by name or id")
	fl.BoolVar(&f.isNew, "new", false, "create the group without asking, even if another has a similar name")
	switchFlags(c)
	fl.StringArrayVar(&f.rooms, "room", nil, "title of a room for all members (repeatable); rooms not listed are frozen; none for no room")
	fl.StringArrayVar(&f.networkRooms, "network-room", nil, "like --room, for everyone in the network")
	fl.StringArrayVar(&f.clear, "in-the-clear", nil, "title of such a room that feeds may forward unencrypted (repeatable); replaces the list; none for no room")
	fl.StringVar(&f.compliance, "compliance", "", "the archive user, by name or id; none for no archive")
	fl.StringVar(&f.ttl, "ttl", "", "how long it can be applied, such as 36h or 5d (default 7d; 24h with an archive user; unlimited over the mesh)")
	fl.StringVar(&f.maxAge, "max-age", "", "reject it once older than this by any admin-signed time, regardless of the node's clock")
	signFlags(c, f)
}

// request turns flags into what is asked of the API.
func (f configFlags) request(cmd *cobra.Command, group string) (q wire.NewConfig, err error) {
	q = wire.NewConfig{Group: group, Members: f.members, Add: f.add, Remove: f.remove, Open: f.open, Again: f.again, Rooms: orNone(f.rooms), NetworkRooms: orNone(f.networkRooms), Clear: orNone(f.clear)}
	if q.Settings, err = switchesAsked(cmd); err != nil {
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
		v, err := parseDuration(d.text)
		if err != nil || v < time.Minute {
			return q, usageError("%s %q: give at least a minute, for example 36h or 5d", d.flag, shorten(d.text))
		}
		*d.to = int(v / time.Minute)
	}
	return q, nil
}

// orNone makes the word none an empty list, which unlike nil changes what was before.
func orNone(titles []string) []string {
	if len(titles) == 1 && titles[0] == "none" {
		return []string{}
	}
	return titles
}

func configNew(a *app, cmd *cobra.Command, group string, f configFlags) error {
	q, err := f.request(cmd, group)
	switch {
	case err != nil:
		return err
	case f.open && (f.out != "" || f.qrFile != ""):
		return usageError("--no-password makes a link only: a file or a code to print needs a password")
	case f.open && f.passwordFile != "":
		return usageError("--no-password and --password-file: give one of the two")
	case f.qrFile != "" && qrWriter(f.qrFile) == nil:
		return usageError("--qr-file %q: the name ends in .png or .svg", shorten(f.qrFile))
	}
	return configIssue(cmd.Context(), a, q, f)
}

// configIssue asks for the passwords, issues, and shows what came of it.
func configIssue(ctx context.Context, a *app, q wire.NewConfig, f configFlags) error {
	c, done, err := configClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	if !q.Again {
		if err := foresee(ctx, a, c, q, f); err != nil || f.dryRun {
			return err
		}
		admin, err := a.password(ctx, f.adminFile, "Admin password")
		if err != nil {
			return err
		}
		q.AdminPassword = string(admin)
	}
	if f.passwordFile != "" {
		p, err := a.newPassword(ctx, f.passwordFile, "Password of the link")
		if err != nil {
			return err
		}
		q.Password = string(p)
	}
	var v wire.IssuedConfig
	raw, err := c.call(ctx, http.MethodPost, "/v1/configs", q, &v)
	if err != nil {
		return err
	}
	if err := writeCarriers(v, f); err != nil {
		return err
	}
	return a.answer(raw, func() { showIssued(a, v, f) })
}

// writeCarriers writes the file and the code that were asked for.
func writeCarriers(v wire.IssuedConfig, f configFlags) error {
	if f.out == "" && f.qrFile == "" {
		return nil
	}
	if !v.NeedsPassword {
		return usageError("this link has no password: a file or a code to print needs one")
	}
	frame, err := deeplink.DecodeLink(v.Link)
	if err != nil {
		return fmt.Errorf("the node's link: %w", err)
	}
	if f.out != "" {
		if err := os.WriteFile(f.out, frame, 0o600); err != nil {
			return &failure{exit: exitSetup, code: "no_file", message: "the policy is issued, but its file was not written: " + err.Error(), next: "outrider policy export " + v.Group + " --again --out FILE"}
		}
	}
	if f.qrFile != "" {
		return writeQR(f.qrFile, v.Link)
	}
	return nil
}

func showIssued(a *app, v wire.IssuedConfig, f configFlags) {
	switch {
	case v.Withdrawn:
		a.printf("the policy of group %s is withdrawn: versions up to %d are invalid\n", clean(v.Group), v.Sequence)
		a.printf("it is sent to every node over the mesh\n")
		return
	case v.Pushed:
		a.printf("version %d of group %s is sent to every node over the mesh\n", v.Sequence, clean(v.Group))
		showSwitches(a, v.Config)
		return
	}
	a.printf("version %d of group %s, to be used on a node of this network with: outrider policy apply\n\n%s\n\n", v.Sequence, clean(v.Group), clean(v.Link))
	if !f.noQR {
		a.showQR(v.Link)
	}
	switch {
	case v.Password != "":
		a.printf("password   %s\n", clean(v.Password))
	case !v.NeedsPassword:
		a.printf("password   none: only nodes of this network can open it\n")
	}
	a.printf("expires    %s\n", when(v.Expires.Time))
	showSwitches(a, v.Config)
	if f.out != "" {
		a.printf("file       %s\n", clean(f.out))
	}
	if f.qrFile != "" {
		a.printf("code       %s\n", clean(f.qrFile))
	}
	a.printf("It has no effect until it is applied. To send it to all nodes: outrider policy set %s\n", clean(v.Group))
}

func showSwitches(a *app, v wire.Config) {
	word := map[bool]string{true: "on", false: "off"}
	a.printf("files      %s\nlocation   %s\n", word[v.Files], word[v.Location])
	for _, says := range switchesSet(v) {
		a.printf("rule       %s\n", clean(says))
	}
	if v.Group == "default" {
		a.printf("members    everybody who is in no other group\n")
	} else {
		a.printf("members    %s\n", clean(memberNames(v.Members)))
	}
	showDefaultRooms(a, v)
	switch {
	case v.Reader != "":
		a.printf("archived   by %s\n", clean(v.Reader))
	case v.Compliance != "":
		a.printf("archived   by user %s, whose name has not arrived at this node yet\n", clean(short(v.Compliance)))
	}
	if v.Later {
		a.printf("note: a newer release issued it; options unknown to this node are not enforced here\n")
	}
}

func showDefaultRooms(a *app, v wire.Config) {
	for _, title := range v.Rooms {
		a.printf("room       %s, for group %s\n", clean(title), clean(v.Group))
	}
	for _, title := range v.NetworkRooms {
		a.printf("room       %s, for everybody\n", clean(title))
	}
	for _, title := range v.Clear {
		a.printf("feeds      %s may be forwarded unencrypted\n", clean(title))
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

func configListCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List active policies and earlier versions",
		Long: `List shows each security group's active policy on this node: version, source,
options, members and expiry. On an admin's node it also shows the policies
issued there that can still be applied. To reprint a link, use
"outrider policy export GROUP --again".`,
		Example:     "  outrider policy list\n  outrider policy list --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitMissing, exitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return configList(cmd.Context(), a) },
	}
}

func configList(ctx context.Context, a *app) error {
	c, done, err := configClient(ctx, a)
	if err != nil {
		return err
	}
	defer done()
	c.Token = "" // the operator's view, whoever is logged in
	var p wire.Policy
	var i wire.IssuedConfigs
	all := map[string]json.RawMessage{}
	for path, into := range map[string]any{"/v1/policy": &p, "/v1/configs": &i} {
		raw, err := c.call(ctx, http.MethodGet, path, nil, into)
		if err == nil {
			err = json.Unmarshal(raw, &all)
		}
		if err != nil {
			return err
		}
	}
	if a.json {
		return a.emit(all)
	}
	showPolicies(a, p.Configs, p.Readers)
	if len(i.Issued) > 0 {
		a.printf("\nIssued here or by other admins:\n")
		showIssuedList(a, i.Issued)
	}
	return a.werr
}

var onWord = map[bool]string{true: "on", false: "off"}

func showPolicies(a *app, list []wire.Config, readers []wire.ConfigUser) {
	rows := [][]string{}
	for _, c := range list {
		who := "everybody else"
		if c.Group != "default" {
			who = memberNames(c.Members)
		}
		rows = append(rows, []string{c.Group, fmt.Sprint(c.Sequence), c.Source, onWord[c.Files], onWord[c.Location], dateText(c), who})
	}
	a.tableOr("no policy applies here: everything is allowed", []string{"GROUP", "VERSION", "SOURCE", "FILES", "LOCATION", "DATE", "MEMBERS"}, rows)
	for _, r := range readers {
		a.printf("%s archives all messages\n", clean(r.Name))
	}
	for _, c := range list {
		showDefaultRooms(a, c)
		for _, says := range switchesSet(c) {
			a.printf("%s in group %s\n", clean(says), clean(c.Group))
		}
		if c.Conflict {
			a.printf("ALARM: two versions of group %s carry the number %d and differ; the stricter value of each field applies\n", clean(c.Group), c.Sequence)
		}
		if c.Merged {
			a.printf("note: admins changed group %s concurrently; removals and stricter values won. Confirm it: outrider policy set %[1]s\n", clean(c.Group))
		}
		if c.Seen > c.Sequence {
			a.printf("note: version %d of group %s was seen, but version %d from the %s overrides it\n", c.Seen, clean(c.Group), c.Sequence, clean(c.Source))
		}
	}
}

// dateText says how old a config in force is.
func dateText(c wire.Config) string {
	switch {
	case c.Expires.IsZero():
		return "no expiry"
	case c.PastDays > 0:
		return plural(c.PastDays, "day", "days") + " past expiry"
	}
	return "until " + when(c.Expires.Time)
}

func showIssuedList(a *app, list []wire.IssuedConfig) {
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
		rows = append(rows, []string{c.Group, fmt.Sprint(c.Sequence), how, onWord[c.Files], onWord[c.Location], when(c.Issued.Time), state})
	}
	a.table([]string{"GROUP", "VERSION", "AS", "FILES", "LOCATION", "ISSUED", ""}, rows)
}

// configClient talks to the running node, or to the folder itself when none
// runs there; done gives the folder back.
func configClient(ctx context.Context, a *app) (c *client, done func(), err error) {
	dir, err := a.dir()
	if err != nil {
		return nil, nil, err
	}
	if running(ctx, dir) {
		c, err = a.client()
		return c, func() {}, err
	}
	ready, over, failed := make(chan http.Handler, 1), make(chan struct{}), make(chan error, 1)
	go func() {
		failed <- withPolicies(dir, func(policies api.Configs) error {
			ready <- api.ConfigsHandler(policies)
			<-over
			return nil
		})
	}()
	select {
	case err := <-failed:
		return nil, nil, err
	case h := <-ready:
		return inProcessClient(dir, h), func() { close(over); <-failed }, nil
	}
}

// inProcessClient returns a client whose requests h answers, without a socket.
func inProcessClient(dir string, h http.Handler) *client {
	return &client{dir: dir, Client: &wire.Client{HTTP: &http.Client{Transport: inProcess{h}}}}
}

// inProcess answers requests by a handler in this process.
type inProcess struct{ h http.Handler }

func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := &recorded{head: http.Header{}, status: http.StatusOK}
	if r.Body == nil {
		r.Body = http.NoBody
	}
	r.URL = &url.URL{Path: r.URL.Path, RawQuery: r.URL.RawQuery}
	t.h.ServeHTTP(w, r)
	return &http.Response{
		Status: http.StatusText(w.status), StatusCode: w.status, Header: w.head, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: r,
	}, nil
}

// recorded is an answer in memory.
type recorded struct {
	head   http.Header
	status int
	body   bytes.Buffer
}

func (w *recorded) Header() http.Header         { return w.head }
func (w *recorded) WriteHeader(status int)      { w.status = status }
func (w *recorded) Write(b []byte) (int, error) { return w.body.Write(b) }
