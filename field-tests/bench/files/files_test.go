package files

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"
	"time"

	"outrider/field-tests/bench"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	code := m.Run()
	bench.Clean()
	os.Exit(code)
}

// figures are the sums of all runs.
type figures struct {
	runs                     int
	took, cpu, peer, peerCPU time.Duration
	rss                      float64
}

// A peer is another program for the same job.
type peer struct {
	name, command string
	move          func(*testing.B, cargo) (took, cpu time.Duration) // cpu is 0 if it is not measured
}

// race runs ours and then the peer, as often as the benchmark wants.
func race(b *testing.B, c cargo, p peer, ours func(*nodes, *figures)) {
	_, err := exec.LookPath(p.command)
	beside := err == nil && os.Getenv("OUTRIDER_BENCH_PEERS") != "off"
	bench.Binary(b)
	var f figures
	for b.Loop() {
		withNodes(b, func(n *nodes) { ours(n, &f) })
		if beside {
			took, cpu := p.move(b, c)
			f.peer += took
			f.peerCPU += cpu
		}
	}
	runs := float64(f.runs)
	b.ReportMetric(0, "ns/op") // holds the setting up, and the peer
	b.ReportMetric(f.took.Seconds()/runs, "s")
	b.ReportMetric(f.cpu.Seconds()/runs, "cpu-s")
	b.ReportMetric(f.rss, "rss-MB")
	if beside {
		b.ReportMetric(f.peer.Seconds()/runs, p.name+"-s")
	}
	if f.peerCPU > 0 {
		b.ReportMetric(f.peerCPU.Seconds()/runs, p.name+"-cpu-s")
	}
}

// BenchmarkFileLAN moves a file, or a folder of files of 1 KiB, between two nodes that
// are in contact over loopback.
func BenchmarkFileLAN(b *testing.B) {
	size, name := bigSize(b)
	b.Run(name, func(b *testing.B) { overLAN(b, bigFile(b, size)) })
	b.Run("crypto=off", func(b *testing.B) {
		bench.Binary(b)
		bench.WithoutCrypto(b)
		b.Setenv("STHASHING", "standard") // Syncthing's other SHA-256 ignores GODEBUG
		b.Run(name, func(b *testing.B) { overLAN(b, bigFile(b, size)) })
	})
	const files = 10_000
	b.Run(fmt.Sprintf("files=%d", files), func(b *testing.B) { overLAN(b, smallFiles(b, files)) })
}

func overLAN(b *testing.B, c cargo) {
	race(b, c, syncthing, func(n *nodes, f *figures) {
		out := n.folder("out")
		n.measure(f,
			step{"send", func() { n.command(n.A, "file", "send", "bob", c.path) }},
			step{"cross, get", func() { n.command(n.B, "file", "get", n.awaitMessage(), "--wait", "--output", out) }})
		c.compare(b, out)
	})
}

// BenchmarkCarry moves a file, or texts of 1 KiB, between two nodes that are not in
// contact, with a folder as the stick. A text has arrived when its reader's list counts
// it. With messages they are handed over one by one through the socket; with commands
// each by a process of its own, as nncp takes them in both cases.
func BenchmarkCarry(b *testing.B) {
	size, name := bigSize(b)
	b.Run(name, func(b *testing.B) { carryFile(b, bigFile(b, size)) })
	const texts = 1000
	b.Run(fmt.Sprintf("messages=%d", texts), func(b *testing.B) {
		carryTexts(b, texts, func(n *nodes, text string) {
			_, err := n.A.API.Send(n.ctx, "bob", text)
			n.must(err)
		})
	})
	b.Run(fmt.Sprintf("commands=%d", texts), func(b *testing.B) {
		carryTexts(b, texts, func(n *nodes, text string) { n.command(n.A, "send", "bob", text) })
	})
}

func carryFile(b *testing.B, c cargo) {
	race(b, c, nncp, func(n *nodes, f *figures) {
		n.part()
		stick, out := n.folder("stick"), n.folder("out")
		n.measure(f,
			step{"send", func() { n.command(n.A, "file", "send", "bob", c.path) }},
			step{"onto stick", func() { n.command(n.A, "carry", stick) }},
			step{"from stick, get", func() {
				carried := make(chan error, 1)
				go func() { carried <- n.run(n.B, "carry", stick) }()
				n.command(n.B, "file", "get", n.awaitMessage(), "--wait", "--output", out)
				n.must(<-carried)
			}})
		c.compare(b, out)
	})
}

func carryTexts(b *testing.B, count int, send func(*nodes, string)) {
	race(b, smallFiles(b, count), nncp, func(n *nodes, f *figures) {
		n.part()
		stick := n.folder("stick")
		sent := map[string]bool{}
		noise, raw := rand.NewChaCha8([32]byte{3}), make([]byte, 512)
		for range count {
			_, _ = noise.Read(raw) // never fails
			sent[hex.EncodeToString(raw)] = true
		}
		var chats wire.Conversations
		var chat string
		n.measure(f,
			step{"send", func() {
				for text := range sent {
					send(n, text)
				}
			}},
			step{"onto stick", func() { n.command(n.A, "carry", stick) }},
			step{"from stick", func() { n.command(n.B, "carry", stick) }},
			step{"open", func() {
				n.await("bob to have all texts", func() (bool, error) {
					err := n.B.API.Do(n.ctx, "GET", "/v1/conversations", nil, &chats)
					for _, c := range chats.Conversations {
						if c.Unread >= count {
							chat = c.ID
						}
					}
					return chat != "", err
				})
			}})
		n.readAll(chat, sent)
	})
}

// readAll fails unless bob's chat holds the texts, each once.
func (n *nodes) readAll(chat string, sent map[string]bool) {
	for before, more := "", true; more; {
		var page wire.MessagePage
		n.must(n.B.API.Do(n.ctx, "GET", "/v1/conversations/"+chat+"/messages?limit=200"+before, nil, &page))
		for _, m := range page.Messages {
			if m.Text == nil || !sent[*m.Text] {
				n.b.Fatalf("message %s was not sent, or came twice", m.ID)
			}
			delete(sent, *m.Text)
		}
		if more = page.More; more {
			before = "&before=" + page.Messages[0].ID
		}
	}
	if len(sent) > 0 {
		n.b.Fatalf("%d texts are missing", len(sent))
	}
}
