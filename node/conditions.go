package node

import "context"

// followConditions wakes the components that wait for a user's access to change, or for a deadline by the node's clock.
func (n *member) followConditions(ctx context.Context) error {
	for {
		roster, policies, clock, login := n.roster.Changed(), n.rules.Changed(), n.clock.Changed(), n.unlocks.LoggedIn()
		n.conditions.Notify()
		n.pocket.ConditionsChanged()
		select {
		case <-roster:
		case <-policies:
		case <-clock:
		case <-login:
		case <-ctx.Done():
			return nil
		}
	}
}
