package exercise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A Net is one radio channel of a company, or a LAN if its rate is 0.
type Net struct {
	Radio
	Name  string
	Nodes []int
	Range int // the nodes stand in a line and hear so many to each side; 0 for all
	// Team gives its nodes a room of their own, for texts and positions.
	Team bool
}

// Hears reports whether two nodes are on the net and in range of each other.
func (n Net) Hears(a, b int) bool {
	i, j := slices.Index(n.Nodes, a), slices.Index(n.Nodes, b)
	return i >= 0 && j >= 0 && i != j && (n.Range == 0 || max(i-j, j-i) <= n.Range)
}

// A Company is a run on several nets, which the nodes that are on two of them join. It has three
// phases. In the first, each team talks among itself. In the second there are also texts and FLASH
// for all, and direct texts. In the third nobody writes.
type Company struct {
	Nodes int
	Nets  []Net
	Seed  uint64
	// People is how many share the nodes evenly in RunTurnover, two for each at least. RunCompany has one at each.
	People int
	// Slowness is the airtime of a message on the slowest net, relative to Company96. RunTurnover
	// waits so much longer for a newcomer's certificates, whose size cannot be fitted to a net.
	Slowness float64
	// Brief ends RunTurnover after the first message, the positions and one revocation.
	Brief bool
	// Narrate, if set, is told the results so far after each step of RunTurnover.
	Narrate func(format string, args ...any)
	TAK     bool // positions come from TAK clients and go to all, in the second phase only
	// Speech has each team on a radio open its room's push-to-talk channel in the first phase. In
	// the second, somebody in each speaks for 10 s in every minute.
	Speech bool
	// Off is switched off after the start, so that its team's mail is never confirmed. 0 for none.
	Off int
	// TeamPhoto and FarPhoto are the sizes of a file for the first team in the first phase, and of
	// one from the first node to the last in the second. 0 for none.
	TeamPhoto, FarPhoto int
	// Trials follow the second phase of RunCompany.
	Trials Trials

	Idle, Work, Rest time.Duration // from power-on to the first phase; of each of the first two; of the third
	TeamEvery        time.Duration // between the texts of one team
	AllEvery         time.Duration // between the texts for all; FLASH and direct texts are as frequent
}

// A CompanyField is a Field whose nodes can move from the wire to several nets.
type CompanyField interface {
	Field
	// Deploy puts the nodes, which are off, on the nets that the field was made for.
	Deploy() error
	NetAirtime(net int) time.Duration
}

// A CompanyResult has the delays by reader, and the airtime of each net in per cent.
type CompanyResult struct {
	TeamText, Text, Flash, Photo Delays
	FirstFlash                   time.Duration // from power-on until all have it
	TeamAge, FarAge              Delays        // of positions within a team, and between teams
	Speech                       Delays        // by packet and listener; Never for speech that was not live

	IdleAir, TeamAir, AllAir, RestAir []float64

	Trials TrialResult
}

func (r CompanyResult) String() string {
	delays := func(d Delays) string { return fmt.Sprintf("%d/%d p95 %v", d.Arrived(), len(d), d.Percentile(95)) }
	return fmt.Sprintf("team texts %s; texts %s; FLASH %s, median %v; photos %s; speech %s; first FLASH %v; position age p95 %v in a team, %v across; "+
		"airtime idle %.1f, teams %.1f, all %.1f, at rest %.1f %%", delays(r.TeamText), delays(r.Text), delays(r.Flash), r.Flash.Percentile(50),
		delays(r.Photo), delays(r.Speech), r.FirstFlash.Round(100*time.Millisecond), r.TeamAge.Percentile(95), r.FarAge.Percentile(95), r.IdleAir, r.TeamAir, r.AllAir, r.RestAir)
}

// Check fails unless everything has arrived.
func (r CompanyResult) Check() error {
	all := Delays(slices.Concat(r.TeamText, r.Text, r.Flash, r.Photo))
	slices.Sort(all)
	if len(r.Text) == 0 || all.Arrived() < len(all) || r.FirstFlash == Never {
		return fmt.Errorf("%d of %d deliveries, and the first FLASH after %v", all.Arrived(), len(all), r.FirstFlash)
	}
	return nil
}

// Quiet reports whether every net has come to rest.
func (r CompanyResult) Quiet() bool { return slices.Max(r.RestAir) <= 20 }

// CheckPositions fails if positions are too old.
func (r CompanyResult) CheckPositions() error {
	return errors.Join(r.TeamAge.checkP95("position age in a team", 40*time.Second), r.FarAge.checkP95("position age between teams", 150*time.Second))
}

// CheckDelays fails if FLASH or speech is late. It needs a run with hundreds of deliveries.
func (r CompanyResult) CheckDelays() error {
	return errors.Join(r.Flash.checkP95("FLASH", 10*time.Second), r.Speech.checkP95("speech", 2*time.Second))
}

// A companyRun adds teams and nets to a run.
type companyRun struct {
	*run
	plan  Company
	nets  CompanyField
	rooms []string     // by net; empty unless it is a team
	taks  []*takDevice // by node, if the plan has them
	talk  []*teamTalk

	mu              sync.Mutex
	mail            []mail
	teamAge, farAge Delays
}

// A mail is a message and the nodes that are to read it.
type mail struct {
	message
	readers []int
}

// RunCompany plays a company and stops all nodes.
func RunCompany(ctx context.Context, p Company, f CompanyField) (res CompanyResult, err error) {
	ctx, cancel := context.WithCancel(ctx)
	c := &companyRun{run: newRun(ctx, Plan{Nodes: p.Nodes, Seed: p.Seed, TAK: p.TAK, StayOn: true, Idle: time.Minute}, f), plan: p, nets: f}
	defer func() {
		cancel()
		err = errors.Join(err, c.end())
	}()
	if err := c.garrison(); err != nil {
		return res, fmt.Errorf("on the wire: %w", err)
	}
	if err := c.foundTeams(); err != nil {
		return res, fmt.Errorf("on the wire: %w", err)
	}
	if err := c.deploy(); err != nil {
		return res, err
	}
	pause(ctx, p.Idle*2/3)
	if p.Off != 0 {
		if err := c.members[p.Off].stop(false); err != nil {
			return res, err
		}
	}
	res.IdleAir = c.airtime(p.Idle / 3)
	if err := c.openTalk(); err != nil {
		return res, err
	}
	c.startTeams()
	res.TeamAir = c.airtime(p.Work)
	c.startAll()
	c.startSpeech()
	res.AllAir = c.airtime(p.Work)
	c.mark("drain")
	until(ctx, p.Rest, func() bool {
		d := c.delaysOf("team", "text", "flash", "photo")
		return d.Arrived() == len(d)
	})
	res.Trials, err = c.try(p.Trials)
	if err != nil {
		return res, err
	}
	c.mark("rest")
	res.TeamText, res.Text, res.Flash, res.Photo = c.delaysOf("team"), c.delaysOf("text"), c.delaysOf("flash"), c.delaysOf("photo")
	res.FirstFlash = c.delaysOf("first").Percentile(100)
	pause(ctx, p.Rest/2)
	for range 4 { // nodes may still have to publish new prekeys
		res.RestAir = c.airtime(p.Rest / 2)
		if res.Quiet() {
			break
		}
	}
	res.Speech = c.speechDelays()
	c.mu.Lock()
	defer c.mu.Unlock()
	res.TeamAge, res.FarAge = slices.Sorted(slices.Values(c.teamAge)), slices.Sorted(slices.Values(c.farAge))
	return res, ctx.Err()
}

// foundTeams makes the teams' rooms on the wire, lets each member write once, and switches all off.
func (c *companyRun) foundTeams() error {
	c.rooms = make([]string, len(c.plan.Nets))
	for i, n := range c.plan.Nets {
		if !n.Team {
			continue
		}
		var names []string
		for _, node := range n.Nodes[1:] {
			names = append(names, Name(node))
		}
		var room struct{ In string }
		if err := c.members[n.Nodes[0]].do(c.ctx, "POST", "rooms", object{"title": n.Name, "members": names}, &room); err != nil {
			return err
		}
		c.rooms[i] = room.In
		for _, node := range n.Nodes {
			if err := c.members[node].insist(c.ctx, "messages", object{"in": room.In, "text": Name(node) + " in " + n.Name}, nil); err != nil {
				return err
			}
		}
	}
	if err := c.enrolTAK(); err != nil {
		return err
	}
	pause(c.ctx, 10*time.Second)
	return each(c.unit(), func(m *member) error {
		m.read(c.ctx)
		pause(c.ctx, 10*time.Second)
		return m.stop(false)
	})
}

// enrolTAK gives each node's client its certificate. It takes one at a time, because each needs an RSA key.
func (c *companyRun) enrolTAK() error {
	if !c.plan.TAK {
		return nil
	}
	for _, m := range c.unit() {
		device := &takDevice{member: m}
		if err := device.enrol(c.ctx); err != nil {
			return err
		}
		c.taks = append(c.taks, device)
	}
	return nil
}

// deploy switches all on together, and has the first node send a FLASH to all.
func (c *companyRun) deploy() error {
	if err := c.nets.Deploy(); err != nil {
		return err
	}
	power := time.Now()
	return each(c.unit(), func(m *member) error {
		if err := m.start(c.ctx); err != nil || m.node > 0 {
			return err
		}
		return c.post(mail{message{kind: "first", by: m, at: power}, c.everybody()}, object{"in": c.room, "precedence": "flash"})
	})
}

// everybody lists the nodes that stay on.
func (c *companyRun) everybody() (nodes []int) {
	for node := range c.plan.Nodes {
		nodes = append(nodes, node)
	}
	return c.on(nodes)
}

func (c *companyRun) on(nodes []int) []int {
	return slices.DeleteFunc(slices.Clone(nodes), func(node int) bool { return node == c.plan.Off && node != 0 })
}

func (c *companyRun) airtime(d time.Duration) []float64 {
	return netAirtime(c.ctx, c.nets, len(c.plan.Nets), d)
}

// netAirtime lets some time pass, and returns the share of it that each of a field's nets has used.
func netAirtime(ctx context.Context, f CompanyField, nets int, d time.Duration) (percent []float64) {
	var before []time.Duration
	for i := range nets {
		before = append(before, f.NetAirtime(i))
	}
	pause(ctx, d)
	for i, was := range before {
		percent = append(percent, 100*(f.NetAirtime(i)-was).Seconds()/d.Seconds())
	}
	return percent
}

// repeat runs a step at a random phase of a period, for some time.
func (c *companyRun) repeat(every, span time.Duration, step func() error) {
	for at := time.Duration(c.draw(int(every/time.Millisecond))) * time.Millisecond; at < span; at += every {
		c.after(at, step)
	}
}

func (c *companyRun) oneOf(nodes []int) *member { return c.members[nodes[c.draw(len(nodes))]] }

// startTeams begins the teams' texts and positions, which go on through the second phase.
func (c *companyRun) startTeams() {
	c.mark("work")
	sharing := map[int]bool{}
	for i, n := range c.plan.Nets {
		if !n.Team {
			continue
		}
		nodes, room := c.on(n.Nodes), c.rooms[i]
		c.repeat(c.plan.TeamEvery, 2*c.plan.Work, func() error {
			return c.post(mail{message{kind: "team", by: c.oneOf(nodes)}, nodes}, object{"in": room})
		})
		if c.plan.TeamPhoto > 0 && len(sharing) == 0 {
			c.after(c.plan.Work/8, func() error { return c.postFile(c.members[nodes[0]], "in="+room, c.plan.TeamPhoto, nodes) })
		}
		for _, node := range nodes {
			if !sharing[node] && !c.plan.TAK {
				c.track(&phone{member: c.members[node], room: room}, node)
			}
			sharing[node] = true
		}
	}
}

// startAll begins the traffic that crosses the nets.
func (c *companyRun) startAll() {
	all := c.everybody()
	for _, kind := range []string{"text", "flash"} {
		c.repeat(c.plan.AllEvery, c.plan.Work, func() error {
			precedence := map[string]string{"text": "routine", "flash": "flash"}[kind]
			return c.post(mail{message{kind: kind, by: c.oneOf(all)}, all}, object{"in": c.room, "precedence": precedence})
		})
	}
	c.repeat(c.plan.AllEvery, c.plan.Work, func() error {
		by := c.oneOf(all)
		to := c.oneOf(slices.DeleteFunc(slices.Clone(all), func(node int) bool { return node == by.node }))
		return c.post(mail{message{kind: "text", by: by}, []int{to.node}}, object{"to": Name(to.node)})
	})
	if last := all[len(all)-1]; c.plan.FarPhoto > 0 {
		c.after(c.plan.Work/8, func() error { return c.postFile(c.members[0], "to="+Name(last), c.plan.FarPhoto, []int{last}) })
	}
	if c.plan.TAK {
		for _, node := range all {
			c.track(c.taks[node], node)
		}
	}
}

// post sends a text of 80 bytes. The request says to whom.
func (c *companyRun) post(m mail, request object) error {
	m.key, m.at = c.text(m.kind), cmp.Or(m.at, time.Now())
	request["text"] = m.key
	if err := m.by.do(c.ctx, "POST", "messages", request, &m.message); err != nil {
		return err
	}
	c.expect(m)
	return nil
}

func (c *companyRun) postFile(by *member, to string, size int, readers []int) error {
	m := mail{message{kind: "photo", key: fmt.Sprintf("photo-%d-%d.jpg", size, len(readers)), by: by, at: time.Now()}, readers}
	if err := by.upload(c.ctx, m.key, to, size); err != nil {
		return err
	}
	c.expect(m)
	return nil
}

func (c *companyRun) expect(m mail) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mail = append(c.mail, m)
}

func (c *companyRun) delaysOf(kinds ...string) (d Delays) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.mail {
		for _, node := range m.readers {
			switch got := c.members[node].arrival(m.key); {
			case node == m.by.node || !slices.Contains(kinds, m.kind):
			case got.IsZero():
				d = append(d, Never)
			default:
				d = append(d, max(got.Sub(m.at), 0))
			}
		}
	}
	slices.Sort(d)
	return d
}

// team returns the first team of a node, which gets its positions.
func (c *companyRun) team(node int) Net {
	i := slices.IndexFunc(c.plan.Nets, func(n Net) bool { return n.Team && slices.Contains(n.Nodes, node) })
	if i < 0 {
		return Net{}
	}
	return c.plan.Nets[i]
}

// track reports a node's position and reads its mail, every 5 s in a short run. From a third of a phase on, it
// samples the age of the positions that the node should see.
func (c *companyRun) track(device tracker, node int) {
	start, begun := c.when("work"), time.Now()
	c.after(time.Duration(c.draw(int(positionEvery/time.Millisecond)))*time.Millisecond, func() error {
		defer device.close()
		every := min(max(5*time.Second, c.plan.Work/100), positionEvery)
		for first := true; first || pause(c.ctx, every) && c.when("rest").IsZero(); first = false {
			c.members[node].read(c.ctx)
			seen, err := device.exchange(c.ctx, 48+time.Since(start).Seconds()/1e5) // the latitude tells the time
			if err != nil {
				return fmt.Errorf("position of %s: %w", Name(node), err)
			}
			if time.Since(begun) > max(c.plan.Work/3, 2*positionEvery) && c.when("drain").IsZero() {
				c.sampleAges(node, seen, time.Since(start))
			}
		}
		return nil
	})
}

func (c *companyRun) sampleAges(node int, seen map[string]float64, elapsed time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range c.everybody() {
		age := min(elapsed-time.Duration((seen[Name(other)]-48)*1e5*float64(time.Second)), Never)
		switch {
		case other == node:
		case slices.Contains(c.team(other).Nodes, node):
			c.teamAge = append(c.teamAge, age)
		case c.plan.TAK:
			c.farAge = append(c.farAge, age)
		}
	}
}

// Company24 is three platoons of seven on fast radios and three staff on a LAN. A slow command net
// joins the three leaders and one of the staff.
func Company24() Company {
	platoon := Radio{Bps: 256_000, Loss: .1}
	return Company{
		Nodes: 24, Seed: 1, TAK: true, Speech: true,
		Nets: []Net{
			{Name: "alpha", Radio: platoon, Nodes: []int{0, 1, 2, 3, 4, 5, 6}, Team: true},
			{Name: "bravo", Radio: platoon, Nodes: []int{7, 8, 9, 10, 11, 12, 13}, Team: true},
			{Name: "charlie", Radio: platoon, Nodes: []int{14, 15, 16, 17, 18, 19, 20}, Team: true},
			{Name: "staff", Nodes: []int{21, 22, 23}, Team: true},
			{Name: "command", Radio: Radio{Bps: 9600, Keying: 100 * time.Millisecond, Loss: .1}, Nodes: []int{1, 7, 14, 21}},
		},
		Idle: 3 * time.Minute, Work: 8 * time.Minute, Rest: 4 * time.Minute, TeamEvery: 20 * time.Second, AllEvery: time.Minute,
	}
}
