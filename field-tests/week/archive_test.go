package week

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/modems"
	"outrider/mesh/identity"
	simair "outrider/mesh/sim/air"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/offline/compliance"
)

// twoSites is five whole nodes. Site A is a border node and the archive user's. Site B is a
// border node, a sender and a recipient. Only the border nodes ever reach the other site.
type twoSites struct {
	*radioUnit
	borderA, keeper, borderB, sender, recipient *person

	lastSent time.Time
	records  map[string]int    // how often each text or file name was archived
	files    map[string][]byte // the archived files
}

// A siteWay joins the sites.
type siteWay struct {
	equip func(s *twoSites) // before the nodes start; may be nil
	open  func(s *twoSites) // may be nil
	step  func(s *twoSites) // once a minute while the way is open; may be nil
	limit time.Duration     // from its opening until all is archived and proven
	files bool
}

func siteWays() map[string]siteWay {
	channel := exercise.NewChannel(2, 1)
	return map[string]siteWay{
		"relays": {limit: 3 * time.Minute, files: true, open: (*twoSites).linkBorders},
		"channel": {
			limit: 15 * time.Minute, files: true,
			equip: func(s *twoSites) {
				channel.Tune(exercise.Radio{Bps: 32000}, func(int, int) bool { return false })
				s.onChannel(channel, s.borderA, s.borderB)
			},
			open: func(*twoSites) { channel.Tune(exercise.Radio{Bps: 32000}, func(int, int) bool { return true }) },
		},
		"packet radio": {
			limit: 3 * time.Hour,
			equip: func(s *twoSites) {
				s.channel = modems.NewAir(s.t, simair.Config{Seed: 1})
				s.plug(s.borderA.board, "serial")
				s.plug(s.borderB.board, "serial")
			},
			open: func(s *twoSites) {
				for _, p := range []*person{s.borderA, s.borderB} {
					s.must(p.board.running().socket.request(s.t.Context(), apiCall{method: "POST", path: "/v1/radios", body: object{"kind": "serial", "device": "/dev/simulated"}}, nil))
				}
			},
		},
		"drive": {limit: 3 * time.Minute, files: true, step: (*twoSites).carryToArchive},
	}
}

// TestArchiveCopyTakesEveryWay delivers messages within site B while it is cut off, so that
// no relay keeps their bundles, and then opens one way to site A.
func TestArchiveCopyTakesEveryWay(t *testing.T) {
	for _, name := range []string{"relays", "channel", "packet radio", "drive"} {
		t.Run(name, func(t *testing.T) {
			atTwoSites(t, name, func(s *twoSites, way siteWay) {
				file := make([]byte, 40<<10)
				_, _ = rand.NewChaCha8([32]byte{}).Read(file) // it never fails
				want := []string{"sold the fuel", "gone in a minute"}
				s.deliver(object{"text": want[0]})
				s.deliver(object{"text": want[1], "ttl_s": 60})
				if way.files {
					s.deliverFile("ledger.bin", file)
					want = append(want, "ledger.bin")
				}
				time.Sleep(20 * time.Minute)
				s.archive()
				if len(s.records) > 0 || !s.proof(s.sender).Until().Before(s.lastSent) {
					s.t.Fatalf("while the sites are apart: records %v and proof %+v, want none of that time", s.records, s.proof(s.sender))
				}
				if way.open != nil {
					way.open(s)
				}
				s.awaitProof(way, want...)
				if way.files && !bytes.Equal(s.files["ledger.bin"], file) {
					s.t.Errorf("the archived file has %d bytes, want the %d that were sent", len(s.files["ledger.bin"]), len(file))
				}
			})
		})
	}
}

// TestArchiveCopySurvivesRestarts restarts both ends while the copies wait. The sender stays logged out.
func TestArchiveCopySurvivesRestarts(t *testing.T) {
	atTwoSites(t, "relays", func(s *twoSites, way siteWay) {
		s.deliver(object{"text": "listed before the restart"})
		time.Sleep(time.Minute)
		s.deliver(object{"text": "not listed before the restart"})
		file := s.deliverFile("recalled.bin", []byte("taken back"))
		s.post(s.sender, "messages/"+file+"/recall", object{}, nil)
		for _, p := range []*person{s.sender, s.keeper} {
			s.must(p.board.down())
			s.must(p.board.up())
		}
		way.open(s)
		time.Sleep(10 * time.Minute) // the archive user is logged out too
		for range 2 {                // as `archive run --once`: the first session may end before the conversation's keys are opened
			s.proof(s.sender)
			s.archive()
			time.Sleep(time.Millisecond)
			s.keeper.logout()
		}
		if got := s.records["not listed before the restart"]; got != 1 {
			s.t.Errorf("after two short sessions the text has %d records, want 1", got)
		}
		s.awaitProof(way, "listed before the restart", "not listed before the restart", "recalled.bin")
		if got, want := string(s.files["recalled.bin"]), "taken back"; got != want {
			s.t.Errorf("the recalled file is archived as %q, want %q", got, want)
		}
	})
}

// TestArchiveProvesOnlyWhatIsWritten keeps the proof back while a message waits for the archiver,
// and while a listed one is absent.
func TestArchiveProvesOnlyWhatIsWritten(t *testing.T) {
	atTwoSites(t, "relays", func(s *twoSites, way siteWay) {
		way.open(s)
		time.Sleep(time.Minute)
		s.deliver(object{"text": "in the queue"})
		time.Sleep(5 * time.Minute)
		if got := s.proof(s.sender).Until(); !got.Before(s.lastSent) {
			s.t.Errorf("proven until %v while the message is in the queue, want before %v", got, s.lastSent)
		}
		s.awaitProof(way, "in the queue")

		s.partition([]int{0, 0, 1, 1, 1})
		before := time.Now()
		s.deliver(object{"text": "lost with its node"})
		time.Sleep(time.Minute) // its list is on the border node, and no copy yet
		s.must(s.sender.board.down())
		way.open(s)
		time.Sleep(12 * time.Minute)
		s.archive()
		if got := s.proof(s.sender); got.Lacking != 1 || got.Until().After(before) {
			s.t.Errorf("proof of the lost node = %+v, want 1 message lacking and an end before %d", got, before.Unix())
		}
		if got := s.proof(s.borderB); len(got.Runs) != 1 {
			s.t.Errorf("proof of a node that has sent nothing = %+v, want one run", got)
		}
	})
}

// atTwoSites plays a test in a process of its own, after the sites have learnt of the archive and parted.
func atTwoSites(t *testing.T, wayName string, play func(*twoSites, siteWay)) {
	atTwoSitesWithPreset(t, wayName, identity.PresetStandard, play)
}

func atTwoSitesWithPreset(t *testing.T, wayName string, preset identity.Preset, play func(*twoSites, siteWay)) {
	if os.Getenv(radioEnv) == "" {
		t.Parallel()
		t.Log(radioProcess(t, t.Name(), wayName))
		return
	}
	home.SealAtFloor()
	dir, a := scratch(t), newRealTimePool()
	defer a.close()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		r, way := &radioUnit{t: t}, siteWays()[wayName]
		u, err := newUnitWithPreset(t.Context(), filepath.Join(dir, "unit"), names[:5], preset)
		r.must(err)
		r.world, err = newWorld(Config{Seed: 1}, u, dir, a, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
		r.must(err)
		r.begin = time.Now()
		p := r.people
		s := &twoSites{radioUnit: r, borderA: p[0], keeper: p[1], borderB: p[2], sender: p[3], recipient: p[4], records: map[string]int{}, files: map[string][]byte{}}
		if way.equip != nil {
			way.equip(s)
		}
		for _, b := range r.boards {
			defer r.halt(b)
			r.must(b.up())
		}
		s.nameArchive()
		r.partition([]int{0, 0, 1, 1, 1})
		time.Sleep(time.Minute)
		play(s, way)
	})
}

func (s *twoSites) nameArchive() {
	s.partition(make([]int, len(s.boards)))
	time.Sleep(time.Minute)
	for _, p := range s.people {
		s.must(p.login(p.board.running()))
	}
	time.Sleep(time.Minute)
	policy := wire.NewConfig{Group: "default", Compliance: new(s.keeper.id.String()), Push: true, AdminPassword: adminPassword}
	s.must(s.borderA.board.running().socket.request(s.t.Context(), apiCall{method: "POST", path: "/v1/configs", body: policy}, nil))
	time.Sleep(2 * time.Minute)
}

func (s *twoSites) linkBorders() { s.network.setInRange(s.borderA.board.id, s.borderB.board.id, true) }

// carryToArchive takes the drive one way. What it brings back on its next trip is not needed.
func (s *twoSites) carryToArchive() {
	s.must(os.RemoveAll(s.driveDir))
	s.carry(s.sender.board)
	s.carry(s.borderA.board)
}

func (s *twoSites) onChannel(c *exercise.Channel, people ...*person) {
	for i, p := range people {
		p.board.adjustOptions = func(o *node.Options, _ *nodeRun) {
			o.Config.Mesh = config.Default().Mesh
			o.Around.Interfaces = func() []node.Interface {
				return []node.Interface{{Name: "air", Addr: netip.PrefixFrom(exercise.Addr(i), 24), MTU: 1500, Open: func() (node.Socket, error) { return c.Open(i), nil }}}
			}
		}
	}
}

func (s *twoSites) deliver(message object) {
	s.t.Helper()
	message["to"] = s.recipient.id.String()
	s.awaitDelivery(apiCall{method: "POST", path: "/v1/messages", body: message})
}

func (s *twoSites) deliverFile(name string, content []byte) (id string) {
	s.t.Helper()
	return s.awaitDelivery(apiCall{method: "POST", path: "/v1/files?to=" + s.recipient.id.String() + "&name=" + name, body: content})
}

// awaitDelivery sends a message, which must not wait for the archive.
func (s *twoSites) awaitDelivery(send apiCall) (id string) {
	s.t.Helper()
	var m wire.Message
	s.lastSent = time.Now().Truncate(time.Second)
	s.must(s.sender.request(send, &m))
	time.Sleep(5 * time.Second)
	s.must(s.sender.request(apiCall{method: "GET", path: "/v1/messages/" + m.ID}, &m))
	if m.State != "delivered" {
		s.t.Fatalf("state after 5 s = %q, want delivered", m.State)
	}
	return m.ID
}

// archive does what the archiver does with the queue.
func (s *twoSites) archive() {
	var q wire.ArchiveQueue
	s.must(s.keeper.request(apiCall{method: "GET", path: "/v1/archive/queue?limit=100"}, &q))
	done := wire.ArchiveDone{Head: wire.ArchiveEnd{N: 1, Hash: strings.Repeat("0", 64)}}
	for _, e := range q.Entries {
		for _, r := range s.parse(e.Records) {
			s.records[r.Said()]++
		}
		if e.File != nil {
			var content []byte
			s.must(s.keeper.request(apiCall{method: "GET", path: "/v1/files/" + e.ID}, &content))
			s.files[e.File.Name] = content
		}
		done.IDs = append(done.IDs, e.ID)
	}
	s.must(s.keeper.request(apiCall{method: "POST", path: "/v1/archive/done", body: done}, nil))
}

func (s *twoSites) parse(lines []json.RawMessage) []compliance.Record {
	records := make([]compliance.Record, len(lines))
	for i, line := range lines {
		s.must(json.Unmarshal(line, &records[i]))
	}
	return records
}

// proof returns what the archiver would record about a person's node.
func (s *twoSites) proof(of *person) compliance.NodeProof {
	var book wire.Logbook
	s.must(s.keeper.request(apiCall{method: "GET", path: "/v1/archive/logbook?network=1"}, &book))
	for _, r := range s.parse(book.Network) {
		if e := r.Event(); e.Kind == compliance.EventNode && e.Subject == of.board.id.String() {
			return compliance.NodeProofOf(e)
		}
	}
	s.t.Fatalf("the audit log does not name the node of %s", of.name)
	return compliance.NodeProof{}
}

// awaitProof waits until the sender's node is proven complete beyond its last message. By then each wanted record must be there once.
func (s *twoSites) awaitProof(way siteWay, want ...string) {
	s.t.Helper()
	start := time.Now()
	for {
		if way.step != nil {
			way.step(s)
		}
		s.archive()
		proof := s.proof(s.sender)
		if len(proof.Runs) == 1 && !proof.Until().Before(s.lastSent) {
			break
		}
		if time.Since(start) > way.limit {
			s.t.Fatalf("after %v: proof %+v with records %v, want one run beyond %d", way.limit, proof, s.records, s.lastSent.Unix())
		}
		time.Sleep(time.Minute)
	}
	fmt.Println("proven after", time.Since(start).Round(time.Second))
	for _, text := range want {
		if got := s.records[text]; got != 1 {
			s.t.Errorf("%q has %d records, want 1", text, got)
		}
	}
}
