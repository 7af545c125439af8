package week

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/modems"
	simair "outrider/mesh/sim/air"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
)

// A radioUnit is whole nodes with a simulated packet radio each. They begin on a wire too.
type radioUnit struct {
	*world
	t       *testing.T
	channel *modems.Air
	devices []*modems.Device
}

const radioEnv = "WEEK_RADIO"

// radioProcess runs a test in a process of its own, for the reasons of apartFrom.
func radioProcess(tb testing.TB, test, kind string) string {
	cmd := exec.Command(os.Args[0], "-test.run=^"+test+"$")
	cmd.Env = append(os.Environ(), "GOGC=400", radioEnv+"="+kind)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tb.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func onRadios(t *testing.T, nodes int, c simair.Config, play func(*radioUnit)) {
	home.SealAtFloor()
	dir, a, kind := scratch(t), newRealTimePool(), os.Getenv(radioEnv)
	defer a.close()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		r := &radioUnit{t: t, channel: modems.NewAir(t, c)}
		u, err := newUnit(t.Context(), filepath.Join(dir, "unit"), names[:nodes])
		r.must(err)
		r.world, err = newWorld(Config{Seed: c.Seed}, u, dir, a, slog.New(slog.DiscardHandler))
		r.must(err)
		r.begin = time.Now()
		for _, b := range r.boards {
			r.plug(b, kind)
			defer r.halt(b)
			r.must(b.up())
		}
		r.partition(make([]int, nodes))
		time.Sleep(time.Minute)
		for _, p := range r.people {
			r.must(p.board.running().socket.request(t.Context(), apiCall{method: "POST", path: "/v1/radios", body: object{"kind": kind, "device": "/dev/simulated"}}, nil))
			r.must(p.login(p.board.running()))
		}
		time.Sleep(time.Minute)
		play(r)
	})
}

type object = map[string]any

func (r *radioUnit) plug(b *board, kind string) {
	var d *modems.Device
	switch kind {
	case "kiss":
		d = r.channel.KISS(1200)
	case "serial":
		d = r.channel.Serial(9600)
	default:
		d = r.channel.Meshtastic(modems.MeshtasticConfig{})
	}
	r.devices = append(r.devices, d)
	b.adjustOptions = func(o *node.Options, l *nodeRun) {
		o.Config.Mesh, o.Config.ATAK.Enabled, l.tak = config.Default().Mesh, b.name == names[takUser], newMemSocket()
		o.Config.ATAK.ShareWith = []string{"group:" + roomTitle}
		o.Around.Interfaces = func() []node.Interface { return nil }
		o.Around.Radio = func(ctx context.Context, _ string) (io.ReadWriteCloser, error) { return d.Open(ctx) }
		o.Around.ListenTAK = func(addr string) (net.Listener, error) {
			if strings.HasSuffix(addr, ":8089") {
				return l.tak, nil
			}
			return newMemSocket(), nil
		}
	}
}

func (r *radioUnit) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(r.clock(), " ", err)
	}
}

func (r *radioUnit) cutWire() { r.partition([]int{0, 1, 2, 3, 4, 5, 6, 7}) }

func (r *radioUnit) post(p *person, path string, body object, out any) {
	r.t.Helper()
	r.must(p.request(apiCall{method: "POST", path: "/v1/" + path, body: body}, out))
}

// inbox returns the texts that a person has received, and with read marks them as read.
func (r *radioUnit) inbox(p *person, read bool) map[string][]wire.Message {
	texts := map[string][]wire.Message{}
	p.board.running().socket.api.Rooms = true
	r.must(p.forEachMessage(func(m wire.Message) error {
		if m.Text != nil && !m.Outgoing {
			if texts[*m.Text] = append(texts[*m.Text], m); read && m.Unread {
				r.post(p, "messages/"+m.ID+"/read", object{}, nil)
			}
		}
		return nil
	}))
	return texts
}

// await lets up to six hours of virtual time pass, and reports whether something came to hold.
func (r *radioUnit) await(step time.Duration, ok func() bool) bool {
	for end := time.Now().Add(6 * time.Hour); !ok(); time.Sleep(step) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
