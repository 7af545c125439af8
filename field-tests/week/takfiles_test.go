package week

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/field-tests/takclient"
	"outrider/field-tests/wait"
	"outrider/mesh/cla"
	"outrider/node"
	"outrider/node/admin"
)

// dataPackage returns a package with size random bytes.
func (w *takWeek) dataPackage(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	var pkg bytes.Buffer
	w.must(datapkg.Make(&pkg, datapkg.Manifest{UID: takclient.NewID(), Name: "p"}, []datapkg.File{{Path: "a/a.bin", Data: data}}))
	return pkg.Bytes()
}

func (w *takWeek) upload(d *takDevice, name string, data []byte, tool string) takclient.Upload {
	u, err := d.Upload(w.t.Context(), name, data, tool)
	w.must(err)
	return u
}

func (w *takWeek) marti(d *takDevice, method, path, body string) []byte {
	w.t.Helper()
	answer, err := d.Marti(w.t.Context(), method, path, []byte(body))
	w.must(err)
	return answer
}

func (w *takWeek) await(d *takDevice, what string, fits func(takclient.Received) bool) takclient.Received {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	e, err := d.Wait(ctx, what, fits)
	w.must(err)
	return e
}

// pingAll keeps the nodes from closing the streams of idle devices.
func (w *takWeek) pingAll() {
	for _, d := range slices.Concat(w.devices, w.newcomers) {
		w.must(d.Ping(w.t.Context()))
	}
}

// hostUsers adds users to the admin's node, which must be off.
func (w *takWeek) hostUsers(names ...string) (added []*person) {
	h, err := node.OpenHome(w.boards[0].dir())
	w.must(err)
	defer h.Close()
	for _, name := range names {
		request := admin.UserRequest{Name: name + " " + surname, AdminPassword: []byte(adminPassword)}
		id, err := admin.Keys{Home: h}.HostUser(w.t.Context(), request, []byte(userPassword))
		w.must(err)
		added = append(added, &person{w: w.world, name: name, id: id, board: w.boards[0]})
	}
	return added
}

// sendToTeam offers one upload to the owners of two or three other nodes.
func (w *takWeek) sendToTeam(d *takDevice, name string) (gets func(*takDevice) bool) {
	w.teamPackages++
	omitted := w.boards[w.rand.IntN(len(w.boards))]
	u := w.upload(d, name, w.dataPackage(100_000), "private")
	for _, b := range w.boards {
		if b != d.board && b != omitted {
			w.must(d.Offer(u, b.name+" "+surname))
			d.want["ack true "+name]++
		}
	}
	return func(o *takDevice) bool { return o.board != d.board && o.board != omitted }
}

type serverPackage struct {
	takclient.Upload
	data      []byte
	from      *board
	at        time.Time
	withdrawn bool
}

// isRecent reports whether the package's entry is sure not to have expired.
func (p *serverPackage) isRecent() bool { return time.Since(p.at) < 5*24*time.Hour }

// changeServerPackages uploads a package to the server. Half of the time it then withdraws one of
// the user's packages, which may be the new one.
func (w *takWeek) changeServerPackages(d *takDevice, name string) {
	data := w.dataPackage(20_000)
	w.packages = append(w.packages, &serverPackage{Upload: w.upload(d, name, data, "public"), data: data, from: d.board, at: time.Now()})
	own := slices.DeleteFunc(slices.Clone(w.packages), func(p *serverPackage) bool { return p.from != d.board || p.withdrawn || !p.isRecent() })
	if w.rand.IntN(2) == 0 {
		p := own[w.rand.IntN(len(own))]
		w.marti(d, "DELETE", "sync/delete?hash="+p.Hash, "")
		p.withdrawn = true
	}
}

// checkServerPackages has one device of each user list and download the server's packages.
func (w *takWeek) checkServerPackages() {
	checked := map[bool]int{}
	for _, d := range slices.Concat(w.devices, w.newcomers) {
		if !strings.HasSuffix(d.options.Callsign, "-0") {
			continue
		}
		w.pingAll()
		list := w.marti(d, "GET", "sync/search?keywords=missionpackage&tool=public", "")
		for _, p := range w.packages {
			if !p.isRecent() {
				continue
			}
			checked[p.withdrawn]++
			w.pass(time.Second) // all devices share one address and its 16 connections, and closing TLS over a pipe can take 5 s
			data, err := d.Marti(w.t.Context(), "GET", "sync/content?hash="+p.Hash, nil)
			listed, has := bytes.Contains(list, []byte(p.Hash)), bytes.Equal(data, p.data)
			if want := !p.withdrawn; listed != want || has != want {
				w.t.Errorf("%s, %s: listed = %t, downloaded = %t (%v), want both %t", d.options.Callsign, p.Name, listed, has, err, want)
			}
		}
	}
	for _, d := range w.newcomers {
		if got := len(d.All(takclient.Is("b-f-t-r"))); got != 0 {
			w.t.Errorf("%s got %d offers, want 0", d.options.Callsign, got)
		}
	}
	w.t.Logf("%d downloads of server packages, and %d attempts at withdrawn ones", checked[false], checked[true])
}

// startTeam starts the nodes as a star around Bravo's, which only relays. It returns Charlie's
// device and a team of n: Delta, Alfa, and further users of Alfa's node. w.devices begins with theirs.
func (w *takWeek) startTeam(n int) (sender *takDevice, team []string) {
	var guests []string
	for i := range n - 2 {
		guests = append(guests, fmt.Sprint("Member ", i))
	}
	people := append([]*person{w.boards[3].owner, w.boards[0].owner}, w.hostUsers(guests...)...)
	w.startBridges()
	w.partition([]int{0, 1, 2, 3})
	for _, i := range []int{0, 2, 3} {
		w.network.setInRange(w.boards[1].id, w.boards[i].id, true)
	}
	for _, p := range append(people, w.boards[2].owner) {
		w.awaitMembership(p)
		sender = w.newDevice(p, 0)
		w.connect(sender)
		w.devices = append(w.devices, sender)
		team = append(team, p.name+" "+surname)
	}
	for _, d := range w.devices[:n] {
		w.await(sender, "a contact", func(e takclient.Received) bool {
			return strings.HasPrefix(e.Callsign(), strings.TrimSuffix(d.options.Callsign, "-0"))
		})
	}
	return sender, team[:n]
}

// awaitMembership waits until a user's node has completed its joining at the first contact.
func (w *takWeek) awaitMembership(p *person) {
	wait.Within(w.t, 2*time.Minute, p.name+" to log in", func() (bool, error) {
		err := p.request(apiCall{method: "GET", path: "/v1/users"}, nil)
		return err == nil, err
	})
}

// A linkMeter adds up the bytes on the links of Bravo's node, in both directions.
type linkMeter struct {
	w     *takWeek
	last  map[cla.Link]uint64
	bytes map[string]uint64 // by the name of the other node
}

// read adds the bytes since the last call. Call it before a link ends.
func (m *linkMeter) read() {
	m.w.network.mu.Lock()
	relay := m.w.network.endpoints[m.w.boards[1].id]
	m.w.network.mu.Unlock()
	relay.mu.Lock()
	defer relay.mu.Unlock()
	for _, b := range m.w.boards {
		if l := relay.links[b.id]; l != nil {
			sent, received := l.Counters()
			m.bytes[b.name] += sent + received - m.last[l]
			m.last[l] = sent + received
		}
	}
}

func (w *takWeek) meterLinks() *linkMeter {
	m := &linkMeter{w, map[cla.Link]uint64{}, map[string]uint64{}}
	m.read()
	clear(m.bytes)
	return m
}

// fileBytes returns the size of a node's blobs and TAK spools.
func (w *takWeek) fileBytes(b *board) (total int64) {
	w.must(filepath.WalkDir(b.dir(), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.Contains(path, "/blobs/") && !strings.Contains(path, "/spool/") {
			return err
		}
		info, err := d.Info()
		if err == nil {
			total += info.Size()
		}
		return err
	}))
	return total
}

// A package of 2 MB for twelve people at two nodes takes at most 2.3 MB of any link or disk.
func TestTAKTeamPackageTravelsOnce(t *testing.T) {
	const size, limit = 2_000_000, 2_300_000
	for name, pause := range map[string]time.Duration{"at once": 0, "a minute apart, with a restart": time.Minute} {
		t.Run(name, func(t *testing.T) {
			playTAK(t, 1, func(w *takWeek) {
				sender, team := w.startTeam(12)
				w.pass(time.Minute)
				meter := w.meterLinks()
				u := w.upload(sender, "team.zip", w.dataPackage(size), "private")
				for i, member := range team {
					w.must(sender.Offer(u, member))
					w.pass(pause)
					w.pingAll()
					if pause > 0 && i == 5 {
						meter.read()
						w.stop(sender.board)
						w.must(sender.board.up())
						w.connect(sender)
					}
				}
				w.pass(30 * time.Second)
				w.pass(10 * time.Second)
				meter.read()
				for _, d := range w.devices[:len(team)] {
					if got := d.got[u.Name]; got != 1 {
						w.t.Errorf("%s got the package %d times, want 1", d.options.Callsign, got)
					}
				}
				if got := sender.got["ack true "+u.Name]; got != len(team) {
					w.t.Errorf("got %d acknowledgements, want %d", got, len(team))
				}
				for _, b := range []*board{w.boards[0], w.boards[2], w.boards[3]} {
					link, disk := int64(meter.bytes[b.name]), w.fileBytes(b)
					w.t.Logf("%s: %d B on its link, %d B on its disk", b.name, link, disk)
					if min(link, disk) < size || max(link, disk) > limit {
						w.t.Errorf("%s: got %d B on its link and %d B on its disk, want %d to %d", b.name, link, disk, size, limit)
					}
				}
			})
		})
	}
}

func TestTAKFailedDownloadIsRepeatedAndReported(t *testing.T) {
	playTAK(t, 1, func(w *takWeek) {
		sender, team := w.startTeam(2)
		phone := w.devices[0]
		w.must(sender.Offer(w.upload(sender, "a.zip", w.dataPackage(10), "private"), team[0]))
		offer := w.await(phone, "the offer", takclient.Is("b-f-t-r"))
		phone.handled = len(phone.All(func(takclient.Received) bool { return true }))
		w.must(phone.FailDownload(offer))
		for _, step := range []struct{ success, notice string }{{"false", "has failed to download it"}, {"true", "has now reached"}} {
			w.pass(20 * time.Second) // the first ends with the download of the repeated offer
			acks := sender.All(takclient.Is("b-f-t-a"))
			if len(acks) == 0 || acks[len(acks)-1].Find("ackresponse").Attr("success") != step.success {
				w.t.Errorf("got the acknowledgements %v, want the last with success=%s", acks, step.success)
			}
			notices := sender.All(func(e takclient.Received) bool { return bytes.Contains(e.XML(), []byte(step.notice)) })
			if len(notices) != 1 {
				w.t.Errorf("got %d notices with %q, want 1", len(notices), step.notice)
			}
		}
	})
}

// A mission's file reaches a newcomer. One that is removed while a node is cut off never crosses its link.
func TestTAKMissionFilesFollowTheirEntries(t *testing.T) {
	playTAK(t, 1, func(w *takWeek) {
		author, _ := w.startTeam(2)
		w.pass(time.Minute)
		w.stop(w.boards[0])
		if _, err := author.Marti(w.t.Context(), "PUT", "api/missions/plan", nil); !strings.Contains(fmt.Sprint(err), "201") {
			w.t.Fatalf("creating the mission: got %v, want status 201", err)
		}
		maps := w.dataPackage(100_000)
		kept, wrong := w.upload(author, "maps.zip", maps, "private"), w.upload(author, "wrong.zip", w.dataPackage(1_000_000), "private")
		w.marti(author, "PUT", "api/missions/plan/contents", fmt.Sprintf(`{"hashes":[%q,%q]}`, kept.Hash, wrong.Hash))
		w.pass(30 * time.Second)
		w.marti(w.devices[0], "DELETE", "api/missions/plan/contents?hash="+wrong.Hash, "") // by another member
		w.pass(30 * time.Second)

		meter := w.meterLinks()
		joined := w.hostUsers("Newcomer")
		w.must(w.boards[0].up())
		w.devices = append(w.devices, w.newDevice(joined[0], 0))
		for _, d := range w.devices {
			w.connect(d)
		}
		w.pass(time.Minute)
		meter.read()
		if got := meter.bytes[w.boards[0].name]; got > 400_000 {
			w.t.Errorf("got %d B on the link of the node that was off, want only the remaining file", got)
		}
		for _, d := range w.devices {
			if got := w.marti(d, "GET", "sync/content?hash="+kept.Hash, ""); !bytes.Equal(got, maps) {
				w.t.Errorf("%s got %d other bytes, want the mission's file", d.options.Callsign, len(got))
			}
			if got := len(d.All(takclient.Is("b-f-t-r"))); got != 0 {
				w.t.Errorf("%s got %d offers, want 0", d.options.Callsign, got)
			}
			if got := w.fileBytes(d.board); d != author && got > 400_000 {
				w.t.Errorf("%s has %d B of files, want only the remaining one", d.board.name, got)
			}
		}
	})
}

// BenchmarkAlertBehindOffers measures, in real time, how long an alert takes over two hops: alone, and
// right behind six offers of a package of 50 MB.
func BenchmarkAlertBehindOffers(b *testing.B) {
	pool := newRealTimePool()
	defer pool.close()
	w := newTAKWeek(b, 1, b.TempDir(), pool)
	defer w.night()
	sender, team := w.startTeam(6)
	alert := func(start time.Time) float64 {
		uid := takclient.NewID()
		w.must(sender.Send(takclient.Event(uid, "b-a-o-tbl", "h-e", time.Minute, cot.E("emergency", "type", "911 Alert"))))
		w.await(w.devices[0], "the alert", func(e takclient.Received) bool { return e.UID == uid })
		return time.Since(start).Seconds()
	}
	alert(time.Now()) // the first one exchanges keys
	alone, behind := alert(time.Now()), 0.0
	for b.Loop() {
		u := w.upload(sender, "large.zip", w.dataPackage(50_000_000), "private")
		start := time.Now()
		for _, member := range team {
			w.must(sender.Offer(u, member))
		}
		behind = max(behind, alert(start))
	}
	b.ReportMetric(alone, "s-alone")
	b.ReportMetric(behind, "s-behind")
}
