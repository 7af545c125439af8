package week

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/home"
)

// TestModel plays random scripts on whole nodes and checks the invariants in modelcheck_test.go.
// field-tests/README.md lists its variables.
func TestModel(t *testing.T) {
	if dir := os.Getenv(networkEnv); dir != "" {
		modelChild(t, dir, os.Getenv("MODEL_SCRIPT"))
		return
	}
	playScripts(t, chooseScripts(t, pastFaults, 8, drawScript))
}

// chooseScripts returns the named scripts and those of so many seeds, unless the environment asks for others.
func chooseScripts(t *testing.T, named map[string]string, count uint64, draw func(seed uint64) script) map[string]string {
	if text := os.Getenv("MODEL_SCRIPT"); text != "" {
		return map[string]string{"script": text}
	}
	first, scripts := uint64(1), maps.Clone(named)
	if os.Getenv("MODEL_FIRST") != "" {
		first = number(t, "MODEL_FIRST")
	}
	if os.Getenv("MODEL_SEEDS") != "" {
		count = number(t, "MODEL_SEEDS")
		clear(scripts)
	}
	for seed := first; seed < first+count; seed++ {
		scripts[fmt.Sprint("seed=", seed)] = draw(seed).String()
	}
	return scripts
}

// playScripts founds one network, and plays each script on a copy of it.
func playScripts(t *testing.T, scripts map[string]string) {
	t.Parallel()
	dir := scratch(t)
	if out, err := playScript(dir, ""); err != nil {
		t.Fatalf("founding the network: %v\n%s", err, out)
	}
	for name, text := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkScript(t, dir, text)
		})
	}
}

var violation = regexp.MustCompile(`VIOLATION: [a-z ]+:`)

func checkScript(t *testing.T, dir, text string) {
	sc, err := readScript(text)
	if err != nil {
		t.Fatal(err)
	}
	out, err := playScript(dir, text)
	if err == nil {
		if os.Getenv("MODEL_LOG") != "" {
			t.Log(out)
		}
		return
	}
	if os.Getenv("MODEL_SHRINK") != "" {
		sc = sc.shrink(func(less script) bool {
			said, err := playScript(dir, less.String())
			if err == nil || violation.FindString(said) != violation.FindString(out) {
				return false
			}
			out = said
			return true
		})
	}
	t.Errorf("MODEL_SCRIPT='%v'\n%s", sc, out)
}

// networkEnv names the directory of the network that every script starts from.
const networkEnv = "MODEL_NETWORK"

// playScript uses a child process, for the reasons of apartFrom. The empty script founds the network.
func playScript(dir, text string) (string, error) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestModel$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), "GOGC=300", "GOMAXPROCS=1", networkEnv+"="+dir, "MODEL_SCRIPT="+text)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// founded describes that network.
type founded struct {
	Users []identity.UserID
	Nodes []identity.NodeID
	At    time.Time
}

func modelChild(t *testing.T, network, text string) {
	home.SealAtFloor()
	dir, a, index := scratch(t), newRealTimePool(), filepath.Join(network, "index")
	defer a.close()
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var level slog.Level
		must(level.UnmarshalText([]byte(cmp.Or(os.Getenv("MODEL_LOG"), "error"))))
		with := func(u *unit, do func(*model)) *model {
			w, err := newWorld(Config{Seed: 1}, u, dir, a, slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: level})))
			must(err)
			w.begin, w.tracef = time.Now(), func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
			m := newModel(w)
			do(m)
			for _, b := range w.boards {
				w.halt(b)
			}
			if m.geo != nil && m.geo.core != nil {
				m.must(m.geo.core.stop())
				time.Sleep(time.Minute) // for the server's last goroutines, which Shutdown does not await
			}
			if len(w.violations) > 0 {
				t.FailNow()
			}
			return m
		}
		if text == "" {
			time.Sleep(time.Until(began))
			u, err := newUnit(t.Context(), filepath.Join(dir, "unit"), names[:archiver+1])
			must(err)
			for _, b := range with(u, (*model).found).boards {
				must(os.Remove(filepath.Join(b.dir(), "place")))              // or each copy would count as a restore
				must(os.Truncate(filepath.Join(b.dir(), "db", "reserve"), 0)) // 32 MiB of zeros
				must(copyFolder(b.dir(), filepath.Join(network, b.name)))
			}
			must(provisionCore(network))
			raw, err := json.Marshal(founded{u.users, u.nodes, time.Now()})
			must(err)
			must(os.WriteFile(index, raw, 0o600))
			return
		}
		var f founded
		raw, err := os.ReadFile(index)
		must(err)
		must(json.Unmarshal(raw, &f))
		sc, err := readScript(text)
		must(err)
		time.Sleep(time.Until(f.At) + time.Hour + time.Minute)
		with(&unit{network, f.Users, f.Nodes}, func(m *model) {
			if slices.ContainsFunc(sc, step.needsGeography) {
				m.survey(t, sc, network, dir)
			}
			m.run(sc)
		})
	})
}

func (m *model) switchOn(users []*user) {
	m.meet()
	for _, u := range users {
		m.start(u.board)
		m.must(m.login(u))
	}
}

// found confirms all users and appoints the second admin.
func (m *model) found() {
	m.ntp = true
	m.switchOn(m.users[:1])
	for _, u := range m.users[1:] {
		m.start(u.board)
	}
	time.Sleep(contact)
	m.switchOn(m.users)
	time.Sleep(contact)
	var sheet wire.NetworkSheet
	m.must(m.users[0].operate("POST /v1/network/renew", wire.AdminCall{AdminPassword: adminPassword}, nil))
	m.must(m.users[0].operate("POST /v1/network/sheet", wire.NetworkSheet{AdminPassword: adminPassword}, &sheet))
	time.Sleep(contact)
	m.must(m.users[1].operate("POST /v1/network/admins", wire.NewAdmin{Words: sheet.Words, AdminPassword: adminPassword}, nil))
	time.Sleep(contact)
}

func (m *model) run(sc script) {
	m.now, m.ntp = 1, slices.ContainsFunc(sc, func(s step) bool { return s.op == "ntp" })
	m.switchOn(m.users[:writers])
	if m.geo != nil {
		m.switchOn(m.users[archiver:])
	}
	time.Sleep(5 * time.Second)
	for _, s := range sc {
		_ = m.step(s) // a refusal is an answer
	}
	if m.geo != nil && !m.settleApart() {
		return
	}
	m.recover()
	if !m.converge() {
		return
	}
	// The network must still work, from and to each user who had a mishap.
	left := m.remaining()
	for i, u := range left {
		if m.steady(u) && !u.wrongClock && m.steady(left[(i+1)%len(left)]) && !left[(i+1)%len(left)].wrongClock {
			continue
		}
		who, next := slices.Index(m.users, u), left[(i+1)%len(left)]
		m.must(m.step(step{op: "send", who: who, arg: next.name[:1]}))
		if u.view.hasMember(u) && len(u.view.room.Members) > 1 {
			m.must(m.step(step{op: "say", who: who, arg: "-"}))
		}
	}
	for who, u := range m.users[:admins] {
		if err := m.step(step{op: "ban", who: who, arg: "previews"}); err != nil {
			m.fail("locked out: admin %s cannot change the policy: %v", u.name, err)
		}
	}
	m.converge()
}

func (m *model) step(s step) error {
	m.now++
	synctest.Wait()
	err := operations[s.op](m, m.users[s.who], s.arg)
	if err == nil {
		m.done[s.op]++
		m.trace("%d: %v", m.now, s)
	} else {
		m.trace("%d: %v is refused: %v", m.now, s, err)
	}
	m.pass(s.pause)
	if m.geo != nil && s.pause > 0 {
		m.watch()
	}
	return err
}

// recover ends all faults. Only a node whose own clock was wrong has its date confirmed.
func (m *model) recover() {
	m.now++
	synctest.Wait()
	for _, u := range m.users {
		if u.wrongClock && !u.lost {
			m.must(m.setClock(u, "0s"))
			m.must(u.operate("POST /v1/clock/confirm", wire.ClockConfirmation{Now: time.Now()}, nil))
		}
	}
	m.switchOn(slices.DeleteFunc(slices.Clone(m.users), func(u *user) bool { return u.running() == nil }))
}

// converge waits until the invariants hold, for up to 21 minutes.
func (m *model) converge() bool {
	var open findings
	for pause := 5 * time.Second; pause < 15*time.Minute; pause *= 2 {
		time.Sleep(pause)
		synctest.Wait()
		if open = m.unsettled(); len(open) == 0 {
			return true
		}
	}
	for _, line := range open {
		m.fail("%s", line)
	}
	m.tellStates(strings.Join(open, " "))
	return false
}

// pastFaults are scripts that once failed.
var pastFaults = map[string]string{
	"new key":                     "logout A - 0s; flash B A 20s; newkey B A 20s",
	"unsent":                      "room A - 20s; backup A - 0s; split A - 0s; restore A - 0s; say A - 0s; file A - 2s; newkey A A 2s",
	"lost node":                   "logout A - 0s; flash C A 20s; lose C A 20s",
	"archive":                     "archive A - 0s; logout E - 0s; send C A 20s; revoke C A 20s",
	"empty room":                  "room C - 20s; say D - 2s; revoke C A 20s",
	"restore":                     "room C - 20s; backup C - 0s; remove C D 20s; restore C - 20s; say C - 20s",
	"cut off":                     "group A - 2s; save A - 20s; split A - 0s; remove A C 2s; flash C - 0s; unsave C - 20s",
	"owner's new key":             "room C - 2s; newkey C A 0s",
	"archive, lost node":          "archive A - 0s; split E - 2s; send C D 20s; lose C A 0s",
	"second restore":              "backup A - 0s; room D C 20s; restore A - 0s; login A - 2s; restore A - 0s; login A - 2s; say B - 0s",
	"lost revocation":             "backup A - 0s; group A B 20s; revoke D A 0s; restore A - 2s; say C - 20s",
	"removed, new key":            "group A - 1s; logout D - 0s; remove B D 20s; remove A B 20s; newkey B B 20s",
	"removed, restored":           "ntp A - 0s; archive B - 0s; group A B 20s; backup C - 0s; send D C 20s; clock A 72h 2s; title A B 70s; remove A C 20s; restore C - 2s",
	"all seem expired":            "logout D - 0s; send C D 20s; clock D 17520h 2s; newkey C B 20s",
	"restored admin":              "backup B - 0s; ban B atak 0s; ban B atak 20s; ban A previews 2s; split B - 1s; restore B - 0s; ban B location 0s",
	"forgotten ban":               "backup B - 0s; ban B atak 20s; split B - 1s; restore B - 0s; ban B location 0s; ban B location 0s",
	"forgotten revocation":        "backup B - 0s; revoke C B 20s; split B - 1s; restore B - 0s; revoke D B 0s",
	"restart after restore":       "backup D - 0s; restore D - 0s; send D C 0s; clock D 72h 0s",
	"unseen key":                  "split C - 2s; newkey A B 1s; send A C 1s; newkey A A 20s",
	"revoked new key":             "group B - 20s; split C - 2s; newkey D A 20s; revoke D A 20s",
	"revoked new key of an admin": "group B - 20s; split C - 2s; newkey A A 2s; revoke A A 20s",
	"question before prekeys":     "room D - 20s; backup A - 0s; restore A - 2s; restart A - 4s; newkey A B 20s",
	"fast clock":                  "clock B 17520h 2s; ban B atak 20s; clock B 0s 20s",
}
