package week

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"outrider/field-tests/exercise"
	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
)

// A Squad is whole nodes in this process on one emulated radio channel: an exercise.Field.
// Links between them exist only while the channel is a wire, so no mail bypasses the radio.
type Squad struct {
	w       *world
	channel *exercise.Channel
}

// NewSquad makes the nodes of a plan in dir, for real time. Close it when they have stopped.
func NewSquad(ctx context.Context, dir string, p exercise.Plan) (*Squad, error) {
	return newSquad(ctx, dir, p, newRealTimePool(), slog.New(slog.DiscardHandler))
}

// Close ends the squad's goroutines.
func (s *Squad) Close() { s.w.pool.close() }

func newSquad(ctx context.Context, dir string, p exercise.Plan, a realTimePool, log *slog.Logger) (*Squad, error) {
	s := &Squad{w: &world{network: newMemNetwork(p.Seed), pool: a, log: log, known: map[string]bool{}, begin: time.Now()}, channel: exercise.NewChannel(p.Nodes+1, p.Seed)}
	for i := range p.Nodes + 1 {
		b := &board{w: s.w, name: exercise.Name(i), root: filepath.Join(dir, exercise.Name(i))}
		b.free.Store(-1)
		b.adjustOptions = func(o *node.Options, l *nodeRun) { s.equip(i, p.TAK, o, l) }
		h, err := node.Init(b.dir())
		if err != nil {
			return nil, err
		}
		if keys := (admin.Keys{Home: h}); i == 0 {
			if _, err = keys.CreateNetwork(ctx, "unit", identity.PresetStandard, []byte(adminPassword)); err == nil {
				_, err = keys.HostUser(ctx, admin.UserRequest{Name: b.name, AdminPassword: []byte(adminPassword)}, []byte(userPassword))
			}
		}
		b.id = h.ID()
		s.w.boards = append(s.w.boards, b)
		if err := errors.Join(err, h.Close()); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Squad) equip(i int, tak bool, o *node.Options, l *nodeRun) {
	o.Config.Mesh, o.Config.ATAK.Enabled = config.Default().Mesh, tak
	o.Around.Interfaces = func() []node.Interface {
		return []node.Interface{{Name: "air", Addr: netip.PrefixFrom(exercise.Addr(i), 24), MTU: 1500, Open: func() (node.Socket, error) { return s.channel.Open(i), nil }}}
	}
	l.tak = newMemSocket()
	o.Around.ListenTAK = func(addr string) (net.Listener, error) {
		if strings.HasSuffix(addr, ":8089") {
			return l.tak, nil
		}
		return newMemSocket(), nil
	}
}

// Passwords implements exercise.Field.
func (*Squad) Passwords() (admin, user string) { return adminPassword, userPassword }

// Join implements exercise.Field.
func (s *Squad) Join(ctx context.Context, i int, link, password string) error {
	h, err := node.OpenHome(s.w.boards[i].dir())
	if err != nil {
		return err
	}
	_, _, err = h.Join(ctx, home.JoinRequest{Link: link, LinkPassword: []byte(password), Password: []byte(userPassword)}, trustedClock{})
	return errors.Join(err, h.Close())
}

// Start implements exercise.Field.
func (s *Squad) Start(_ context.Context, i int) (*wire.Client, error) {
	if err := s.w.boards[i].up(); err != nil {
		return nil, err
	}
	return s.w.boards[i].running().socket.api, nil
}

// Stop implements exercise.Field. A power cut is a stop that nobody hears: a kill here would
// copy the folder, which a node takes for a restored backup. Real processes are killed.
func (s *Squad) Stop(i int, _ bool) error { return s.w.boards[i].down() }

// DialTAK implements exercise.Field.
func (s *Squad) DialTAK(ctx context.Context, i int) (net.Conn, error) {
	if l := s.w.boards[i].running(); l != nil {
		return l.tak.dial(ctx)
	}
	return nil, errOff
}

// Tune implements exercise.Field.
func (s *Squad) Tune(r exercise.Radio, hears func(a, b int) bool) error {
	s.channel.Tune(r, hears)
	for i, a := range s.w.boards {
		for j, b := range s.w.boards[:i] {
			s.w.network.setInRange(a.id, b.id, r.Bps == 0 && hears(i, j))
		}
	}
	return nil
}

// Airtime implements exercise.Field.
func (s *Squad) Airtime() time.Duration {
	air, _ := s.channel.Counters()
	return air
}
