package broadcast

import (
	"maps"
	"slices"
	"time"
)

// custody follows our own items until enough neighbours have stated that they hold them.
// Silence is no such statement.
type custody struct{ holders [setCount]map[Key][]Name }

func (c *custody) follow(it Item) {
	if c.holders[it.Class] == nil {
		c.holders[it.Class] = map[Key][]Name{}
	}
	c.holders[it.Class][it.Key] = nil
}

func (c *custody) forget(it Item) { delete(c.holders[it.Class], it.Key) }

// open lists the items of a class that a neighbour has not confirmed.
func (c *custody) open(class Class, n Name) (keys []Key) {
	for key, holders := range c.holders[class] {
		if !slices.Contains(holders, n) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// unconfirmed reports whether there is a message that no neighbour is known to hold.
func (c *custody) unconfirmed() bool {
	for _, class := range c.holders[:Live] {
		for _, holders := range class {
			if len(holders) == 0 {
				return true
			}
		}
	}
	return false
}

// confirm reports whether a neighbour's statement is news.
func (c *custody) confirm(class Class, key Key, n Name) bool {
	holders, ok := c.holders[class][key]
	if !ok || slices.Contains(holders, n) {
		return false
	}
	c.holders[class][key] = append(holders, n)
	if len(holders) == 2 || class > Mail {
		delete(c.holders[class], key)
	}
	return true
}

// An archiveFeed offers purged bundles to the neighbours that serve a compliance archive,
// until each has said that it knows them.
type archiveFeed struct {
	known  map[Key][]Name
	due    Time
	cursor Key
	tries  int
}

func (a *archiveFeed) wake(now Time) { a.due, a.tries = min(a.due, now+Kept.patience()), 0 }

func (a *archiveFeed) confirm(key Key, n Name) {
	if by, ok := a.known[key]; ok && !slices.Contains(by, n) {
		a.known[key] = append(by[max(0, len(by)-7):], n)
		a.tries = 0
	}
}

// next returns the keys to offer now.
func (a *archiveFeed) next(now Time, archives []Name, t timing) (keys []Key) {
	a.due = never
	if len(archives) == 0 {
		return nil
	}
	all := slices.Sorted(maps.Keys(a.known))
	i, _ := slices.BinarySearch(all, a.cursor+1)
	for _, key := range slices.Concat(all[i:], all[:i]) {
		if len(keys) < 32 && slices.ContainsFunc(archives, func(n Name) bool { return !slices.Contains(a.known[key], n) }) {
			keys = append(keys, key)
			a.cursor = key
		}
	}
	if len(keys) > 0 {
		a.due, a.tries = now+min((t.hold+Kept.patience())<<a.tries, 10*time.Minute), min(a.tries+1, 8)
	}
	return keys
}
