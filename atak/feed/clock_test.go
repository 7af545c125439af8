package feed

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

const months = 100 * 24 * time.Hour

// A fastNode has a clock that is months ahead of the system's.
type fastNode struct{ *node }

func (fastNode) Now() time.Time { return time.Now().Add(months) }

func TestTracksAndAlertsGetTheNodesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		f, n := r.feed(t, "udp://127.0.0.1?mesh=30")
		f.Node = fastNode{n}
		o := f.newOutlet()
		o.open(nil)
		running(t, o.run)
		o.prepareExport(Word{Event: stream.Now("help", "b-a-o-tbl", time.Minute)}) // dated before a step
		for range 3 {
			time.Sleep(10 * time.Second) // virtual time
			o.take(job{Event: track("plane")})
		}
		synctest.Wait()
		want(t, "the track's lead", time.Until(r.shared[2].Time), months.String())
		want(t, "the alert's lead", time.Until(o.activeAlerts()[0].Time), months.String())
	})
}

func TestAnAlertIsCurrentAtAServerThatIsAhead(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	r := &room{clear: true}
	f, _ := r.feed(t, string(PlainServer)+"://"+server.Addr().String()+"?out=true")
	running(t, f.upstream)
	conn, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r.says("OUTRIDER-a", stream.Now("help", "b-a-o-tbl", time.Minute))
	pong := stream.Now("takPong", stream.TypePong, time.Minute).Shifted(months)
	_, _ = conn.Write(tak.AppendDocument(nil, pong.XML())) // the read reports a failure
	in := stream.Patient(conn, time.Minute)
	defer in.Release()
	for {
		m, err := in.Next()
		if err != nil {
			t.Fatal(err)
		}
		if e, _, _ := stream.Parse(m); e.UID == "help" {
			want(t, "the alert's lead", time.Until(e.Time).Round(time.Hour), months.String())
			return
		}
	}
}

func TestMarkersOfASlowFeedGetTheNodesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(room)
		f, _ := r.feed(t, "udp://127.0.0.1?mesh=60")
		o := f.newOutlet()
		o.open(nil)
		o.emergencies = o.newEmergencies()
		running(t, o.run)
		age := func(e cot.Event) time.Duration {
			o.fromServer(t.Context(), job{Event: e})
			synctest.Wait()
			shared := r.shared[len(r.shared)-1]
			want(t, e.UID+" is kept from returning to the feed", o.wasImported(&shared), "true")
			return time.Since(shared.Time)
		}
		for range 3 {
			time.Sleep(10 * time.Second) // virtual time
			age(track("author").Shifted(-time.Hour))
			age(marker("repeated").Shifted(-months))
		}
		linked := marker("linked").Shifted(-time.Hour)
		linked.Detail = append(linked.Detail, cot.E("link", "uid", "author", "relation", "p-p"))
		want(t, "age by the author's clock", age(linked), "0s")
		want(t, "age by the feed's clock", age(marker("once").Shifted(-months)), "0s")
		want(t, "age by a right clock", age(marker("right")), "0s")
		want(t, "age by no known clock", age(marker("old").Shifted(-2*months)), (2 * months).String())
	})
}
