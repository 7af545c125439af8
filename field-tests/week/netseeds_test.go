package week

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

func drawNet(r *rand.Rand) (n exercise.Net) {
	switch r.IntN(10) {
	case 0: // a LAN
		return n
	case 1:
		n.Bps = 2_000_000
		return n
	}
	n.Bps = 2400 << r.IntN(9)
	n.Keying = []time.Duration{0, 20, 100, 300}[r.IntN(4)] * time.Millisecond
	n.Loss = float64(r.IntN(4)) / 10
	n.Collisions = r.IntN(3) == 0
	return n
}

// deliveryAirtime is the airtime of a short message across a net, with the repair of its losses.
func deliveryAirtime(n exercise.Net) time.Duration {
	return time.Duration(float64(radioPath{n}.airtime()) / (1 - n.Loss))
}

// slowestAirtime is the deliveryAirtime of a company's slowest net.
func slowestAirtime(p exercise.Company) (slowest time.Duration) {
	for _, n := range p.Nets {
		slowest = max(slowest, deliveryAirtime(n))
	}
	return slowest
}

// drawCompany draws two to four nets. Each joins an earlier one by one bridge or two. The work fits a
// third of the slowest net.
func drawCompany(seed uint64) exercise.Company {
	r := rand.New(rand.NewPCG(seed, 513))
	p := exercise.Company{Seed: seed}
	var slowestTeam time.Duration
	for i := range 2 + r.IntN(3) {
		n := drawNet(r)
		n.Name = fmt.Sprint("net", i)
		if n.Bps > 0 {
			n.Addressing = drawAddressing(seed, i)
		}
		if i > 0 {
			parent := p.Nets[r.IntN(i)].Nodes
			for _, k := range r.Perm(len(parent))[:1+r.IntN(4)/3] {
				n.Nodes = append(n.Nodes, parent[k])
			}
		}
		for range 2 + r.IntN(2) {
			n.Nodes = append(n.Nodes, p.Nodes)
			p.Nodes++
		}
		if n.Bps > 0 && n.Bps < fastNet && len(n.Nodes) > 3 && r.IntN(3) == 0 {
			n.Range = 2
		}
		if n.Bps > 0 && seed >= firstMediaSeed {
			n.Radio = drawMedium(seed, i, n.Radio, len(n.Nodes))
		}
		n.Team = i == 0 || r.IntN(3) > 0
		if n.Team {
			slowestTeam = max(slowestTeam, deliveryAirtime(n))
		}
		p.Nets = append(p.Nets, n)
	}
	slowest := slowestAirtime(p)
	// In each period there is a text and a FLASH that all confirm, and a direct text that may need new keys.
	p.AllEvery = max(40*time.Second, time.Duration(30+8*p.Nodes)*slowest)
	p.TeamEvery = max(10*time.Second, 80*slowestTeam)
	p.Idle, p.Work, p.Rest = max(2*time.Minute, 150*slowest), 3*p.AllEvery, max(4*time.Minute, 4*p.AllEvery)
	if seed >= firstMediaSeed {
		p.Trials = radioPath(p.Nets).trials(seed, p.Nodes)
	}
	return p
}

func describeNets(nets []exercise.Net) string {
	var list []string
	for _, n := range nets {
		list = append(list, fmt.Sprintf("%v %v, %d bit/s, keying %v, loss %v, collisions %t, range %d, team %t %v", n.Nodes, n.Addressing, n.Bps, n.Keying, n.Loss, n.Collisions, n.Range, n.Team, n.Medium))
	}
	return strings.Join(list, "; ")
}

// TestNetSeeds plays whole nodes on several nets that seeds draw, first at work and then through a
// turnover with shared nodes, or from firstMediaSeed on through trials. NET_FIRST and NET_SEEDS choose the seeds.
func TestNetSeeds(t *testing.T) {
	eachSeed(t, "NET", 2, 1, func(t *testing.T, seed uint64) {
		p := drawCompany(seed)
		fmt.Println(describeNets(p.Nets))
		result := playCompany(t, p)
		fmt.Println(result)
		path := radioPath(p.Nets)
		path.checkFlash(t, "FLASH", result.Flash)
		if !result.Quiet() {
			t.Error("a channel is not quiet again")
		}
		if seed >= firstMediaSeed {
			path.checkTrials(t, result.Trials)
			return
		}
		p.People = p.Nodes * (2 + rand.New(rand.NewPCG(seed, 514)).IntN(2))
		p.TAK = seed%2 == 0
		p.Slowness = slowestAirtime(p).Seconds() / slowestAirtime(exercise.Company96()).Seconds()
		playTurnover(t, p)
	})
}

// A companyCase is a company whose last net is slow, and has no team.
type companyCase struct {
	exercise.Company
	long bool
}

// maxTeamAir is the most airtime of the slow net, in per cent, while the teams talk among themselves.
// That is measured from three minutes after power-on.
const maxTeamAir = 10

// teamAirExceptions raises that limit for single cases.
var teamAirExceptions = map[string]float64{
	// The absent reader may be listening on the slow net in radio silence, and could not ask for a repair
	// there. So the bridge node sends its own texts, each twice, and its positions: about 6.5 % of the net.
	"staff-off": 12,
}

func companyCases() map[string]companyCase {
	platoon, command := exercise.Radio{Bps: 256_000, Loss: .05}, exercise.Radio{Bps: 9600, Keying: 30 * time.Millisecond, Loss: .05}
	small := func(off int, nets ...exercise.Net) exercise.Company {
		return exercise.Company{
			Nodes: 6, Nets: nets, Seed: 1, Off: off, TeamPhoto: 300_000, FarPhoto: 30_000,
			Idle: 3 * time.Minute, Work: 3 * time.Minute, Rest: 3 * time.Minute, TeamEvery: 5 * time.Second, AllEvery: time.Minute,
		}
	}
	alpha := exercise.Net{Name: "alpha", Radio: platoon, Nodes: []int{0, 1, 2}, Team: true}
	bravo := exercise.Net{Name: "bravo", Radio: platoon, Nodes: []int{3, 4, 5}, Team: true}
	staff := exercise.Net{Name: "staff", Nodes: []int{0, 1, 2, 3}, Team: true}
	staffOff := small(2, staff, exercise.Net{Name: "patrol", Radio: command, Nodes: []int{3, 4, 5}})
	staffOff.Work = 12 * time.Minute // in three, one announcement or repair more is a point of airtime
	return map[string]companyCase{
		"platoons":    {small(0, alpha, bravo, exercise.Net{Name: "command", Radio: command, Nodes: []int{1, 3}}), false},
		"two-bridges": {small(0, alpha, bravo, exercise.Net{Name: "command", Radio: command, Nodes: []int{1, 2, 3, 4}}), false},
		"company24":   {exercise.Company24(), true},
		"staff-off":   {staffOff, false},
	}
}

// TestCompany checks that the talk within teams stays off a slow net. COMPANY=all adds the long
// cases, and COMPANY=name plays one in this process.
func TestCompany(t *testing.T) {
	only := os.Getenv("COMPANY")
	for name, c := range companyCases() {
		switch {
		case name == only:
			result := playCompany(t, c.Company)
			fmt.Printf("%s: %v\n", name, result)
			if air, most := result.TeamAir[len(c.Nets)-1], cmp.Or(teamAirExceptions[name], maxTeamAir); air > most {
				t.Errorf("the teams take %.1f %% of the slow net, want at most %.0f", air, most)
			}
			if err := result.CheckPositions(); err != nil {
				t.Error(err)
			}
			if err := result.CheckDelays(); c.long && err != nil {
				t.Error(err)
			}
		case only == "all" || only == "" && !c.long:
			t.Run(name, func(t *testing.T) { inOwnProcess(t, "TestCompany", "COMPANY="+name) })
		}
	}
}
