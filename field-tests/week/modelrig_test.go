package week

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/rules"
	"outrider/offline/policy"
)

// A modelRig founds the model's network, or plays one script on a copy of it.
type modelRig struct {
	t        *testing.T
	template string // the founded network, which scripts share
	dir      string // this process's own
	pool     realTimePool
}

// founded describes the network in the template.
type founded struct {
	Preset   identity.Preset
	Hardened bool
	Visits   bool
	Users    []identity.UserID
	Nodes    []identity.NodeID
	At       time.Time
}

func (r modelRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r modelRig) indexFile() string { return filepath.Join(r.template, "index") }

// with calls do with a copy of the nodes in dir, equipped for a script, and then stops them.
func (r modelRig) with(dir string, f founded, sc script, do func(*model)) *model {
	var level slog.Level
	r.must(level.UnmarshalText([]byte(cmp.Or(os.Getenv("MODEL_LOG"), "error"))))
	log := slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: level}))
	w, err := newWorld(Config{Seed: 1}, &unit{dir, f.Users, f.Nodes}, r.dir, r.pool, log)
	r.must(err)
	w.begin = time.Now()
	w.tracef = func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
	m := newModel(w, f)
	m.survey(r, sc)
	do(m)
	for _, b := range w.boards {
		w.halt(b)
	}
	if m.geo.core != nil {
		m.must(m.geo.core.stop())
	}
	time.Sleep(time.Minute) // for the last goroutines of the core's server and of TLS connections
	if len(w.violations) > 0 {
		r.t.FailNow()
	}
	return m
}

func (r modelRig) play(sc script) {
	var f founded
	raw, err := os.ReadFile(r.indexFile())
	r.must(err)
	r.must(json.Unmarshal(raw, &f))
	time.Sleep(time.Until(f.At) + time.Hour + time.Minute)
	r.with(r.template, f, sc, func(m *model) { m.run(sc) })
}

// bareNetwork is the network of a script without the setting "preset". It is made as in a shell, with
// one person at each node and no policy, and costs less. The others are made as by the setup page.
const bareNetwork = "bare"

// found writes the template.
func (r modelRig) found() {
	time.Sleep(time.Until(began))
	preset, bare := identity.PresetStandard, filepath.Base(r.template) == bareNetwork
	if !bare {
		var err error
		preset, err = identity.ParsePreset(filepath.Base(r.template))
		r.must(err)
	}
	u, err := newUnitWithPreset(r.t.Context(), filepath.Join(r.dir, "unit"), names[:nodeCount], preset)
	r.must(err)
	if !bare {
		r.signFirstPolicies(u)
	}
	f := founded{Preset: preset, Hardened: !bare, Visits: !bare, Users: u.users, Nodes: u.nodes}
	m := r.with(u.dir, f, script{{op: "ntp", arg: "-"}}, func(m *model) { f.Users = append(f.Users, m.found(bare)...) })
	for _, b := range m.boards {
		r.allowCopies(b.dir())
		r.must(os.Truncate(filepath.Join(b.dir(), "db", "reserve"), 0)) // 32 MiB of zeros
		r.must(copyFolder(b.dir(), filepath.Join(r.template, b.name)))
	}
	r.must(provisionCore(r.template))
	f.At = time.Now()
	raw, err := json.Marshal(f)
	r.must(err)
	r.must(os.WriteFile(r.indexFile(), raw, 0o600))
}

// allowCopies keeps a copy of a data directory from counting as a restore.
func (r modelRig) allowCopies(dir string) { r.must(os.Remove(filepath.Join(dir, "place"))) }

// allHands is the title of the room for everybody.
const allHands = "All hands"

// signFirstPolicies does what its namesake in node/outrider/internal/setup does for the setup page.
func (r modelRig) signFirstPolicies(u *unit) {
	h, err := node.OpenHome(filepath.Join(u.dir, names[0]))
	r.must(err)
	policies, closeStore, err := node.OfflineConfigs(h, settings(), slog.New(slog.DiscardHandler))
	r.must(err)
	_, err = policies.IssueConfig(r.t.Context(), rules.NewConfig{
		Group: policy.Default, Settings: map[string]string{"hardened": policy.On, "visits": policy.On}, NetworkRooms: []string{allHands},
		Push: true, AdminPassword: []byte(adminPassword),
	})
	r.must(err)
	founder := wire.OperatorChange{Names: []string{u.users[0].String()}, Operates: wire.OperatesAny, AdminPassword: adminPassword}
	_, err = policies.(rules.Service).ChangeOperators(r.t.Context(), founder)
	r.must(err)
	r.must(errors.Join(closeStore(), h.Close()))
	r.allowCopies(filepath.Join(u.dir, names[0]))
}

// found invites the crew, confirms all users and appoints the second admin. It returns the crew's ids.
func (m *model) found(bare bool) (crew []identity.UserID) {
	founder := m.users[0]
	for _, h := range m.hosts[:archiver] {
		h.bridge = !bare // so that no script has to generate the RSA keys of its CA
	}
	m.meet()
	m.must(m.switchOn(founder.host))
	for _, h := range m.hosts {
		m.start(h.board)
	}
	time.Sleep(contact)
	for _, u := range m.users {
		m.must(m.login(u))
	}
	for who := nodeCount; who < len(homeNode) && !bare; who++ {
		crew = append(crew, m.invite(names[who], m.hosts[homeNode[who]]))
	}
	time.Sleep(contact)
	var sheet wire.NetworkSheet
	m.must(founder.operate("POST /v1/network/renew", wire.AdminCall{AdminPassword: adminPassword}, nil))
	m.must(founder.operate("POST /v1/network/sheet", wire.NetworkSheet{AdminPassword: adminPassword}, &sheet))
	time.Sleep(contact)
	m.must(m.users[1].operate("POST /v1/network/admins", wire.NewAdmin{Words: sheet.Words, AdminPassword: adminPassword}, nil))
	time.Sleep(contact)
	return crew
}

// invite has a new person scan their invitation at a running node.
func (m *model) invite(name string, at *host) (id identity.UserID) {
	link, err := m.users[0].joinLink(name, false)
	if err != nil {
		m.must(err)
		return id
	}
	var s wire.Session
	m.must(at.operate("POST /v1/invitations/accept", object{"link": link.Link, "link_password": *link.Password, "password": userPassword}, &s))
	m.must(id.UnmarshalText([]byte(s.UserID)))
	return id
}
