package exercise

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A crew is a company with several people at each node. run.members has the one who joined with the
// node, and the others have scanned their invitations at it.
type crew struct {
	*run
	plan    Company
	nets    CompanyField
	lodgers []*member // the others, unless they are revoked
	invited int
	lost    map[int]bool // by node
	teams   []team
	taks    map[*member]*takDevice
}

type team struct {
	room   string
	people []*member
}

func newCrew(ctx context.Context, p Company, f CompanyField) *crew {
	return &crew{run: newRun(ctx, Plan{Nodes: p.Nodes, Seed: p.Seed}, f), plan: p, nets: f, lost: map[int]bool{}, taks: map[*member]*takDevice{}}
}

// everybody lists the people who are not revoked.
func (c *crew) everybody() []*member {
	return slices.DeleteFunc(slices.Concat(c.unit(), c.lodgers), func(m *member) bool { return c.lost[m.node] })
}

func (c *crew) anyone() *member {
	all := c.everybody()
	return all[c.draw(len(all))]
}

func (c *crew) at(nodes ...int) []*member {
	return slices.DeleteFunc(c.everybody(), func(m *member) bool { return !slices.Contains(nodes, m.node) })
}

func (c *crew) administer(path string, request object, out any) error {
	request["admin_password"], _ = c.field.Passwords()
	return c.members[0].do(c.ctx, "POST", path, request, out)
}

// found sets the company up on the wire, with the policies that the setup page gives a new network.
func (c *crew) found() error {
	first := c.members[0]
	if err := errors.Join(c.field.Tune(Radio{}, func(int, int) bool { return true }), first.start(c.ctx)); err != nil {
		return err
	}
	everybody := object{"group": "default", "push": true, "settings": object{"hardened": "on"}, "network_rooms": []string{"All hands"}}
	if err := c.administer("configs", everybody, nil); err != nil {
		return err
	}
	if err := c.administer("network/operators", object{"names": []string{first.name}, "operates": "any"}, nil); err != nil {
		return err
	}
	for _, m := range c.unit()[1:] {
		if err := c.enrol(m); err != nil {
			return err
		}
	}
	if err := each(c.unit()[1:], func(m *member) error { return m.start(c.ctx) }); err != nil {
		return err
	}
	for i := range c.plan.People - c.plan.Nodes {
		if _, err := c.invite(i % c.plan.Nodes); err != nil {
			return err
		}
		if (i+1)%c.plan.Nodes == 0 {
			pause(c.ctx, 5*time.Second) // the admin's requests have a rate limit
		}
	}
	var forms struct{ Everybody string }
	err := first.do(c.ctx, "GET", "reports/forms", nil, &forms)
	c.room = forms.Everybody
	return errors.Join(err, c.foundTeams())
}

// invite has a new person scan an invitation at a node, and log in.
func (c *crew) invite(node int) (*member, error) {
	c.invited++
	m := newMember(c.field, node, fmt.Sprint("p", c.invited))
	var invitation struct{ Link, Password string }
	if err := c.administer("network/users", object{"name": m.name, "addrs": []string{Addr(0).String() + ":7410"}}, &invitation); err != nil {
		return nil, err
	}
	_, password := c.field.Passwords()
	socket := c.members[node].socket()
	if err := socket.Do(c.ctx, "POST", "/v1/invitations/accept", object{"link": invitation.Link, "link_password": invitation.Password, "password": password}, nil); err != nil {
		return nil, fmt.Errorf("%s accepts the invitation: %w", m.name, err)
	}
	c.lodgers = append(c.lodgers, m)
	return m, m.login(c.ctx, socket)
}

// foundTeams makes a room for the people on each team's net.
func (c *crew) foundTeams() error {
	pause(c.ctx, 30*time.Second) // for the last prekeys
	for _, n := range c.plan.Nets {
		if !n.Team {
			continue
		}
		people := c.at(n.Nodes...)
		var names []string
		for _, m := range people[1:] {
			names = append(names, m.name)
		}
		var room struct{ In string }
		if err := people[0].insist(c.ctx, "rooms", object{"title": n.Name, "members": names}, &room); err != nil {
			return err
		}
		c.teams = append(c.teams, team{room.In, people})
	}
	pause(c.ctx, 30*time.Second)
	return nil
}

func (c *crew) switchOn() error {
	hosts := slices.DeleteFunc(slices.Clone(c.unit()), func(m *member) bool { return c.lost[m.node] })
	return each(hosts, func(host *member) error {
		err := host.start(c.ctx)
		for _, m := range c.at(host.node)[1:] {
			if err == nil {
				err = m.login(c.ctx, host.socket())
			}
		}
		return err
	})
}

func (c *crew) switchOff() error {
	err := each(c.unit(), func(m *member) error { return m.stop(false) })
	for _, m := range c.lodgers {
		m.use(nil)
		m.watching.Wait()
	}
	return err
}

// revokeSomebody revokes a person who did not join with a node.
func (c *crew) revokeSomebody() error {
	candidates := slices.DeleteFunc(slices.Clone(c.lodgers), func(m *member) bool { return c.lost[m.node] })
	gone := candidates[c.draw(len(candidates))]
	c.lodgers = slices.DeleteFunc(c.lodgers, func(m *member) bool { return m == gone })
	gone.use(nil)
	return c.administer("network/revocations", object{"kind": "user", "who": gone.name}, nil)
}

// revokeLastNode switches the last node off, and revokes it with all its people at once.
func (c *crew) revokeLastNode() error {
	node := c.plan.Nodes - 1
	var names []string
	for _, m := range c.at(node) {
		names = append(names, m.name)
		m.use(nil)
	}
	c.lost[node] = true
	if err := c.members[node].stop(false); err != nil {
		return err
	}
	return c.administer("admin/lost", object{"node": Name(node), "users": names[1:]}, nil)
}

// sendPositions connects everybody's TAK client, if the plan has them, and has it report a moving
// position. The result disconnects them. It returns the ages of the positions that they then show of
// people in other teams, and what has failed for people who are still there.
func (c *crew) sendPositions() (stop func() (Delays, error)) {
	if !c.plan.TAK {
		return func() (Delays, error) { return nil, nil }
	}
	ctx, cancel := context.WithCancel(c.ctx)
	var clients sync.WaitGroup
	people := c.everybody()
	errs := make([]error, len(people))
	for i, m := range people {
		if c.taks[m] == nil {
			c.taks[m] = &takDevice{member: m}
			errs[i] = c.taks[m].enrol(ctx) // one at a time, because each needs an RSA key
		}
		device, phase := c.taks[m], time.Duration(c.draw(int(positionEvery/time.Millisecond)))*time.Millisecond
		clients.Go(func() {
			for wait := phase; errs[i] == nil && pause(ctx, wait); wait = positionEvery {
				if err := device.report(ctx, 48+time.Since(c.begun).Seconds()/1e5); err != nil && ctx.Err() == nil && m.client() != nil {
					errs[i] = fmt.Errorf("position of %s: %w", m.name, err)
				}
			}
		})
	}
	return func() (ages Delays, err error) {
		cancel()
		clients.Wait()
		for _, m := range people {
			ages = append(ages, c.farAges(c.taks[m])...)
			c.taks[m].close()
		}
		slices.Sort(ages)
		return ages, errors.Join(errs...)
	}
}

// farAges returns the ages of the positions that a TAK client shows of people in other teams.
func (c *crew) farAges(d *takDevice) (ages Delays) {
	var shown map[string]float64
	if d.stream != nil {
		shown = d.shown()
	}
	for _, t := range c.teams {
		if slices.Contains(t.people, d.member) {
			continue
		}
		for _, other := range t.people {
			age := Never
			if latitude, ok := shown[other.name]; ok {
				age = time.Since(c.begun) - time.Duration((latitude-48)*1e5*float64(time.Second))
			}
			ages = append(ages, age)
		}
	}
	return ages
}
