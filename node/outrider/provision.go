package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/offline/deeplink"
)

// provisioner creates, changes and runs the node in a data directory.
type provisioner interface {
	// Init makes a node in dir.
	Init(ctx context.Context, dir string) (nodeInfo, error)
	// CreateNetwork founds a network whose admin keys lie on this node, sealed
	// under the password.
	CreateNetwork(ctx context.Context, dir, name, preset string, adminPassword []byte) (networkInfo, error)
	// CanCreate says why CreateNetwork would be refused whatever the password.
	CanCreate(dir string) error
	// AddUser issues a user while no node runs on dir; a running one is asked
	// through its socket.
	AddUser(ctx context.Context, dir string, u wire.NewUser) (invitation, error)
	// CanInvite says why AddUser would be refused whatever the password.
	CanInvite(dir string) error
	// Join applies a join link while no node runs on dir. It succeeds without
	// any peer in reach.
	Join(ctx context.Context, dir string, j wire.Join) (joined, error)
	// SetLink opens or shuts the gate towards a node while none runs on dir.
	SetLink(ctx context.Context, dir, node string, up bool) error
	// Up runs the node until ctx ends. It calls ready once, when the node
	// takes requests.
	Up(ctx context.Context, o upOptions, ready func(upInfo)) error
}

// provision is the provisioner in use. Script tests replace it.
var provision provisioner = local{}

type nodeInfo struct {
	Node string `json:"node"` // identifier
	Dir  string `json:"dir"`
}

type networkInfo struct {
	Network     string `json:"network"` // identifier
	Name        string `json:"name"`
	Preset      string `json:"preset"`
	Fingerprint string `json:"fingerprint"` // words to compare by voice
}

type invitation struct {
	User     string    `json:"user_id,omitempty"`
	Name     string    `json:"name"`
	Link     string    `json:"link,omitempty"`
	PageLink string    `json:"page_link,omitempty"`
	Password string    `json:"password,omitempty"` // of the link
	Expires  time.Time `json:"expires,omitzero"`
	Addrs    []string  `json:"addrs,omitempty"`
}

type joined struct {
	Network wire.NetworkName `json:"network"`
	User    string           `json:"user_id"`
	Name    string           `json:"name"`
	Reached bool             `json:"reached"` // a node of the network has answered already
	Hint    string           `json:"hint,omitempty"`
}

func initCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "init",
		Short: "Create a node",
		Long: `Init creates the data directory, the node's keys and a settings file that
explains every default. It never changes an existing node.

All commands use the first of these as the data directory:

  --dir
  $OUTRIDER_DIR
  /var/lib/outrider         for root, or if a node runs there and you have none
  ~/.local/share/outrider   or $XDG_DATA_HOME/outrider`,
		Example:     "  outrider init\n  outrider init --dir /srv/outrider",
		Args:        cobra.NoArgs,
		Annotations: exits(exitConflict, exitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.dir()
			if err != nil {
				return err
			}
			info, err := provision.Init(cmd.Context(), dir)
			if err != nil {
				return err
			}
			if a.json {
				return a.emit(info)
			}
			a.printf("node %s in %s\n", clean(info.Node), clean(info.Dir))
			a.next("outrider network create NAME, or outrider join, then %s", startCommand(dir))
			return a.werr
		},
	}
}

func networkCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:     "network",
		Short:   "Create a network",
		Long:    "Network creates a new network with this node as its first member.",
		Example: "  outrider network create eagle",
	}
	c.AddCommand(networkCreateCmd(a))
	return c
}

func networkCreateCmd(a *app) *cobra.Command {
	var preset, passwordFile, sheetFile string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a network and become its admin",
		Long: `Create generates a network's root key and an admin key, which stays on this
node, encrypted with the password you choose. The preset limits message
lifetime: standard 30 days, lean 6, opsec 3.

It then shows the network's recovery phrase on the terminal, or writes it to
--sheet. The root key stays on this node until you confirm the phrase; see
"outrider admin sheet".`,
		Example:     "  outrider network create eagle\n  outrider network create eagle --preset lean --password-file admin.pw",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if preset != "standard" && preset != "lean" && preset != "opsec" {
				return usageError("--preset %q: use standard, lean or opsec", shorten(preset))
			}
			dir, err := a.dir()
			if err != nil {
				return err
			}
			if err := provision.CanCreate(dir); err != nil {
				return err
			}
			password, err := a.newPassword(cmd.Context(), passwordFile, "New admin password")
			if err != nil {
				return err
			}
			var sheet *os.File
			if sheetFile != "" {
				if sheet, err = newSheetFile(sheetFile); err != nil {
					return err
				}
			}
			info, err := provision.CreateNetwork(cmd.Context(), dir, args[0], preset, password)
			if err != nil {
				if sheet != nil {
					_, _ = sheet.Close(), os.Remove(sheetFile) // it is empty
				}
				return err
			}
			if !a.json {
				a.printf("network %s (%s), preset %s\n", clean(info.Name), clean(short(info.Network)), clean(info.Preset))
				a.printf("fingerprint: %s\n", clean(info.Fingerprint))
			}
			if err := sheetOfNew(cmd.Context(), a, dir, password, sheet); err != nil {
				return err
			}
			if a.json {
				return a.emit(info)
			}
			a.next("outrider user add NAME --here for yourself, then %s", startCommand(dir))
			return a.werr
		},
	}
	c.Flags().StringVar(&preset, "preset", "standard", "standard, lean or opsec")
	c.Flags().StringVar(&sheetFile, "sheet", "", "write the recovery sheet to this new file, and erase the root key from the node")
	passwordFlag(c, &passwordFile, "password-file", "the new admin password")
	return c
}

// userAddFlags are the flags of user add.
type userAddFlags struct {
	here, guest, noQR, again bool
	ttl                      string
	addrs                    []string
	adminFile, passwordFile  string
}

func userAddCmd(a *app) *cobra.Command {
	var f userAddFlags
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user to the network",
		Long: `Add issues a user's join link and needs the admin password. It prints the link
(as a QR code too on a terminal of 105 columns), its password, its expiry and
the addresses in it: up to 3 of this machine's, or those from --address. Send
the link and the password separately, because anyone with both can join. With
--address 127.0.0.1 the link works only for a second node on this machine.

Names are unique, ignoring case. An unused link reserves its name.

With --here the user is created on this node, and you set their password.

With --again the link gives an existing user new keys, after a lost password,
node or link. Everyone sees that the key has changed. To use it on their current
node, run "outrider user code NAME --link FILE".`,
		Example:     "  outrider user add bravo\n  outrider user add bravo --ttl 48h --address 192.168.7.1\n  outrider user add alice --here",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return addUser(cmd.Context(), a, args[0], f)
		},
	}
	fl := c.Flags()
	fl.BoolVar(&f.again, "again", false, "issue a new join link, with new keys, for an existing user")
	fl.BoolVar(&f.here, "here", false, "create the user on this node, without a join link")
	fl.StringVar(&f.ttl, "ttl", "7d", "how long the join link is valid, 1m to 30d")
	fl.BoolVar(&f.guest, "guest", false, "add a guest, who expires after --ttl (at most 7 days)")
	fl.BoolVar(&f.noQR, "no-qr", false, "do not draw the link as a QR code (none is drawn unless the output is a terminal)")
	fl.StringSliceVar(&f.addrs, "address", nil, "address of this node to put into the link, best first; at most 3 (default: the node's own)")
	passwordFlag(c, &f.adminFile, "admin-password-file", "the admin password")
	passwordFlag(c, &f.passwordFile, "password-file", "the user's new password (with --here)")
	return c
}

func addUser(ctx context.Context, a *app, name string, f userAddFlags) error {
	u := wire.NewUser{Name: name, Here: f.here, Again: f.again, Addrs: f.addrs}
	if f.guest {
		u.Roles = []string{"guest"}
	}
	ttl, err := parseSpan(f.ttl, api.MinLinkTTL, api.MaxLinkTTL)
	switch {
	case err != nil:
		return usageError("--ttl %q: %v", shorten(f.ttl), err)
	case len(f.addrs) > 3:
		return usageError("--address: at most 3 fit into a link, %d were given", len(f.addrs))
	case f.here && f.again:
		return usageError("--again makes a link; for a user on this node: outrider user code %s", oneWord(shorten(name)))
	case !f.here && f.passwordFile != "":
		return usageError("--password-file needs --here; the node generates a join link's password")
	}
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if !running(ctx, dir) {
		err = provision.CanInvite(dir)
	} else {
		err = mustAdmin(ctx, a)
	}
	if err != nil {
		return err
	}
	admin, err := a.password(ctx, f.adminFile, "Admin password")
	if err != nil {
		return err
	}
	u.AdminPassword = string(admin)
	if f.here {
		p, err := a.newPassword(ctx, f.passwordFile, "New password for "+name)
		if err != nil {
			return err
		}
		u.Password = string(p)
	} else {
		seconds := int64(ttl / time.Second)
		u.TTLS = &seconds
	}
	inv, next, err := issueUser(ctx, a, dir, u)
	if err != nil {
		return err
	}
	if a.json {
		return a.emit(inv)
	}
	showInvitation(a, inv, next, !f.noQR)
	return a.werr
}

// mustAdmin says that the running node holds no admin key, before anybody is
// asked for a password.
func mustAdmin(ctx context.Context, a *app) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	var n wire.Network
	if _, err := c.call(ctx, http.MethodGet, "/v1/network", nil, &n); err != nil {
		return err
	}
	if !n.Admin {
		return setupError(api.ErrNotAdmin)
	}
	return nil
}

// withHint gives an error of a code one more thing that can be done.
func withHint(err error, code, hint string) error {
	f, ok := errors.AsType[*failure](err)
	if !ok || f.code != code {
		return err
	}
	with := *f
	with.hint = joinHints(f.hint, hint)
	return &with
}

// upFirst begins a hint when no node runs yet.
func upFirst(dir string) string { return startCommand(dir) + ", then " }

// issueUser asks the running node, or opens the folder when none runs; next is
// what then has to be typed first.
func issueUser(ctx context.Context, a *app, dir string, u wire.NewUser) (inv invitation, next string, err error) {
	if !running(ctx, dir) {
		inv, err = provision.AddUser(ctx, dir, u)
		return inv, upFirst(dir), err
	}
	c, err := a.client()
	if err != nil {
		return inv, "", err
	}
	var added wire.AddedUser
	if _, err = c.call(ctx, http.MethodPost, "/v1/network/users", u, &added); err != nil {
		return inv, "", err
	}
	inv = invitation{User: added.UserID, Name: added.Name, Link: added.Link, Expires: added.Expires.Time, Addrs: added.Addrs}
	if added.Link != "" && added.PageLink != nil && added.Password != nil {
		inv.PageLink, inv.Password = *added.PageLink, *added.Password
	}
	return inv, "", nil
}

func showInvitation(a *app, inv invitation, next string, qr bool) {
	if inv.Link == "" {
		a.printf("user %s was added on this node\n", clean(inv.Name))
		a.next("%soutrider login %s", next, oneWord(clean(inv.Name)))
		return
	}
	a.printf("link for %s, to be used on their machine with: outrider join\n\n%s\n\n", clean(inv.Name), clean(inv.Link))
	if qr {
		a.showQR(inv.Link)
	}
	a.printf("password   %s\n", clean(inv.Password))
	a.printf("expires    %s\n", when(inv.Expires))
	a.printf("addresses  %s\n", clean(strings.Join(inv.Addrs, " ")))
	if onlyLoopback(inv.Addrs) {
		a.printf("note: this link can be used on this machine only; --address names another address\n")
	}
	if next != "" {
		a.next("%sthe other machine can join", next)
	}
}

// onlyLoopback reports whether a link with these addresses is of use on this
// machine only. The node chooses no such address by itself.
func onlyLoopback(addrs []string) bool {
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, func(s string) bool {
		host, _, err := net.SplitHostPort(s)
		if err != nil {
			host = s
		}
		ip, err := netip.ParseAddr(host)
		return err != nil || !ip.Unmap().IsLoopback()
	})
}

// joinFlags are the flags of join.
type joinFlags struct{ file, as, passwordFile, userPasswordFile string }

func joinCmd(a *app) *cobra.Command {
	var f joinFlags
	c := &cobra.Command{
		Use:   "join [LINK]",
		Short: "Join a network with a join link",
		Long: `Join adds this node, and the user named in a join link, to a network. It creates
the node if there is none.

Give the link as an argument, at the prompt, as - for standard input, or with
--file, which may be a picture (PNG or JPEG) of the QR code. The input may
contain other text, such as an email or the output of "outrider user add". The
link's password is read from that text, from --password-file or from a prompt.
You then set the user's own password.

Joining works offline. The node keeps trying the addresses in the link, and join
reports what may prevent a connection.`,
		Example:     "  outrider join\n  outrider join 'outrider://c/#...'\n  outrider join --file bravo.orc\n  outrider join --file photo.jpg\n  outrider join - --password-file link.pw --user-password-file bravo.pw < link.txt",
		Args:        cobra.MaximumNArgs(1),
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return join(cmd.Context(), a, args, f)
		},
	}
	fl := c.Flags()
	fl.StringVar(&f.file, "file", "", "read the link from this file, or from the QR code in this picture")
	fl.StringVar(&f.as, "as", "", "your name, if the link is for a team")
	passwordFlag(c, &f.passwordFile, "password-file", "the link's password")
	passwordFlag(c, &f.userPasswordFile, "user-password-file", "the user's new password")
	return c
}

func join(ctx context.Context, a *app, args []string, f joinFlags) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	alone := f.passwordFile == "" && f.userPasswordFile != "-"
	link, err := a.readLink(ctx, args, f.file, alone)
	if err != nil {
		return err
	}
	linkPassword, err := a.linkPassword(ctx, link, f.passwordFile, "Password of the link")
	if err != nil {
		return err
	}
	if link.Frame, err = ownLink(ctx, link.Frame, linkPassword, f.as); err != nil {
		return err
	}
	userPassword, err := a.newPassword(ctx, f.userPasswordFile, "New password for the user on this node")
	if err != nil {
		return err
	}
	done, next, err := applyLink(ctx, a, dir, wire.Join{Link: deeplink.Link(link.Frame), Password: string(linkPassword), UserPassword: string(userPassword)})
	if err != nil {
		return err
	}
	if a.json {
		return a.emit(done)
	}
	who := done.Name // known only if a neighbour has told it already
	if who == "" {
		who = done.User
	}
	a.printf("%s is on this node, in network %s (%s)\n", clean(who), clean(done.Network.Name), clean(short(done.Network.ID)))
	if done.Hint != "" {
		for _, line := range strings.Split(done.Hint, "\n") {
			a.printf("%s\n", clean(line))
		}
	}
	a.next("%soutrider login %s", next, oneWord(clean(who)))
	return a.werr
}

// applyLink asks the running node, or opens the folder when none runs; next is
// what then has to be typed first.
func applyLink(ctx context.Context, a *app, dir string, j wire.Join) (done joined, next string, err error) {
	if !running(ctx, dir) {
		done, err = provision.Join(ctx, dir, j)
		var f *failure
		if errors.As(err, &f) && f.code == codeNoNode {
			if _, err = provision.Init(ctx, dir); err == nil {
				done, err = provision.Join(ctx, dir, j)
			}
		}
		return done, upFirst(dir), err
	}
	c, err := a.client()
	if err != nil {
		return done, "", err
	}
	var out wire.Joined
	if _, err = c.call(ctx, http.MethodPost, "/v1/network/join", j, &out); err != nil {
		return done, "", err
	}
	return joined{Network: out.Network, User: out.UserID, Name: out.Name, Reached: out.Reached, Hint: out.Hint}, "", nil
}
