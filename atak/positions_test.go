package atak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// A sharingUser reaches a fixed set of people with one message.
type sharingUser struct {
	User
	reaches []PersonID
	err     error
	offered []PersonID
}

func (u *sharingUser) SharePosition(_ context.Context, people []PersonID, _ Position) ([]PersonID, error) {
	u.offered = people
	return u.reaches, u.err
}

func TestOnlyThoseWhomOneMessageMissesGetACopyOfAPosition(t *testing.T) {
	refused := &Forbidden{Rule: "no positions"}
	for name, c := range map[string]struct {
		people, reached, copies int
		refusal, err            error
	}{
		"all reached":     {people: 5, reached: 5},
		"some reached":    {people: 5, reached: 3, copies: 2},
		"none reached":    {people: 5, copies: 5},
		"large network":   {people: 300, reached: 300 - MaxRecipients, copies: MaxRecipients},
		"too many copies": {people: 300, reached: 299 - MaxRecipients, err: errTooManyCopies},
		"refused":         {people: 5, refusal: refused, err: refused},
	} {
		t.Run(name, func(t *testing.T) {
			var people []Person
			var ids []PersonID
			for i := range c.people + 1 { // the last has no keys yet
				ids = append(ids, PersonID(fmt.Sprint(i)))
				people = append(people, Person{ID: ids[i], Keys: i < c.people})
			}
			user := &sharingUser{reaches: ids[:c.reached], err: c.refusal}
			ps := &positionSender{cfg: &Config{ShareWith: []string{"*"}}, user: user}
			got, err := ps.sendOnce(t.Context(), Position{}, slices.Clone(people))
			if want := people[c.reached:][:c.copies]; !errors.Is(err, c.err) || !slices.Equal(got, want) {
				t.Errorf("copies for %v, %v; want %v, %v", got, err, want, c.err)
			}
			if !slices.Equal(user.offered, ids) {
				t.Errorf("offered to %v, want %v", user.offered, ids)
			}
		})
	}
}
