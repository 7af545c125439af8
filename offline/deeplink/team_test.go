package deeplink

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
)

const teamPassword = "abbey-acorn-badge-candy-dance-eagle"

// newTeam returns the join objects of n people with the longest names, and their link.
func newTeam(t testing.TB, n int) (joins []Join, frame []byte) {
	is, j := newJoin(t, identity.RoleUser|identity.RoleNode, "192.0.2.1:7410")
	for i := range n {
		key, c := seeded(fmt.Sprint("seat ", i)), j.Delegate
		c.Key, c.Subject = key.Public(), fmt.Appendf(nil, "%016d", i)
		var err error
		if j.Delegate, err = identity.Issue(j.Network, is.key, c); err != nil {
			t.Fatal(err)
		}
		j.User, j.DelegateSeed = fmt.Sprintf("%024d", i), key.Seed()
		joins = append(joins, j)
	}
	frame, err := SealTeam(t.Context(), joins, is.key, []byte(teamPassword), kdf.Floor())
	if err != nil {
		t.Fatal(err)
	}
	return joins, frame
}

func TestEachOfATeamHasATicket(t *testing.T) {
	joins, frame := newTeam(t, MaxTeam)
	if n := len(Link(frame)) + MaxTeam*(MaxUser+2); n > MaxFrame*3/4 {
		t.Errorf("link and names have %d characters: a mail with them is no file that is read", n)
	}
	f, err := Open(t.Context(), frame, []byte(teamPassword))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseJoin(f); !errors.Is(err, ErrIsTeam) {
		t.Errorf("as one person's link: %v", err)
	}
	seats, err := f.Seats()
	if err != nil || len(seats) != MaxTeam {
		t.Fatalf("%d seats, %v", len(seats), err)
	}
	for _, i := range []int{0, MaxTeam - 1} {
		j, _, err := OpenJoin(t.Context(), Link(seats[i].Frame), []byte(teamPassword), fixedClock{})
		if err != nil || seats[i].Name != joins[i].User {
			t.Fatalf("seat %d is for %q: %v", i, seats[i].Name, err)
		}
		same(t, j, joins[i])
	}
}

// Whatever a holder of the password makes of a team's link, no seat opens that the admin
// has not signed.
func FuzzSeats(f *testing.F) {
	joins, frame := newTeam(f, 1)
	team, err := Open(f.Context(), frame, []byte(teamPassword))
	if err != nil {
		f.Fatal(err)
	}
	// The input is an edit: each process of the fuzzer has a network of its own.
	f.Add(uint16(0), uint16(0), []byte{})
	f.Add(uint16(40), uint16(1), []byte{0xff})
	f.Fuzz(func(t *testing.T, at, cut uint16, put []byte) {
		altered, from := team, int(at)%len(team.content)
		altered.content = slices.Concat(team.content[:from], put, team.content[min(from+int(cut), len(team.content)):])
		seats, _ := altered.Seats()
		for _, s := range seats {
			own, err := openWith(team.key, s.Frame, ErrPassword)
			if j, bad := ParseJoin(own); err == nil && bad == nil {
				same(t, j, joins[0])
			}
		}
	})
}
