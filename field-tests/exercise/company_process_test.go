//go:build field

package exercise_test

import (
	"errors"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/linkemu"
)

// companyProcesses are real nodes on a wire, and then on the nets of a company.
type companyProcesses struct {
	*processes
	t    *testing.T
	plan exercise.Company
}

// It takes about half an hour.
func TestCompanyWithProcesses(t *testing.T) {
	p := exercise.Company24()
	s := linkemu.Scenario{Seed: p.Seed, Nets: []linkemu.Net{{Name: "wire", Subnet: "10.77.1.0/24", Duplex: "full"}}}
	for i, n := range p.Nets {
		net := linkemu.Net{Name: n.Name, Subnet: fmt.Sprintf("10.77.%d.0/24", 2+i), Duplex: "full", Up: new(false)}
		if n.Bps > 0 {
			net.Duplex, net.Rate, net.Loss = "half", float64(n.Bps), n.Loss
			net.KeyMS, net.DelayMS, net.JitterMS = float64(n.Keying.Milliseconds()), 20, 5
		}
		for _, node := range n.Nodes {
			net.Nodes = append(net.Nodes, exercise.Name(node))
		}
		s.Nets = append(s.Nets, net)
	}
	result, err := exercise.RunCompany(t.Context(), p, companyProcesses{startProcesses(t, s, p.Nodes+1, p.TAK), t, p})
	t.Log(result)
	if err := errors.Join(err, result.Check(), result.CheckPositions(), result.CheckDelays()); err != nil {
		t.Error(err)
	}
}

// Tune leaves the wire as it is.
func (companyProcesses) Tune(exercise.Radio, func(a, b int) bool) error { return nil }

func (c companyProcesses) Deploy() (err error) {
	for node := range c.plan.Nodes {
		err = errors.Join(err, c.world.Node(exercise.Name(node)).Run(c.t.Context(), exec.Command("ip", "link", "set", "wire", "down")))
	}
	for _, n := range c.plan.Nets {
		for i, a := range n.Nodes {
			for _, b := range n.Nodes[:i] {
				err = errors.Join(err, c.world.Apply(linkemu.Change{Net: n.Name, A: exercise.Name(a), B: exercise.Name(b), Up: new(n.Hears(a, b))}))
			}
		}
	}
	return err
}

func (c companyProcesses) NetAirtime(net int) time.Duration {
	for _, n := range c.world.Report().Nets {
		if n.Net == c.plan.Nets[net].Name {
			return time.Duration(n.AirtimeS * float64(time.Second))
		}
	}
	return 0
}
