package week

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// operate makes a request on the socket of a person's node.
func (s *twoSites) operate(at *person, method, path string, body, answer any) {
	s.t.Helper()
	s.must(at.board.running().socket.request(s.t.Context(), apiCall{method: method, path: path, body: body}, answer))
}

func (s *twoSites) pushPolicy(c wire.NewConfig) {
	s.t.Helper()
	c.Group, c.Push, c.AdminPassword = "default", true, adminPassword
	s.operate(s.borderA, "POST", "/v1/configs", c, nil)
	time.Sleep(2 * time.Minute)
}

// outOfContact returns the users of whom a node warns.
func (s *twoSites) outOfContact(at *person) []string {
	var status struct{ Warnings []wire.Warning }
	s.operate(at, "GET", "/v1/status", nil, &status)
	i := slices.IndexFunc(status.Warnings, func(w wire.Warning) bool { return w.Code == "archive_stops_elsewhere" })
	if i < 0 {
		return nil
	}
	return strings.Split(status.Warnings[i].Name, ", ")
}

func TestAdminIsWarnedBeforeAnotherSiteRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		preset         identity.Preset
		quiet, warning int // days
	}{"standard": {identity.PresetStandard, 24, 26}, "opsec": {identity.PresetOpsec, 6, 8}} {
		t.Run(name, func(t *testing.T) {
			atTwoSitesWithPreset(t, "relays", c.preset, func(s *twoSites, way siteWay) {
				want := func(when string, at *person, users int) {
					s.t.Helper()
					if got := s.outOfContact(at); len(got) != users {
						s.t.Errorf("%s: warned of %q, want %d users", when, got, users)
					}
				}
				choose := func(value string) { s.pushPolicy(wire.NewConfig{Settings: map[string]string{"archive-absent": value}}) }
				choose("refuse")
				s.confirmUsers()
				s.skipToDay(c.quiet)
				want("early", s.borderA, 0)
				s.skipToDay(c.warning)
				want("at the admin's node", s.borderA, 3)
				want("at another node", s.keeper, 0)
				s.deliver(object{"text": "not refused yet"})
				choose("send")
				want("if the policy sends", s.borderA, 0)
				choose("refuse")
				way.open(s)
				time.Sleep(way.limit)
				want("after contact", s.borderA, 0)
			})
		})
	}
}

// TestNextArchiveDeviceGetsUnconfirmedCopies recovers the archive user from the sheet. The sender
// has recalled a file and logged out, so only the node's copies are left.
func TestNextArchiveDeviceGetsUnconfirmedCopies(t *testing.T) {
	for name, preset := range map[string]identity.Preset{"revoked": identity.PresetStandard, "not revoked": identity.PresetOpsec} {
		t.Run(name, func(t *testing.T) {
			atTwoSitesWithPreset(t, "relays", preset, func(s *twoSites, way siteWay) {
				s.confirmUsers()
				var sheet wire.Sheet
				s.post(s.keeper, "recovery", object{"password": userPassword}, &sheet)
				s.partition([]int{0, 2, 1, 1, 1})
				s.deliverAndBurn("eyes only")
				file := s.deliverFile("recalled.bin", []byte("taken back"))
				s.post(s.sender, "messages/"+file+"/recall", object{}, nil)
				s.sender.logout()
				s.keeper.logout()
				s.keeper.board = s.borderA.board
				s.operate(s.keeper, "POST", "/v1/recovery/restore", wire.Restore{Words: sheet.Words, Password: userPassword}, nil)
				if name == "revoked" {
					s.revokeOtherArchiveDevices()
				}
				way.open(s)
				s.awaitRecords(way.limit, "eyes only", "recalled.bin")
				if got := s.proof(s.sender).Expired; len(got) > 0 {
					s.t.Errorf("given up: %+v, want nothing", got)
				}

				time.Sleep(time.Minute)
				s.restartOnDay(25, s.people...) // the lost device's prekeys have expired under opsec
				s.partition([]int{0, 2, 1, 1, 1})
				s.deliver(object{"text": "weeks later", "ttl_s": 60})
				time.Sleep(5 * time.Minute)
				way.open(s)
				s.awaitRecords(way.limit, "weeks later")
			})
		})
	}
}

func (s *twoSites) revokeOtherArchiveDevices() {
	var list wire.Credentials
	s.must(s.keeper.request(apiCall{method: "GET", path: "/v1/credentials"}, &list))
	loss := wire.Loss{AdminPassword: adminPassword}
	for _, c := range list.Credentials {
		if c.Kind == wire.CredentialDevice && !c.Current {
			loss.Devices = append(loss.Devices, c.ID)
		}
	}
	s.operate(s.borderA, "POST", "/v1/admin/lost", loss, nil)
}

// restartOnDay is skipToDay with a choice of who logs in, at whichever node.
func (s *twoSites) restartOnDay(day int, logIn ...*person) {
	for _, b := range s.boards {
		s.must(b.down())
	}
	time.Sleep(time.Until(s.begin.Add(time.Duration(day) * 24 * time.Hour)))
	for _, b := range s.boards {
		s.must(b.up())
	}
	for _, p := range logIn {
		s.must(p.login(p.board.running()))
	}
	time.Sleep(2 * time.Minute)
}

// TestDriveTakesCopiesForAnUnknownDevice names an archive user who has not logged in for so long
// that every node has forgotten the device.
func TestDriveTakesCopiesForAnUnknownDevice(t *testing.T) {
	atTwoSites(t, "drive", func(s *twoSites, _ siteWay) {
		s.linkBorders()
		s.pushPolicy(wire.NewConfig{Compliance: new("")})
		s.confirmUsers()
		s.linkBorders()
		for _, day := range []int{80, 125} {
			s.restartOnDay(day, s.borderA, s.sender, s.recipient)
		}
		s.pushPolicy(wire.NewConfig{Compliance: new(s.keeper.id.String())})
		s.partition([]int{0, 0, 1, 1, 1})
		s.deliver(object{"text": "by one trip"})
		s.deliverFile("ledger.bin", []byte("ten barrels"))
		s.carry(s.sender.board)
		s.carry(s.keeper.board)
		s.awaitRecords(time.Minute, "by one trip", "ledger.bin")

		s.partition(make([]int, len(s.boards)))
		time.Sleep(15 * time.Minute)
		s.archive()
		s.awaitRecords(0, "by one trip", "ledger.bin")
	})
}

// TestCopyOfAnEmergencyWaitsForPrekeys has a policy that refuses. When a courier brings the
// archive's keys, the emergency is cancelled and nobody at the site is logged in.
func TestCopyOfAnEmergencyWaitsForPrekeys(t *testing.T) {
	atTwoSitesWithPreset(t, "drive", identity.PresetOpsec, func(s *twoSites, _ siteWay) {
		s.confirmUsers()
		s.skipToDay(20)
		if got := s.archiveAtSender(); !got.Refuses {
			s.t.Fatalf("archive = %+v, want refusal", got)
		}
		id := strings.Repeat("a", 32)
		s.must(s.sender.request(apiCall{method: "PUT", path: "/v1/watch/emergency/" + id, body: object{}}, nil))
		time.Sleep(30 * time.Second)
		s.wantInAnswer(s.recipient, "/v1/obligations", s.sender.id.String())
		s.must(s.sender.request(apiCall{method: "DELETE", path: "/v1/objects/" + id}, nil))
		time.Sleep(30 * time.Second)
		for _, p := range []*person{s.borderB, s.recipient, s.sender} {
			s.must(p.board.down())
		}
		s.must(s.sender.board.up())
		archived := func() bool {
			time.Sleep(time.Minute)
			var queue []byte
			s.must(s.keeper.request(apiCall{method: "GET", path: "/v1/archive/queue?limit=100"}, &queue))
			return strings.Contains(string(queue), "SOS")
		}
		s.carry(s.sender.board)
		s.carry(s.keeper.board)
		if archived() {
			s.t.Fatal("the copy has travelled without a prekey, want it to wait")
		}
		s.carry(s.sender.board)
		s.carry(s.keeper.board)
		if !archived() {
			s.t.Error("the emergency is not archived after the courier's second trip, want it there")
		}
	})
}
