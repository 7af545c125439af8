package week

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/api/wire"
	backups "outrider/node/board"
)

// skipToDay keeps all nodes off until a day of the test. Then everybody logs in, which renews their keys.
func (s *twoSites) skipToDay(day int) {
	for _, b := range s.boards {
		s.must(b.down())
	}
	time.Sleep(time.Until(s.begin.Add(time.Duration(day) * 24 * time.Hour)))
	for _, p := range s.people {
		s.must(p.board.up())
		s.must(p.login(p.board.running()))
	}
	time.Sleep(2 * time.Minute)
}

// confirmUsers brings the sites together once more, and replaces the provisional certificates.
func (s *twoSites) confirmUsers() {
	s.linkBorders()
	for _, p := range s.people[1:] {
		accept := object{"who": p.id.String(), "admin_password": adminPassword}
		s.must(s.borderA.board.running().socket.request(s.t.Context(), apiCall{method: "POST", path: "/v1/network/enrolments/accept", body: accept}, nil))
	}
	time.Sleep(2 * time.Minute)
	s.skipToDay(0)
	s.partition([]int{0, 0, 1, 1, 1})
}

// outliveArchiveKeys keeps the sites apart until the archive's certificate has expired at site B.
func (s *twoSites) outliveArchiveKeys(day int) {
	s.t.Helper()
	s.confirmUsers()
	s.skipToDay(80)
	s.skipToDay(day)
	if got := s.archiveAtSender(); !got.Absent {
		s.t.Fatalf("on day %d the archive is %+v, want absent", day, got)
	}
}

func (s *twoSites) archiveAtSender() wire.ArchiveReader {
	var a wire.Archive
	s.must(s.sender.request(apiCall{method: "GET", path: "/v1/archive"}, &a))
	return a.Readers[0]
}

// awaitRecords waits until each text is archived, and checks that it is there once.
func (s *twoSites) awaitRecords(limit time.Duration, want ...string) {
	s.t.Helper()
	lacks := func(text string) bool { return s.records[text] == 0 }
	for start := time.Now(); slices.ContainsFunc(want, lacks) && time.Since(start) < limit; s.archive() {
		time.Sleep(10 * time.Second)
	}
	for _, text := range want {
		if got := s.records[text]; got != 1 {
			s.t.Errorf("within %v, %q has %d records, want 1; all: %v", limit, text, got, s.records)
		}
	}
}

// TestAbsentArchiveStopsNobody writes when site B has even forgotten the archive's certificate.
// The copies outlast expiry, burning, a recall, and a restart after which the sender stays logged out.
func TestAbsentArchiveStopsNobody(t *testing.T) {
	for _, name := range []string{"relays", "drive"} {
		t.Run(name, func(t *testing.T) {
			atTwoSites(t, name, func(s *twoSites, way siteWay) {
				s.outliveArchiveKeys(125)
				s.deliver(object{"text": "contact north", "precedence": "flash"})
				s.deliver(object{"text": "gone in a minute", "ttl_s": 60})
				s.deliverAndBurn("eyes only")
				file := s.deliverFile("recalled.bin", []byte("taken back"))
				s.post(s.sender, "messages/"+file+"/recall", object{}, nil)
				time.Sleep(time.Minute)
				s.must(s.sender.board.down())
				s.must(s.sender.board.up())
				if way.open != nil {
					way.open(s)
				}
				s.awaitProof(way, "contact north", "gone in a minute", "eyes only", "recalled.bin")
				if got, want := string(s.files["recalled.bin"]), "taken back"; got != want {
					s.t.Errorf("the recalled file is archived as %q, want %q", got, want)
				}
			})
		})
	}
}

func TestPolicyRefusesWithoutTheArchive(t *testing.T) {
	atTwoSites(t, "relays", func(s *twoSites, way siteWay) {
		policy := wire.NewConfig{Group: "default", Settings: map[string]string{"archive-absent": "refuse"}, Push: true, AdminPassword: adminPassword}
		s.must(s.borderA.board.running().socket.request(s.t.Context(), apiCall{method: "POST", path: "/v1/configs", body: policy}, nil))
		s.confirmUsers()
		for _, c := range []struct {
			day            int
			stops, refuses bool
		}{{80, false, false}, {86, true, false}, {91, false, true}} {
			s.skipToDay(c.day)
			type warning struct{ Code string }
			var status struct{ Warnings []warning }
			s.must(s.sender.request(apiCall{method: "GET", path: "/v1/status"}, &status))
			if slices.Contains(status.Warnings, warning{"archive_stops"}) != c.stops || slices.Contains(status.Warnings, warning{"archive_refuses"}) != c.refuses {
				s.t.Errorf("warnings = %v, want those of %+v", status.Warnings, c)
			}
			if got := s.archiveAtSender(); got.Stops.IsZero() == c.stops || got.Refuses != c.refuses {
				s.t.Errorf("archive = %+v, want %+v", got, c)
			}
		}
		var m wire.Message
		s.post(s.sender, "messages", object{"to": s.recipient.id.String(), "text": "it waits", "precedence": "flash"}, &m)
		s.must(s.sender.request(apiCall{method: "PUT", path: "/v1/watch/emergency/" + strings.Repeat("a", 32), body: object{}}, nil))
		time.Sleep(30 * time.Second)
		s.wantInAnswer(s.sender, "/v1/messages/"+m.ID+"/why", "no current keys of the archive")
		s.wantInAnswer(s.recipient, "/v1/obligations", s.sender.id.String())
		way.open(s)
		s.lastSent = time.Now().Truncate(time.Second)
		way.limit = 12 * time.Minute // lists are ten minutes apart
		s.awaitProof(way, "it waits")
		s.wantInAnswer(s.sender, "/v1/messages/"+m.ID, `"state":"delivered"`)
	})
}

// deliverAndBurn returns when the text has burned at its recipient.
func (s *twoSites) deliverAndBurn(text string) {
	s.t.Helper()
	s.deliver(object{"text": text, "burn_s": 10})
	s.must(s.recipient.forEachMessage(func(m wire.Message) error {
		return s.recipient.request(apiCall{method: "POST", path: "/v1/messages/" + m.ID + "/read"}, nil)
	}))
	time.Sleep(2 * time.Minute)
	s.must(s.recipient.forEachMessage(func(m wire.Message) error {
		if m.Text != nil && *m.Text == text {
			s.t.Errorf("the recipient still has %q, want it burned", text)
		}
		return nil
	}))
}

func TestOpsecRefusesUntilTheArchiveReturns(t *testing.T) {
	atTwoSitesWithPreset(t, "relays", identity.PresetOpsec, func(s *twoSites, way siteWay) {
		s.confirmUsers()
		warned := 0
		for day := 2; !s.archiveAtSender().Refuses; day += 2 {
			if day > 18 {
				s.t.Fatalf("archive = %+v, want refusal within 17 days", s.archiveAtSender())
			}
			if !s.archiveAtSender().Stops.IsZero() {
				warned += 2
			}
			s.skipToDay(day)
		}
		if warned < 4 {
			s.t.Errorf("warned for %d days, want at least 4", warned)
		}
		var m wire.Message
		s.post(s.sender, "messages", object{"to": s.recipient.id.String(), "text": "it waits"}, &m)
		s.must(s.sender.request(apiCall{method: "PUT", path: "/v1/watch/emergency/" + strings.Repeat("a", 32), body: object{}}, nil))
		time.Sleep(30 * time.Second)
		s.wantInAnswer(s.sender, "/v1/messages/"+m.ID+"/why", "no current keys of the archive")
		s.wantInAnswer(s.recipient, "/v1/obligations", s.sender.id.String())
		way.open(s)
		s.lastSent = time.Now().Truncate(time.Second)
		way.limit = 12 * time.Minute // lists are ten minutes apart
		s.awaitProof(way, "it waits")
	})
}

func (s *twoSites) wantInAnswer(p *person, path, want string) {
	s.t.Helper()
	var got []byte
	s.must(p.request(apiCall{method: "GET", path: path}, &got))
	if !strings.Contains(string(got), want) {
		s.t.Errorf("%s = %s, want %q in it", path, got, want)
	}
}

// TestRestoredArchiveGetsSpareKeys loses a conversation's epoch at the archive. The sender is
// logged out by the time that the archive asks.
func TestRestoredArchiveGetsSpareKeys(t *testing.T) {
	atTwoSites(t, "relays", func(s *twoSites, way siteWay) {
		keeper := s.keeper.board
		backup := filepath.Join(keeper.root, "backup")
		_, err := backups.Save(s.t.Context(), backups.Saving{Dir: keeper.dir(), File: backup, Password: []byte(userPassword), Cost: kdf.Floor()})
		s.must(err)
		way.open(s)
		time.Sleep(time.Minute)
		s.deliver(object{"text": "hello"})
		s.awaitProof(way, "hello")
		s.must(keeper.down())
		s.deliver(object{"text": "sold the fuel"})
		s.deliverFile("ledger.bin", []byte("ten barrels"))
		s.sender.logout()

		f, err := os.Open(backup)
		s.must(err)
		defer f.Close()
		keeper.kills++
		_, err = backups.Restore(s.t.Context(), backups.Restoring{Dir: keeper.dir(), File: f, Password: []byte(userPassword), Now: time.Now()})
		s.must(err)
		s.must(keeper.up())
		s.awaitRecords(2*time.Minute, "sold the fuel", "ledger.bin")

		s.deliver(object{"text": "in a new epoch"})
		s.archive() // before any list
		if got := s.records["in a new epoch"]; got != 1 {
			s.t.Errorf("a later text has %d records at once, want 1", got)
		}
	})
}

func TestArchiveLearnsOfExpiredCopies(t *testing.T) {
	atTwoSites(t, "relays", func(s *twoSites, way siteWay) {
		s.deliver(object{"text": "too long ago"})
		sent := s.lastSent.Unix()
		time.Sleep(5 * time.Minute)
		s.skipToDay(31)
		way.open(s)
		time.Sleep(way.limit)
		got := s.proof(s.sender).Expired
		if len(got) != 1 || got[0].From > sent || got[0].Until < sent {
			s.t.Errorf("expired copies = %+v, want one run around %d", got, sent)
		}
	})
}

// TestDriveTakesEveryOwedCopy has a courier leave seconds after each message, with the answers to the last.
func TestDriveTakesEveryOwedCopy(t *testing.T) {
	atTwoSites(t, "drive", func(s *twoSites, _ siteWay) {
		for _, text := range []string{"first", "second", "third", "fourth"} {
			s.deliver(object{"text": text})
			s.carry(s.sender.board)
			s.carry(s.keeper.board)
			s.awaitRecords(20*time.Second, text)
		}
	})
}
