package lan

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	os.Exit(netns.Main(func() int {
		code := m.Run()
		scenario.Clean()
		return code
	}))
}

// size is how many nodes the tests have.
func size(t *testing.T) int {
	text := os.Getenv("OUTRIDER_LAN")
	if text == "" {
		return 30
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 6 {
		t.Fatalf("OUTRIDER_LAN is %q, not a number of nodes from 6 on", text)
	}
	return n
}

// A company's command post: everybody starts at once, people write to each other,
// a policy and a revocation reach all, and when a third of the boards lose their
// power at once, the others go on as if nothing had happened.
func TestCrowd(t *testing.T) {
	n := size(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Duration(n)*3*time.Second)
	defer cancel()
	bin := scenario.Binary(t)
	began := time.Now()
	step := func(what string, args ...any) {
		t.Logf("%5.1f s  %s", time.Since(began).Seconds(), fmt.Sprintf(what, args...))
	}
	c := newCrowd(t, ctx, n, func(int) string { return bin })
	step("%d nodes have joined", n)

	took := c.meet(ctx, c.members, n)
	cpu, _ := c.cpuTime(c.members)
	mean, most := c.links.perNode()
	step("all are in contact after %.1f s and %.2f s of processor each, with %.1f links, at most %d", took.Seconds(), cpu.Seconds(), mean, most)

	// Those who stay write to each other: the first, a few of the middle, the last.
	stay := append(c.members[:2*n/3:2*n/3], c.members[n-1])
	var people []*talker
	last := len(stay) - 1
	for _, i := range slices.Compact([]int{0, last / 5, 2 * last / 5, 3 * last / 5, 4 * last / 5, last}) {
		people = append(people, c.login(ctx, stay[i]))
	}
	c.talk(ctx, step, people, "good morning")
	c.must(people[1].checkDirectDelivery(ctx, people[2]))
	var linked int
	c.must(scenario.Poll(ctx, "the first node to have all others in reach", func() (bool, error) {
		l, near, err := c.members[0].countPeers(ctx)
		linked = l
		return near == n-1, err
	}))
	step("a text went to its reader only; the first node has %d links and all others in reach", linked)

	var policy wire.IssuedConfig
	no := false
	c.must(c.members[0].API.Do(ctx, "POST", "/v1/configs", wire.NewConfig{
		Group: "post", Members: []string{people[1].ID}, Files: &no, Push: true, AdminPassword: adminPassword,
	}, &policy))
	issued := time.Now()
	c.everybody(ctx, c.members, "the policy", func(m *member) (bool, error) {
		var p wire.Policy
		err := m.API.Do(ctx, "GET", "/v1/policy", nil, &p)
		return len(p.Configs) == 1 && p.Configs[0].Sequence == policy.Sequence, err
	})
	step("the policy is everywhere after %.2f s", time.Since(issued).Seconds())

	out := c.members[n-2]
	var revoked wire.Revoked
	c.must(c.members[0].API.Do(ctx, "POST", "/v1/network/revocations", wire.AdminCall{Kind: "node", Who: out.node.String(), AdminPassword: adminPassword}, &revoked))
	issued = time.Now()
	rest := append(c.members[:n-2:n-2], c.members[n-1])
	c.everybody(ctx, rest, "the new secret", func(m *member) (bool, error) {
		var terms wire.CarryTerms
		err := m.API.Do(ctx, "GET", "/v1/carry", nil, &terms)
		return terms.Generation == uint64(revoked.Generation), err
	})
	step("everybody has the new secret after %.2f s", time.Since(issued).Seconds())
	c.must(c.links.await(ctx, "the revoked node to be alone", func() bool { return c.links.alone(out.node.String()) }))
	step("the revoked node is alone after %.2f s", time.Since(issued).Seconds())

	c.kill(c.members[2*n/3 : n-1])
	killed := time.Now()
	step("%d nodes are dead", n-1-2*n/3)
	c.talk(ctx, step, people, "still there?")
	c.must(c.awaitConnected(ctx, len(stay)))
	step("the other %d are in contact %.1f s after it", len(stay), time.Since(killed).Seconds())
}

// everybody waits until ask says yes of every node.
func (c *crowd) everybody(ctx context.Context, members []*member, what string, ask func(*member) (bool, error)) {
	c.Helper()
	for _, m := range members {
		c.must(scenario.Poll(ctx, fmt.Sprintf("%s at %s", what, m.name), func() (bool, error) { return ask(m) }))
	}
}

// talk has each write to the next and get an answer.
func (c *crowd) talk(ctx context.Context, step func(string, ...any), people []*talker, text string) {
	c.Helper()
	var slowest time.Duration
	for i, p := range people {
		next := people[(i+1)%len(people)]
		c.must(p.awaitKeys(ctx, next))
		took, err := p.sendAndTime(ctx, next, fmt.Sprintf("%s (%d)", text, i))
		c.must(err)
		slowest = max(slowest, took)
	}
	step("%d texts (%s) have arrived, the slowest after %d ms", len(people), text, slowest.Milliseconds())
}
