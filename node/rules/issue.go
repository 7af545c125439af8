package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/policy"
	"outrider/offline/roster"
	"outrider/store/keep"
)

// The default periods during which an exported policy can be applied.
const (
	configTTLDefault    = 7 * 24 * time.Hour
	configTTLPrivileged = policy.MaxPrivilegedExpiry
)

// maxIssued is how many versions the list of issued policies keeps. The oldest are dropped
// first, but never a group's newest.
const maxIssued = 400

// issuedFile is the list of policies issued on this node, stored in admin/issued. It determines
// the next version number, and keeps links so that they can be shown again. It holds no
// passwords.
type issuedFile struct {
	Configs []issuedConfig `cbor:"1,keyasint"`
}

// issuedName is that list's path within the data directory.
var issuedName = filepath.Join("admin", "issued")

func checkIssued(raw []byte) error { return identity.Unmarshal(raw, new(issuedFile)) }

// Files returns this package's files that the data directory stores in two copies.
func Files() home.Files { return home.Files{fileName: checkFile, issuedName: checkIssued} }

// An issuedConfig is one policy version that was issued on this node.
type issuedConfig struct {
	Raw   []byte `cbor:"1,keyasint"`           // the signed policy
	Frame []byte `cbor:"2,keyasint,omitempty"` // the encrypted form that its link carries; absent if it was pushed over the mesh instead
}

func (d Service) loadIssued() (f issuedFile, err error) {
	raw, _, err := keep.Read(d.Home.Place(issuedName), checkIssued, d.Home.Shelf())
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err == nil {
		err = identity.Unmarshal(raw, &f)
	}
	if err != nil {
		return f, fmt.Errorf("rules: read the list of issued policies: %w; restore %s from a backup: without it a version number could be used twice", err, d.Home.Path(issuedName))
	}
	return f, nil
}

// addIssued records a version. Call it before the version leaves this node, so that its number
// is never reused.
func (d Service) addIssued(c issuedConfig) error {
	f, err := d.loadIssued()
	if err != nil {
		return err
	}
	f.Configs = append(f.Configs, c)
	for len(f.Configs) > maxIssued {
		at := slices.IndexFunc(f.Configs, func(o issuedConfig) bool { return !f.newest(o) })
		if at < 0 {
			break
		}
		f.Configs = slices.Delete(f.Configs, at, at+1)
	}
	raw, err := identity.Marshal(f)
	if err != nil {
		return fmt.Errorf("rules: list of issued policies: %w", err)
	}
	return d.Home.Keep(issuedName, raw)
}

// newest reports whether no later version of the same group is listed.
func (f issuedFile) newest(c issuedConfig) bool {
	s, err := identity.ParseConfig(c.Raw)
	return err == nil && !slices.ContainsFunc(f.Configs, func(o issuedConfig) bool {
		t, err := identity.ParseConfig(o.Raw)
		return err == nil && t.Scope == s.Scope && t.Sequence > s.Sequence
	})
}

// IssueConfig signs the next version of a group's policy. It needs no connection to any other node.
func (d Service) IssueConfig(ctx context.Context, q NewConfig) (IssuedConfig, error) {
	out, err := d.issue(ctx, q)
	return out, configError(err)
}

// checkCanIssue refuses a node that cannot sign policies.
func (d Service) checkCanIssue() error {
	switch {
	case d.Home.Network() == nil:
		return fmt.Errorf("rules: issue policy: %w", home.ErrNoNetwork)
	case !d.Home.IsAdmin():
		return fmt.Errorf("rules: issue policy: %w", apierr.ErrNotAdmin)
	case d.Roster == nil:
		return fmt.Errorf("rules: issue policy: %w", ErrNoRootYet)
	}
	return nil
}

func (d Service) issue(ctx context.Context, q NewConfig) (out IssuedConfig, err error) {
	if err := d.checkCanIssue(); err != nil {
		return out, err
	}
	q.Group = groupName(q.Group)
	if err := policy.CheckName(q.Group); err != nil {
		return out, fmt.Errorf("rules: issue policy: %w", err)
	}
	if q.Again {
		return d.newestLink(q.Group)
	}
	c, from, err := d.nextConfig(q)
	if err != nil {
		return out, err
	}
	if err := d.checkToken(ctx, from, c); err != nil {
		return out, err
	}
	seen, err := d.previewChanges(c)
	if err != nil {
		return out, err
	}
	seen.NotReached, err = d.notReached(c, q)
	if err != nil {
		return out, err
	}
	defer func() { out.Foreseen = seen }()
	if q.DryRun {
		return d.unsignedView(c), nil
	}
	a, err := d.Admin(ctx, q.AdminPassword)
	if err != nil {
		return out, err
	}
	signed, err := d.sign(c, from, q, a)
	if err != nil {
		return out, err
	}
	if c, err = policy.Read(signed); err != nil {
		return out, err
	}
	if c.Pushed {
		return d.issuedView(c, signed, nil), d.push(signed)
	}
	frame, password, err := d.seal(ctx, q, a, d.Home.Network(), signed)
	if err != nil {
		return out, err
	}
	if err := d.addIssued(issuedConfig{Raw: signed.Raw(), Frame: frame}); err != nil {
		return out, err
	}
	out = d.issuedView(c, signed, frame)
	out.Password = password
	return out, nil
}

// sign completes the parts of c that depend on its issuer, and signs it. baseVersions holds the
// versions that c was derived from. The history recorded in c is built from exactly those,
// because it must not claim a version that has arrived since.
func (d Service) sign(c policy.Config, baseVersions []policy.Version, q NewConfig, a home.Signer) (identity.SignedConfig, error) {
	if limited(a.Cert) {
		if err := d.preserveReader(&c, q); err != nil {
			return identity.SignedConfig{}, err
		}
		if err := checkPrivileged(c, baseVersions); err != nil {
			return identity.SignedConfig{}, err
		}
		if widensAudience(c, baseVersions) {
			return identity.SignedConfig{}, errAudienceRole
		}
	}
	restored := d.Home.Restored()
	branched := !restored.IsZero() || slices.ContainsFunc(baseVersions, func(v policy.Version) bool { return policy.Branch(v.Signed) != 0 })
	if branched || len(d.Roster.Admins()) > 1 { // a single series of versions needs no history, and stays short
		c.Follow(baseVersions, a.Key.Public().ID(), restored)
	}
	return c.Sign(d.Roster.Root().ID(), a.Key)
}

// push records a version and queues it for the mesh.
func (d Service) push(s identity.SignedConfig) error {
	if err := d.addIssued(issuedConfig{Raw: s.Raw()}); err != nil {
		return err
	}
	if err := d.Home.Publish(roster.Config(s)); err != nil {
		return err
	}
	d.Published()
	return nil
}

// seal encrypts a signed policy for export. It returns the frame, which is the binary content
// of a link or file, and the password if it generated one.
func (d Service) seal(ctx context.Context, q NewConfig, a home.Signer, m *home.Membership, s identity.SignedConfig) (frame []byte, password string, err error) {
	u := deeplink.Update{Config: s, Admin: a.Cert}
	if q.Open {
		frame, err = deeplink.SealUpdateTo(u, a.Key, m.Newest())
		return frame, "", err
	}
	secret := q.Password
	if len(secret) == 0 {
		if password, err = deeplink.Words(); err != nil {
			return nil, "", err
		}
		secret = []byte(password)
	}
	frame, err = deeplink.SealUpdate(ctx, u, a.Key, secret, home.KeyCost())
	return frame, password, err
}

// nextConfig builds the next version of a group's policy. It also returns the versions that the
// result is derived from.
func (d Service) nextConfig(q NewConfig) (c policy.Config, from []policy.Version, err error) {
	issued, err := d.loadIssued()
	if err != nil {
		return c, from, err
	}
	from = d.versions(issued, q.Group)
	prev, highest := policy.Base(from), d.highestSequence(issued, q.Group)
	known := prev.Sequence > 0 && !prev.Withdrawn
	if q.Withdraw && !known {
		return c, from, fmt.Errorf("rules: issue policy: group %s has no policy here: %w", q.Group, chat.ErrNotFound)
	}
	if !known && q.Group == policy.OperatorList {
		return c, from, &chat.Plain{Text: "that name is reserved; outrider node operator changes the operators", Is: chat.ErrInvalid}
	}
	if !known && len(d.groups(issued)) >= policy.MaxGroups {
		return c, from, fmt.Errorf("rules: issue policy: a network has at most %d security groups: %w", policy.MaxGroups, chat.ErrInvalid)
	}
	now := d.Clock.Now()
	c = policy.Config{
		Group: q.Group, Sequence: highest + 1, Pushed: q.Push || q.Withdraw, NotBefore: now, MaxAge: q.MaxAge, Withdrawn: q.Withdraw,
		Switches: policy.Allowed,
	}
	if known {
		c.Supersedes = prev.Signed.Hash()
		if !q.Withdraw {
			inherit(&c, prev.Config)
			c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(id identity.UserID) bool { return slices.Contains(prev.Disputed, id) })
		}
	} else if rest := policy.Base(d.versions(issued, policy.Default)); rest.Sequence > 0 {
		// The new group's members leave the group named "default", and must keep its restrictions.
		c.Switches, c.KeepTracks = rest.Switches, rest.KeepTracks
		c.Switches.Tag = ""               // a group without a tag uses that of "default"
		c.Switches.MeshtasticBridges = "" // bridges belong to the rooms of "default"
		c.Switches.Hardened = false       // only "default" has this option
		c.Switches.ReleaseKey = ""        // and this one
		c.Switches.RequireLock = false    // that of "default" applies to all groups
	}
	if !known && d.standsInForList(issued, q.Group) {
		c.Switches.MayOperate = true
	}
	if q.Back != nil {
		old, err := earlierVersion(append(d.versionsOfOtherAdmins(issued), issued.versions()...), q.Group, *q.Back, highest)
		if err != nil {
			return c, from, err
		}
		inherit(&c, old)
	}
	if !q.Withdraw {
		if err := d.fill(&c, q); err != nil {
			return c, from, err
		}
		if err := d.amendMembers(&c, q.Add, q.Remove); err != nil {
			return c, from, err
		}
		if err := d.checkBots(c); err != nil {
			return c, from, err
		}
		if err := fillRooms(&c, q); err != nil {
			return c, from, err
		}
	}
	switch {
	case q.TTL > 0:
		c.Expires = now.Add(q.TTL)
	case c.Pushed:
	case !c.Compliance.IsZero():
		c.Expires = now.Add(configTTLPrivileged)
	default:
		c.Expires = now.Add(configTTLDefault)
	}
	return c, from, nil
}

// fill sets the options, archive user and members that q requests.
func (d Service) fill(c *policy.Config, q NewConfig) error {
	c.Rooms = withoutBridgeRooms(*c) // fillRooms adds those of the bridges that stay
	q, err := d.withGatewayIDs(q)
	if err != nil {
		return err
	}
	hadGateway := c.Switches.TAKGateways != ""
	if err := setSwitches(c, q); err != nil {
		return err
	}
	defaultTAKEmergencies(&c.Switches, hadGateway, q)
	if err := d.fillReader(c, q.Compliance); err != nil {
		return err
	}
	if q.Members == nil {
		return nil
	}
	c.Members = nil
	for _, who := range q.Members {
		id, err := d.findUser(who)
		if err != nil {
			return err
		}
		c.Members = append(c.Members, id)
	}
	return nil
}

func (d Service) findUser(who string) (id identity.UserID, err error) {
	list, err := d.Roster.FindUser(who)
	if len(list) > 1 { // an expired, unused join link leaves its name behind
		if holders := d.Roster.Holders(who); len(holders) == 1 {
			list = holders
		}
	}
	switch {
	case err != nil:
		return id, fmt.Errorf("rules: issue policy: %q: %w: %w", who, err, chat.ErrInvalid)
	case len(list) == 0:
		return id, fmt.Errorf("rules: issue policy: nobody called %q is known here; give the user's id: %w", who, chat.ErrNotFound)
	case len(list) > 1:
		return id, fmt.Errorf("rules: issue policy: %d users are called %q, give the id (outrider user list): %w", len(list), who, chat.ErrState)
	}
	return list[0], nil
}

// highestSequence returns a group's highest version number that was ever seen or issued here.
func (d Service) highestSequence(issued issuedFile, group string) uint64 {
	highest := d.Rules.seen(group)
	for _, v := range issued.versions() {
		if v.Group == group {
			highest = max(highest, v.Sequence)
		}
	}
	return highest
}

// versions returns a group's valid versions, whether or not they were issued here.
func (d Service) versions(issued issuedFile, group string) []policy.Version {
	list := d.Rules.versions(group)
	for _, v := range issued.versions() {
		if v.Group == group && !d.Rules.revoked(v.Signed) {
			chain, _ := d.Roster.AdminChain(v.Signed.Issuer)
			v.Limited = chain != nil && limited(chain.Leaf())
			list = append(list, v)
		}
	}
	return list
}

func (f issuedFile) versions() (out []policy.Version) {
	for _, c := range f.Configs {
		if v, err := (storedVersion{Raw: c.Raw}).version(); err == nil {
			out = append(out, v)
		}
	}
	return out
}

// groups returns the sorted names of the groups that have a policy.
func (d Service) groups(issued issuedFile) (names []string) {
	newest := map[string]policy.Version{}
	for _, v := range issued.versions() {
		if v.Sequence > newest[v.Group].Sequence {
			newest[v.Group] = v
		}
	}
	for _, g := range d.Rules.State().Groups {
		if g.Sequence > newest[g.Group].Sequence {
			newest[g.Group] = g.Version
		}
	}
	for name, v := range newest {
		if !v.Withdrawn {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// newestLink returns the link that was last issued for a group, if it can still be applied.
func (d Service) newestLink(group string) (out IssuedConfig, err error) {
	list, err := d.Issued(context.Background())
	if err != nil {
		return out, err
	}
	for _, c := range list { // the newest first
		if c.Group == group && c.Link != "" {
			if !c.Live {
				return out, fmt.Errorf("rules: issue policy: the newest link of group %s can no longer be applied; make a new one: %w", group, chat.ErrState)
			}
			return c, nil
		}
	}
	return out, fmt.Errorf("rules: issue policy: no link of group %s was issued here: %w", group, chat.ErrNotFound)
}

// Issued lists the policy versions that this node knows, whichever admin issued them, by group
// and newest first.
func (d Service) Issued(context.Context) (out []IssuedConfig, err error) {
	f, err := d.loadIssued()
	if err != nil {
		return nil, configError(err)
	}
	for _, c := range f.Configs {
		v, err := (storedVersion{Raw: c.Raw}).version()
		if err != nil {
			return nil, fmt.Errorf("rules: read the list of issued policies: %w", err)
		}
		out = append(out, d.issuedView(v.Config, v.Signed, c.Frame))
	}
	for _, v := range d.versionsOfOtherAdmins(f) {
		out = append(out, d.issuedView(v.Config, v.Signed, nil))
	}
	out = slices.DeleteFunc(out, func(c IssuedConfig) bool { return c.Group == policy.OperatorList && c.Withdrawn })
	slices.SortStableFunc(out, func(a, b IssuedConfig) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(b.Sequence, a.Sequence))
	})
	return out, nil
}

// unsignedView describes the version that a dry run would issue.
func (d Service) unsignedView(c policy.Config) IssuedConfig {
	state := d.stateView(policy.Group{Version: policy.Version{Config: c}, Seen: c.Sequence - 1})
	return IssuedConfig{ConfigState: state, Pushed: c.Pushed, Withdrawn: c.Withdrawn}
}

func (d Service) issuedView(c policy.Config, s identity.SignedConfig, frame []byte) IssuedConfig {
	out := IssuedConfig{
		ConfigState: d.stateView(policy.Group{Version: policy.Version{Config: c, Signed: s}, Seen: c.Sequence}), Pushed: c.Pushed, Withdrawn: c.Withdrawn,
	}
	_, err := s.CheckTime(d.Links)
	out.Live = err == nil && c.Sequence > d.Rules.State().Withdrawn[c.Group] && !c.Withdrawn
	if frame != nil {
		out.Link = deeplink.Link(frame)
		out.PageLink = d.pageLink(frame)
		out.NeedsPassword = deeplink.NeedsPassword(frame)
	}
	return out
}
