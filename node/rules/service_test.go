package rules

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

const networkName = "eagle"

func TestMain(m *testing.M) {
	home.SealAtFloor()
	os.Exit(m.Run())
}

func newHome(t *testing.T) *home.Home {
	t.Helper()
	h, err := home.Init(filepath.Join(t.TempDir(), "node"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// setClock trusts a clock as one that was set, as a node does.
type setClock struct{ *roster.Clock }

func (c setClock) Trusted() bool { return !c.Suspect() }
func (c setClock) Certain() bool { return c.Clock.Trusted() }

// A ministry is a network's root and two admins, and a node of theirs.
type ministry struct {
	t       *testing.T
	root    *identity.RootRecord
	rootKey identity.RootKey
	admins  [2]home.Signer
	secret  identity.NetworkSecret
	now     time.Time
	home    *home.Home
	service Service
	member  identity.UserID
}

func newMinistry(t *testing.T) *ministry {
	t.Helper()
	m := &ministry{t: t, now: time.Now().Truncate(time.Minute), home: newHome(t), secret: identity.NetworkSecret{Generation: 3, Secret: [32]byte{7}}, member: identity.UserID{5}}
	var err error
	if m.root, m.rootKey, err = identity.CreateRoot(networkName, identity.PresetLean, m.now.AddDate(-1, 0, 0)); err != nil {
		t.Fatal(err)
	}
	for i := range m.admins {
		m.admins[i] = m.newAdmin(identity.RoleAdmin)
	}
	self, err := identity.Issue(m.root.ID(), m.admins[0].Key, identity.Certificate{Class: identity.ClassNode, Key: m.home.Key().Public(), NotBefore: m.now.AddDate(-1, 0, 0), NotAfter: m.now.AddDate(1, 0, 0)})
	if err != nil {
		t.Fatal(err)
	}
	err = m.home.Found(home.Membership{
		ID: m.root.ID(), Name: networkName, Root: m.root.Raw(), Secrets: []home.Secret{{Generation: m.secret.Generation, Secret: m.secret.Secret}},
		Chain: identity.Chain{self, m.admins[0].Cert}.Marshal(),
	})
	if err != nil {
		t.Fatal(err)
	}
	m.host()
	m.open(true)
	return m
}

// host makes the member a user of the node.
func (m *ministry) host() {
	m.t.Helper()
	key, err := identity.NewPrivateKey()
	if err != nil {
		m.t.Fatal(err)
	}
	cert, err := identity.Issue(m.root.ID(), m.admins[0].Key, identity.Certificate{Class: identity.ClassUser, Subject: m.member[:], Key: key.Public(), Generation: 1, NotBefore: m.now.AddDate(-1, 0, 0), NotAfter: m.now.AddDate(1, 0, 0)})
	if err != nil {
		m.t.Fatal(err)
	}
	defer m.home.Act()()
	err = m.home.Host(m.t.Context(), home.NewUser{ID: m.member, Key: key, Chain: identity.Chain{cert, m.admins[0].Cert}, Name: "the member", Password: []byte("a good long password")})
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *ministry) newAdmin(roles identity.Role) home.Signer {
	m.t.Helper()
	key, err := identity.NewPrivateKey()
	if err != nil {
		m.t.Fatal(err)
	}
	cert, err := m.rootKey.IssueAdmin(m.root.ID(), identity.Certificate{Key: key.Public(), Roles: roles, NotBefore: m.now.AddDate(-1, 0, 0), NotAfter: m.now.AddDate(1, 0, 0)})
	if err != nil {
		m.t.Fatal(err)
	}
	return home.Signer{Key: key, Cert: cert}
}

// open reads the folder as a start does. Its clock shows m.now and is, or is
// not, to be trusted.
func (m *ministry) open(trusted bool) {
	m.t.Helper()
	clock := roster.NewClock(func() time.Time { return m.now }, time.Unix(0, 0))
	if trusted {
		clock.Vouch()
	}
	r := roster.New(m.root, []identity.NetworkSecret{m.secret}, clock, slog.New(slog.DiscardHandler))
	for _, a := range m.admins {
		m.tell(r, roster.Certificate(identity.Chain{a.Cert}))
	}
	rules, err := Load(m.home, r, slog.New(slog.DiscardHandler))
	if err != nil {
		m.t.Fatal(err)
	}
	m.service = Service{Deps{Home: m.home, Settings: config.Default(), Rules: rules, Roster: r, Clock: clock, Links: setClock{clock}, Published: func() {}}}
}

func (m *ministry) tell(r *roster.Roster, o roster.Object) {
	m.t.Helper()
	payload, err := r.Seal(o)
	if err == nil {
		err = r.Apply(payload)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// convoy is version n of a group that has the member and forbids files.
func (m *ministry) convoy(n uint64) policy.Config {
	return policy.Config{
		Group: "convoy", Sequence: n, NotBefore: m.now.Add(-time.Hour), Expires: m.now.Add(24 * time.Hour), Members: []identity.UserID{m.member},
		Switches: policy.Switches{Location: true},
	}
}

// link signs a config and seals it to the network.
func (m *ministry) link(c policy.Config, by home.Signer) string {
	m.t.Helper()
	s, err := c.Sign(m.root.ID(), by.Key)
	if err != nil {
		m.t.Fatal(err)
	}
	return m.linkOf(deeplink.Update{Config: s, Admin: by.Cert}, by)
}

func (m *ministry) linkOf(u deeplink.Update, by home.Signer) string {
	m.t.Helper()
	frame, err := deeplink.SealUpdateTo(u, by.Key, m.secret)
	if err != nil {
		m.t.Fatal(err)
	}
	return deeplink.Link(frame)
}

func (m *ministry) apply(link string) (OpenedConfig, error) {
	return m.service.ApplyConfig(m.t.Context(), GivenConfig{Link: link})
}

func (m *ministry) mustApply(link string) OpenedConfig {
	m.t.Helper()
	out, err := m.apply(link)
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}

// files is the version of convoy in force, 0 for none, and whether the member
// may send files.
func (m *ministry) inForce() (sequence uint64, files bool) {
	st := m.service.Rules.State()
	for _, g := range st.Groups {
		if g.Group == "convoy" {
			sequence = g.Sequence
		}
	}
	return sequence, st.Policy(m.member).Files
}

func (m *ministry) want(what string, sequence uint64, files bool) {
	m.t.Helper()
	if s, f := m.inForce(); s != sequence || f != files {
		m.t.Errorf("%s: version %d in force, files %v; want %d, %v", what, s, f, sequence, files)
	}
}

func TestLinkApplies(t *testing.T) {
	m := newMinistry(t)
	link := m.link(m.convoy(1), m.admins[0])
	shown, err := m.service.ReadConfig(t.Context(), GivenConfig{Link: link})
	if err != nil || !shown.Changed || !shown.InForce || len(shown.Changes) == 0 || !strings.Contains(shown.Changes[0], "may no longer send or open files (group convoy)") {
		t.Fatalf("shown as %+v, %v", shown, err)
	}
	m.want("after show", 0, true)
	m.mustApply(link)
	m.want("applied", 1, false)
	again := m.mustApply(link)
	if again.Changed {
		t.Error("the second time changed something")
	}
	m.open(true)
	m.want("after a restart", 1, false)
}

// TestSourcesAndVersions: pushed over file over link; within one the higher
// version; what was seen stays known.
func TestSourcesAndVersions(t *testing.T) {
	m := newMinistry(t)
	m.mustApply(m.link(m.convoy(6), m.admins[0]))
	open := m.convoy(4)
	open.Switches = policy.Allowed
	frame, err := deeplink.SealUpdate(t.Context(), m.update(open, m.admins[1]), m.admins[1].Key, []byte("a good long password"), kdf.Floor())
	if err != nil {
		t.Fatal(err)
	}
	file := GivenConfig{Link: deeplink.Link(frame), Password: []byte("a good long password"), File: true}
	if out, err := m.service.ApplyConfig(t.Context(), file); err != nil || out.Source != "file" || !out.InForce || out.Seen != 6 {
		t.Fatalf("file: %+v, %v", out, err)
	}
	m.want("a file over a link", 4, true)
	if out := m.mustApply(m.link(m.convoy(7), m.admins[0])); out.InForce {
		t.Error("a link outranks a file")
	}
	m.want("a newer link beside a file", 4, true)

	push := m.convoy(3)
	push.Pushed, push.Expires = true, time.Time{}
	m.push(push, m.admins[0])
	m.want("pushed", 3, false)
	if st := m.service.Rules.State().Groups[0]; st.Seen != 7 || st.Source != policy.FromMesh {
		t.Errorf("seen %d, from the %v", st.Seen, st.Source)
	}
	push.Sequence, push.Switches = 8, policy.Allowed
	m.push(push, m.admins[1])
	m.want("pushed again", 8, true)
	m.open(true)
	m.want("after a restart whose store is lost", 8, true)

	// A link without a password counts as a link when it lies in a file.
	if out, err := m.service.ReadConfig(t.Context(), GivenConfig{Link: m.link(m.convoy(9), m.admins[0]), File: true}); err != nil || out.Source != "link" {
		t.Errorf("a file without a password: %+v, %v", out.Source, err)
	}
}

func (m *ministry) update(c policy.Config, by home.Signer) deeplink.Update {
	m.t.Helper()
	s, err := c.Sign(m.root.ID(), by.Key)
	if err != nil {
		m.t.Fatal(err)
	}
	return deeplink.Update{Config: s, Admin: by.Cert}
}

func (m *ministry) push(c policy.Config, by home.Signer) {
	m.t.Helper()
	s, err := c.Sign(m.root.ID(), by.Key)
	if err != nil {
		m.t.Fatal(err)
	}
	m.tell(m.service.Roster, roster.Config(s))
	if err := m.service.Rules.refresh(); err != nil {
		m.t.Fatal(err)
	}
}

// TestRefused: what is wrong in any way changes nothing, and says why.
func TestRefused(t *testing.T) {
	m := newMinistry(t)
	m.mustApply(m.link(m.convoy(5), m.admins[0]))
	other := newMinistry(t)
	other.secret = m.secret
	user := m.admins[0]
	var err error
	if user.Key, err = identity.NewPrivateKey(); err != nil {
		t.Fatal(err)
	}
	user.Cert, err = identity.Issue(m.root.ID(), m.admins[0].Key, identity.Certificate{Class: identity.ClassUser, Subject: m.member[:], Key: user.Key.Public(), Generation: 1, NotBefore: m.now.AddDate(-1, 0, 0), NotAfter: m.now.AddDate(1, 0, 0)})
	if err != nil {
		t.Fatal(err)
	}
	revoked := m.newAdmin(identity.RoleAdmin)
	m.tell(m.service.Roster, roster.Certificate(identity.Chain{revoked.Cert}))
	o, err := m.service.Roster.Revoke(m.admins[0].Key, m.now, revoked.Key.Public())
	if err != nil {
		t.Fatal(err)
	}
	m.tell(m.service.Roster, o)
	liar := m.newAdmin(identity.RoleAdmin)
	forged := m.update(m.convoy(9), m.admins[0])
	forged.Admin = liar.Cert
	locked, err := deeplink.SealUpdate(t.Context(), m.update(m.convoy(9), m.admins[0]), m.admins[0].Key, []byte("a good long password"), kdf.Floor())
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := *m
	elsewhere.secret.Secret[0]++
	late, early, old := m.convoy(9), m.convoy(9), m.convoy(9)
	late.NotBefore, late.Expires = m.now.Add(-48*time.Hour), m.now.Add(-time.Minute)
	early.NotBefore, early.Expires = m.now.Add(48*time.Hour), m.now.Add(49*time.Hour)
	old.NotBefore, old.MaxAge = m.now.Add(-5*24*time.Hour), 4*24*time.Hour
	cases := []struct {
		name, link string
		password   string
		is         error
		says       string
	}{
		{"ended", m.link(late, m.admins[0]), "", identity.ErrExpired, "expired"},
		{"not yet valid", m.link(early, m.admins[0]), "", identity.ErrNotYetValid, "not yet valid"},
		{"past its maximum age", m.link(old, m.admins[0]), "", identity.ErrExpired, "maximum age"},
		{"of another network", other.link(m.convoy(9), other.admins[0]), "", identity.ErrForeign, "of another network"},
		{"older than what is known", m.link(m.convoy(4), m.admins[0]), "", ErrConfigOlder, "knows a newer version"},
		{"by a user", m.link(m.convoy(9), user), "", identity.ErrRole, "role"},
		{"by an admin without the role", m.link(m.convoy(9), m.newAdmin(identity.RoleIssue)), "", identity.ErrRole, "role"},
		{"by a revoked admin", m.link(m.convoy(9), revoked), "", errIssuerRevoked, "revoked"},
		{"somebody else's config in an admin's frame", m.linkOf(forged, liar), "", deeplink.ErrIssuer, "not signed"},
		{"wrong password", deeplink.Link(locked), "not the password", deeplink.ErrPassword, "wrong password"},
		{"another network's key", elsewhere.link(m.convoy(9), m.admins[0]), "", deeplink.ErrSecret, "another network"},
		{"10 MB", deeplink.Scheme + strings.Repeat("J5JDD", 2<<20), "", deeplink.ErrTooLarge, "too large"},
		{"10 MB file", "OR1" + strings.Repeat("x", 10<<20), "", deeplink.ErrTooLarge, "too large"},
		{"no link", "outrider://c/#", "", deeplink.ErrDamaged, "damaged"},
	}
	before := m.snapshot()
	for _, c := range cases {
		_, err := m.service.ApplyConfig(t.Context(), GivenConfig{Link: c.link, Password: []byte(c.password)})
		switch {
		case err == nil:
			t.Errorf("%s: applied", c.name)
			continue
		case !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says):
			t.Errorf("%s: %v, want %v", c.name, err, c.is)
		case !errors.Is(err, apierr.ErrConfig) && !errors.Is(err, apierr.ErrLink):
			t.Errorf("%s: the API has no class for it: %v", c.name, err)
		}
		if _, err := m.service.ReadConfig(t.Context(), GivenConfig{Link: c.link, Password: []byte(c.password)}); err == nil {
			t.Errorf("%s: shown as if it were good", c.name)
		}
		if got := m.snapshot(); got != before {
			t.Errorf("%s: changed something:\n%s\n%s", c.name, before, got)
		}
	}
}

// snapshot is all that a refused config must not change.
func (m *ministry) snapshot() string {
	m.t.Helper()
	raw, err := os.ReadFile(m.home.Path("policy"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.t.Fatal(err)
	}
	return fmt.Sprintf("%x %+v", raw, m.service.Rules.State())
}

// TestAltered: one changed byte anywhere, with the check mended, and every
// truncation, changes nothing.
func TestAltered(t *testing.T) {
	m := newMinistry(t)
	link := m.link(m.convoy(1), m.admins[0])
	frame, err := deeplink.DecodeLink(link)
	if err != nil {
		t.Fatal(err)
	}
	before := m.snapshot()
	for i := range frame {
		bad := slices.Clone(frame)
		bad[i] ^= 1 << (i % 8)
		for _, b := range [][]byte{bad, mended(bad), frame[:i]} {
			if string(b) == string(frame) {
				continue // it was the check that was changed
			}
			if _, err := m.apply(deeplink.Link(b)); err == nil {
				t.Fatalf("byte %d of %d: applied", i, len(frame))
			}
		}
	}
	if m.snapshot() != before {
		t.Error("something changed")
	}
	m.mustApply(link)
}

// mended is a frame whose check bytes fit again.
func mended(frame []byte) []byte {
	rest := slices.Clone(frame[:len(frame)-2])
	sum := sha256.Sum256(rest)
	return append(rest, sum[:2]...)
}

// TestEquivocation: one number that stands for two things is shown, and the
// stricter value of each field is in force until the next number.
func TestEquivocation(t *testing.T) {
	m := newMinistry(t)
	a, b := m.convoy(2), m.convoy(2)
	b.Switches = policy.Switches{Files: true}
	m.mustApply(m.link(a, m.admins[0]))
	out := m.mustApply(m.link(b, m.admins[0]))
	if !out.Conflict {
		t.Error("no alarm")
	}
	if r := m.service.Rules.State().Policy(m.member); r.Files || r.Location {
		t.Errorf("not the stricter value: %+v", r)
	}
	m.open(true)
	if g := m.service.Rules.State().Groups[0]; len(g.Against) != 1 {
		t.Error("forgotten over a restart")
	}
	next := m.convoy(3)
	next.Switches = policy.Allowed
	if out := m.mustApply(m.link(next, m.admins[0])); out.Conflict {
		t.Error("the next version does not end it")
	}
	m.want("the next version", 3, true)
}

// TestNeverStops: what is in force stays so past its date, and says so.
func TestNeverStops(t *testing.T) {
	m := newMinistry(t)
	m.mustApply(m.link(m.convoy(1), m.admins[0]))
	m.now = m.now.Add(24*time.Hour + 12*24*time.Hour)
	m.open(true)
	m.want("twelve days past date", 1, false)
	p, err := m.service.Policy(t.Context(), m.member)
	if err != nil || len(p.Configs) != 1 || p.Configs[0].PastDays != 13 {
		t.Errorf("%+v, %v", p.Configs, err)
	}
}

// TestUnsetClock: a clock that nobody vouches for lets it in, marked; when
// the time is known it stays or goes.
func TestUnsetClock(t *testing.T) {
	for name, late := range map[string]bool{"in time": false, "too late": true} {
		m := newMinistry(t)
		m.open(false)
		link := m.link(m.convoy(1), m.admins[0])
		out := m.mustApply(link)
		if !out.Unverified || !m.service.Rules.hasUnverified() {
			t.Fatalf("%s: not marked", name)
		}
		m.open(false)
		m.want(name+", marked", 1, false)
		now := m.now.Add(time.Minute)
		if late {
			now = m.now.AddDate(0, 1, 0)
		}
		// The clock was set by a month, as far as anybody can tell, or not.
		if err := m.service.Rules.Confirm(now, time.Second, late); err != nil {
			t.Fatal(err)
		}
		if late {
			m.want(name, 0, true)
		} else {
			m.want(name, 1, false)
		}
		if m.service.Rules.hasUnverified() {
			t.Errorf("%s: still marked", name)
		}
	}
}

// TestIssuerRevokedLater: what a captured admin key has said counts no more.
func TestIssuerRevokedLater(t *testing.T) {
	m := newMinistry(t)
	open := m.convoy(2)
	open.Switches = policy.Allowed
	m.mustApply(m.link(m.convoy(1), m.admins[0]))
	m.mustApply(m.link(open, m.admins[1]))
	m.want("before", 2, true)
	o, err := m.service.Roster.Revoke(m.admins[0].Key, m.now, m.admins[1].Key.Public())
	if err != nil {
		t.Fatal(err)
	}
	m.tell(m.service.Roster, o)
	if err := m.service.Rules.refresh(); err != nil {
		t.Fatal(err)
	}
	m.want("after", 1, false)
}

// TestFullDisk: what cannot be written is not in force, and says so.
func TestFullDisk(t *testing.T) {
	m := newMinistry(t)
	if err := os.Mkdir(m.home.Path("policy.new"), 0o700); err != nil { // where the new file would be written
		t.Fatal(err)
	}
	link := m.link(m.convoy(1), m.admins[0])
	if _, err := m.apply(link); err == nil {
		t.Fatal("no error")
	}
	m.want("not written", 0, true)
	if err := os.Remove(m.home.Path("policy.new")); err != nil {
		t.Fatal(err)
	}
	m.mustApply(link)
	m.want("written", 1, false)
}

// A damaged file of rules is not taken for no rules: its copy counts. If that is
// damaged, too, all is refused that a policy can forbid, until one comes again.
func TestDamagedFile(t *testing.T) {
	m := newMinistry(t)
	m.mustApply(m.link(m.convoy(1), m.admins[0]))
	raw, err := os.ReadFile(m.home.Path("policy"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.home.Path("policy"), raw[:len(raw)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	if groups, damage := Look(m.home.Dir()); len(groups) != 1 || damage == "" {
		t.Errorf("looked at with a copy: %d groups, damage %q", len(groups), damage)
	}
	p, err := Load(m.home, nil, slog.New(slog.DiscardHandler))
	if err != nil || len(p.known.Versions) != 1 {
		t.Fatalf("with a copy: %v", err)
	}
	for _, name := range []string{"policy", "policy.copy"} {
		if err := os.WriteFile(m.home.Path(name), raw[:len(raw)-1], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // a start changes nothing
		m.open(true)
		st := m.service.Rules.State()
		if r := st.Policy(m.member); !st.Lost || r.Files || r.Location || r.NoFiles != chat.UnknownGroup || r.NoLocation != chat.UnknownGroup {
			t.Errorf("both are damaged: %+v, %+v", st, r)
		}
		if codes := m.service.Rules.Warnings(m.now); !slices.Contains(codes, "policy_lost") {
			t.Errorf("warned of %v", codes)
		}
	}
	m.mustApply(m.link(m.convoy(2), m.admins[0]))
	for range 2 {
		if st := m.service.Rules.State(); st.Lost || !st.Policy(m.member).Location {
			t.Errorf("it came again: %+v", st)
		}
		m.open(true)
	}
	m.want("applied again", 2, false)
}

// What a link forbade stays forbidden when the policies are lost, although the mesh
// brings back the one of another group.
func TestPushedPolicyHidesNoLoss(t *testing.T) {
	for how, harm := range map[string]func(string) error{
		"damaged": func(path string) error { return os.WriteFile(path, []byte("torn"), 0o600) },
		"gone":    os.Remove,
	} {
		t.Run(how, func(t *testing.T) {
			m := newMinistry(t)
			link, other := m.link(m.convoy(1), m.admins[0]), m.convoy(1)
			other.Group, other.Members, other.Pushed = "staff", nil, true
			m.mustApply(link)
			m.push(other, m.admins[0])
			if err := errors.Join(harm(m.home.Path("policy")), harm(m.home.Path("policy.copy"))); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				m.open(true)
				m.push(other, m.admins[0])
				if st := m.service.Rules.State(); !st.Lost || st.Policy(m.member).Files || len(st.Groups) != 1 {
					t.Errorf("the pushed one is back: %+v", st)
				}
				if _, damage := Look(m.home.Dir()); !strings.HasSuffix(damage, ": convoy") {
					t.Errorf("the doctor hears %q", damage)
				}
			}
			m.mustApply(link)
			m.open(true)
			if st := m.service.Rules.State(); st.Lost || !st.Policy(m.member).Location || st.Policy(m.member).Files {
				t.Errorf("both are back: %+v", st)
			}
		})
	}
}

// TestGroupLimit: the hundred and first group is refused.
func TestGroupLimit(t *testing.T) {
	m := newMinistry(t)
	for i := range policy.MaxGroups {
		c := m.convoy(1)
		c.Group = fmt.Sprintf("g%d", i)
		s, err := c.Sign(m.root.ID(), m.admins[0].Key)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(m.home.Path("admin"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := m.service.addIssued(issuedConfig{Raw: s.Raw()}); err != nil {
			t.Fatal(err)
		}
	}
	_, _, err := m.service.nextConfig(NewConfig{Group: "one-more"})
	if !errors.Is(err, chat.ErrInvalid) || !strings.Contains(err.Error(), "at most 100") {
		t.Errorf("one group too many: %v", err)
	}
	if _, _, err := m.service.nextConfig(NewConfig{Group: "g7"}); err != nil {
		t.Errorf("another version of a group there is: %v", err)
	}
}
