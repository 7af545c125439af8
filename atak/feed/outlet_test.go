package feed

import (
	"net"
	"testing"
	"time"

	"outrider/atak/stream"
	"outrider/atak/tak"
)

// A busyNode passes a marker to a feed before Gateway has returned.
type busyNode struct{ *node }

func (n busyNode) Gateway(title string, hear func(Word)) Group {
	hear(Word{Event: stream.Now("marker", "b-m-p-s-m", time.Minute), Group: "room", From: "OUTRIDER-a", Clear: true})
	return n.node.Gateway(title, hear)
}

func TestAServerFeedExportsAnEventThatArrivesAsItStarts(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	f, n := (&room{clear: true}).feed(t, string(PlainServer)+"://"+server.Addr().String()+"?out=true")
	f.Node = busyNode{n}
	running(t, f.upstream)
	conn, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	pong := stream.Now("takPong", stream.TypePong, time.Minute)
	_, _ = conn.Write(tak.AppendDocument(nil, pong.XML())) // the read reports a failure
	in := stream.Patient(conn, time.Minute)
	defer in.Release()
	for {
		m, err := in.Next()
		if err != nil {
			t.Fatal(err)
		}
		if e, _, _ := stream.Parse(m); e.UID == "marker" {
			return
		}
	}
}
