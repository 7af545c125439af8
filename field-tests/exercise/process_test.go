//go:build field

package exercise_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	os.Exit(netns.Main(func() int {
		defer scenario.Clean()
		return m.Run()
	}))
}

// processes are real nodes with default settings, each in a network namespace.
type processes struct {
	world *netns.World
	boxes []*scenario.Box
}

// A row takes about ten minutes. Linkemu has no collisions, so those rows run without.
func TestExerciseWithProcesses(t *testing.T) {
	// Only processes can show this: in virtual time, links do not cross the channel.
	fall := exercise.Row{Name: "9k6-fall", Arrive: 100, Airtime: 60, Plan: exercise.Plan{
		Radio: exercise.Radio{Bps: 9600, Loss: .1}, Nodes: 8, StayOn: true, Seed: 1, Idle: 2 * time.Minute, Work: 6 * time.Minute,
	}}
	for _, row := range append([]exercise.Row{fall}, exercise.Table...) {
		t.Run(row.Name, func(t *testing.T) {
			t.Parallel()
			result, err := exercise.Run(t.Context(), row.Plan, newProcesses(t, row.Plan))
			t.Log(result)
			if err := errors.Join(err, row.Check(result)); err != nil {
				t.Error(err)
			}
			fmt.Println(exercise.FigureLine("exercise/"+row.Name, result.Figures()))
		})
	}
}

func newProcesses(t *testing.T, p exercise.Plan) *processes {
	s := linkemu.Scenario{Seed: p.Seed, Nets: []linkemu.Net{{Name: "air", Subnet: "10.77.1.0/24", Duplex: "half", KeyMS: float64(p.Keying.Milliseconds())}}}
	return startProcesses(t, s, p.Nodes+1, p.TAK)
}

// startProcesses adds so many nodes to the nets of a scenario. The first founds the network.
func startProcesses(t *testing.T, s linkemu.Scenario, nodes int, tak bool) *processes {
	for i := range nodes {
		s.Nodes = append(s.Nodes, exercise.Name(i))
	}
	f, rig := &processes{world: netns.New(t, s)}, scenario.NewRig(t)
	for i, name := range s.Nodes {
		b := rig.Alone(name, scenario.Binary(t), exercise.Addr(i).String(), f.world.Node(name).Do)
		_, err := b.Init(t.Context())
		var settings []byte
		if tak {
			settings = []byte("[atak]\nenabled = true\n")
		}
		rig.Must(errors.Join(err, os.WriteFile(b.Dir+"/outrider.toml", settings, 0o600)))
		f.boxes = append(f.boxes, b)
	}
	rig.Must(f.boxes[0].CreateNetwork(t.Context(), "eagle"))
	rig.Must(f.boxes[0].HostUser(t.Context(), exercise.Name(0)))
	return f
}

func (*processes) Passwords() (admin, user string) {
	return scenario.AdminPassword, scenario.UserPassword
}

func (f *processes) Join(ctx context.Context, i int, link, password string) error {
	return f.boxes[i].Join(ctx, scenario.Invitation{Link: link, Password: password})
}

func (f *processes) Start(ctx context.Context, i int) (*wire.Client, error) {
	return wire.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", f.boxes[i].Socket())
	}), f.boxes[i].Up(ctx)
}

func (f *processes) Stop(i int, powerCut bool) error {
	if b := f.boxes[i]; powerCut || b.Pid() == 0 {
		b.Kill()
		return nil
	}
	return f.boxes[i].Stop()
}

func (f *processes) DialTAK(ctx context.Context, i int) (net.Conn, error) {
	return f.world.Node(exercise.Name(i)).Dial(ctx, "tcp", "127.0.0.1:8089")
}

func (f *processes) Tune(r exercise.Radio, hears func(a, b int) bool) error {
	delay := float64(min(r.Bps, 20))
	err := f.world.Apply(linkemu.Change{Net: "air", Rate: new(float64(r.Bps)), Loss: &r.Loss, DelayMS: &delay, JitterMS: new(delay / 4)})
	for a := range f.boxes {
		for b := range a {
			err = errors.Join(err, f.world.Apply(linkemu.Change{Net: "air", A: exercise.Name(a), B: exercise.Name(b), Up: new(hears(a, b))}))
		}
	}
	return err
}

func (f *processes) Airtime() time.Duration {
	return time.Duration(f.world.Report().Nets[0].AirtimeS * float64(time.Second))
}
