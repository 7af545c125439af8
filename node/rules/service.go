package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// ErrConfigOlder means that this node knows a version that outdates the given one.
var ErrConfigOlder = errors.New("this node knows a newer version of this group's policy; nothing was changed")

// ErrConfigWithdrawn means that an admin has withdrawn the given version.
var ErrConfigWithdrawn = errors.New("an admin has withdrawn this version; nothing was changed")

// ErrNoRootYet means that the node lacks the network's root record, so it cannot verify an
// admin's signature yet.
var ErrNoRootYet = errors.New("this node has not met its network yet, so it cannot verify its admins; apply the policy after the first contact")

// errIssuerRevoked means that the issuing admin's certificate was revoked.
var errIssuerRevoked = errors.New("the admin who issued it has been revoked")

// Deps holds the dependencies of a Service.
type Deps struct {
	Home      *home.Home
	Rules     *Rules
	Roster    *roster.Roster // nil while the node is enrolling
	Clock     identity.Clock
	Links     identity.Clock // the clock that decides whether an exported policy has expired
	Settings  config.Config
	Admin     func(ctx context.Context, password []byte) (home.Signer, error) // decrypts the admin key
	Published func()                                                          // called when the data directory has new objects for the mesh

	// Reported returns a node's name and, if the node has sent a report, the user whose invitation
	// granted its operation. It may be nil.
	Reported func(identity.NodeID) (name string, operator identity.UserID, reported bool)
}

// A Service issues, reads and applies signed policies in a node's data directory. It works the
// same whether or not the node is running.
type Service struct{ Deps }

var _ Configs = Service{}

// ReadConfig describes what applying a link would do, and changes nothing.
func (d Service) ReadConfig(ctx context.Context, q GivenConfig) (OpenedConfig, error) {
	v, k, err := d.open(ctx, q)
	if err != nil {
		return OpenedConfig{}, configError(err)
	}
	out, err := d.outcome(v, k)
	return out, configError(err)
}

// ApplyConfig verifies the policy in a link and stores it on this node.
func (d Service) ApplyConfig(ctx context.Context, q GivenConfig) (OpenedConfig, error) {
	v, k, err := d.open(ctx, q)
	if err != nil {
		return OpenedConfig{}, configError(err)
	}
	out, err := d.outcome(v, k)
	if err == nil {
		err = d.Rules.addDurably(k)
	}
	return out, configError(err)
}

// open parses, decrypts and verifies a link, and checks its issuer and dates. It does not
// compare the policy with the versions known here.
func (d Service) open(ctx context.Context, q GivenConfig) (v policy.Version, k storedVersion, err error) {
	m := d.Home.Network()
	if m == nil {
		return v, k, fmt.Errorf("rules: read policy: %w", home.ErrNoNetwork)
	}
	frame, err := deeplink.DecodeLink(q.Link)
	if err != nil {
		return v, k, err
	}
	u, err := deeplink.OpenUpdate(ctx, frame, q.Password, m.All())
	if err != nil {
		return v, k, err
	}
	if err := d.authorise(u); err != nil {
		return v, k, fmt.Errorf("rules: read policy: %w", err)
	}
	if v.Config, err = policy.Read(u.Config); err != nil {
		return v, k, err
	}
	clockUnsure, err := u.Config.CheckTime(d.Links)
	if err != nil {
		return v, k, fmt.Errorf("%w; this node's clock says %s: set it if that is wrong, else ask for a new one", err, d.Links.Now().Format(time.RFC3339))
	}
	v.Signed, v.Source = u.Config, sourceOf(u.Config, q.File && deeplink.NeedsPassword(frame))
	k = storedVersion{Raw: u.Config.Raw(), Admin: u.Admin.Raw(), Source: v.Source}
	if v.Source != policy.FromMesh {
		k.Mark = home.Accepted(d.Links, u.Config.NotBefore, u.Config.Expires)
	}
	v.Unverified = k.Mark != nil || clockUnsure
	return v, k, nil
}

// sourceOf returns the source by which a policy is ranked. A policy that was signed for pushing
// counts as from the mesh, even if a person brought it. The caller passes true only for a file
// that needs a password; a file without one is just a saved link.
func sourceOf(c identity.SignedConfig, file bool) policy.Source {
	switch {
	case c.Handout == identity.Pushed:
		return policy.FromMesh
	case file:
		return policy.FromFile
	}
	return policy.FromLink
}

// authorise checks that u was signed by an admin of this network who has the role for it and is
// not revoked.
func (d Service) authorise(u deeplink.Update) error {
	if d.Roster == nil {
		return ErrNoRootYet
	}
	chain := u.Chain()
	if err := chain.Authenticate(d.Roster.Root()); err != nil {
		return err
	}
	if _, revoked := d.Roster.AdminChain(u.Config.Issuer); revoked {
		return errIssuerRevoked
	}
	if err := chain.CheckTime(d.Clock); err != nil {
		return err
	}
	return u.Config.Verify(d.Roster.Root().ID(), u.Admin)
}

// outcome describes the effect of applying an authentic version.
func (d Service) outcome(v policy.Version, k storedVersion) (out OpenedConfig, err error) {
	m := d.Home.Network()
	out = OpenedConfig{ConfigState: d.stateView(policy.Group{Version: v, Seen: v.Sequence}), Network: m.ID, NetworkName: m.Name, Issuer: fmt.Sprintf("%x", v.Signed.Issuer[:])}
	if err := d.Rules.checkNotOutdated(v); err != nil {
		return out, fmt.Errorf("rules: apply policy: %w", err)
	}
	before, after := d.Rules.statesWith(k)
	for _, g := range after.Groups {
		if g.Group == v.Group {
			out.InForce = g.Source == v.Source && (g.Sequence == v.Sequence || g.Merged)
			out.Conflict, out.Seen = len(g.Against) > 0, g.Seen
		}
	}
	out.InForce = out.InForce || v.Withdrawn
	out.Changed = !sameState(before, after)
	out.Changes = d.changes(v, before, after)
	return out, nil
}

// changes describes what a version changes for this node's users, and for everybody.
func (d Service) changes(v policy.Version, before, after policy.State) (lines []string) {
	hosted, _ := d.Home.Accounts.Users() // never fails for an open data directory
	for _, id := range hosted {
		a, b := before.Policy(id), after.Policy(id)
		name := d.nameOf(id)
		for _, what := range policy.Changes(before, after, id) {
			lines = append(lines, name+" "+what)
		}
		if !slices.Equal(a.Groups, b.Groups) && len(b.Groups) > 0 {
			lines = append(lines, fmt.Sprintf("%s is in group %s", name, strings.Join(b.Groups, ", ")))
		}
	}
	lines = append(lines, d.commonChanges(before, after)...)
	if v.Withdrawn {
		lines = append(lines, fmt.Sprintf("the policy of group %s is withdrawn, up to version %d", v.Group, v.Sequence))
	}
	return lines
}

// commonChanges describes the changes that affect everybody: archive users and default rooms.
func (d Service) commonChanges(before, after policy.State) (lines []string) {
	was, is := before.ComplianceReaders(), after.ComplianceReaders()
	for _, id := range is {
		if !slices.Contains(was, id) {
			lines = append(lines, fmt.Sprintf("%s is the archive user: all messages are archived from now on", d.nameOf(id)))
		}
	}
	for _, id := range was {
		if !slices.Contains(is, id) {
			lines = append(lines, fmt.Sprintf("%s no longer archives messages", d.nameOf(id)))
		}
	}
	return slices.Concat(lines, d.keyChanges(before, after), roomChanges(before, after))
}

func (d Service) nameOf(id identity.UserID) string {
	return cmp.Or(d.knownName(id), "user "+id.String()[:8])
}

// knownName returns a user's name, or "" if it has not arrived. An invited person who has not
// joined yet also has a name.
func (d Service) knownName(id identity.UserID) string {
	if d.Roster == nil {
		return ""
	}
	if u, ok := d.Roster.User(id); ok {
		return u.Name
	}
	name, _ := d.Roster.Heard(id)
	return name
}

func (d Service) reader(id identity.UserID) Reader {
	return Reader{User: id, Name: d.nameOf(id)}
}

// stateView describes one version, or a group's policy in force.
func (d Service) stateView(g policy.Group) ConfigState {
	c := ConfigState{
		Group: g.Group, Sequence: g.Sequence, Issued: g.NotBefore, Expires: g.Expires,
		Files: g.Switches.Files, Location: g.Switches.Location, Seen: g.Seen, Conflict: len(g.Against) > 0, Unverified: g.Unverified, Later: g.Later,
		Compliance: g.Compliance, ComplianceName: d.knownName(g.Compliance), NoReadReceipts: g.Switches.NoReadReceipts, NoATAK: g.Switches.NoATAK,
		NoPreviews: g.Switches.NoPreviews, KeepDays: g.Switches.KeepDays, Rooms: g.Rooms, NetworkRooms: g.NetworkRooms, Clear: g.Clear, KeepTracks: g.KeepTracks,
		Settings: g.Values(), Merged: g.Merged,
	}
	if g.Source != 0 {
		c.Source = g.Source.String()
	}
	c.PastDays = pastDays(g.Expires, d.Clock.Now())
	for _, id := range g.Members {
		c.Members = append(c.Members, d.reader(id))
	}
	return c
}

// pastDays returns the days since end, counting a started day as one. It returns 0 if end is
// zero or has not passed.
func pastDays(end, now time.Time) int {
	if !end.IsZero() && now.After(end) {
		return 1 + int(now.Sub(end)/(24*time.Hour))
	}
	return 0
}

// Policy returns the policy in force. A user gets their own options and the groups that those
// come from. The zero user, which stands for the operator, gets all groups.
func (d Service) Policy(_ context.Context, user identity.UserID) (out Policy, err error) {
	st := d.Rules.State()
	for _, id := range st.ComplianceReaders() {
		out.Readers = append(out.Readers, d.reader(id))
	}
	r := st.Policy(user)
	if !user.IsZero() {
		out.Files, out.Location = Switch{Allowed: r.Files, Group: r.NoFiles}, Switch{Allowed: r.Location, Group: r.NoLocation}
		out.NoReadReceipts = r.NoReceipts
		out.NoPreviews = r.NoPreview
		out.NoATAK = r.NoTAK
		out.Groups = r.Groups
		out.Settings, out.Typing = st.Settings(user), !r.NoTyping
	}
	for _, g := range st.Groups {
		if !user.IsZero() && !slices.Contains(r.Groups, g.Group) {
			continue
		}
		c := d.stateView(g)
		if !user.IsZero() {
			c.Members = nil // only admins may see a group's members
		}
		out.Configs = append(out.Configs, c)
	}
	return out, nil
}

// pageLink returns a link as a URL of this node's web app, for a nearby phone.
func (d Service) pageLink(frame []byte) string {
	addrs := d.Settings.Reachable()
	if len(addrs) == 0 {
		return ""
	}
	host, _, err := net.SplitHostPort(addrs[0])
	if err != nil {
		return ""
	}
	link, _ := deeplink.WebLink(net.JoinHostPort(host, fmt.Sprint(d.Settings.PagePort())), frame) // missing if the address fits no URL
	return link
}

// configError wraps err in the error class that selects its API response.
func configError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrConfigOlder), errors.Is(err, ErrConfigWithdrawn), errors.Is(err, ErrNoRootYet), errors.Is(err, errIssuerRevoked),
		errors.Is(err, identity.ErrForeign), errors.Is(err, identity.ErrSignature), errors.Is(err, identity.ErrRole), errors.Is(err, identity.ErrExpired),
		errors.Is(err, identity.ErrNotYetValid):
		return fmt.Errorf("%w: %w", apierr.ErrConfig, err)
	case errors.Is(err, deeplink.ErrIsJoin), errors.Is(err, deeplink.ErrSecret):
		return fmt.Errorf("%w: %w", apierr.ErrLink, err)
	case errors.Is(err, policy.ErrWindow), errors.Is(err, policy.ErrMalformed):
		return fmt.Errorf("%w: %w", err, chat.ErrInvalid)
	case errors.Is(err, chat.ErrInvalid), errors.Is(err, chat.ErrNotFound), errors.Is(err, chat.ErrState), errors.Is(err, chat.ErrRole):
		return err
	}
	return apierr.FolderError(err)
}
