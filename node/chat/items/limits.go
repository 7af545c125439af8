package items

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An account identifies a quota. Each author has one for items and one for saved items, so that
// many saved files do not block map objects.
type account struct {
	by    identity.UserID
	saved bool
}

func (sh *Shelf) account(r *history.Record) account { return account{sh.author(r), r.Saved()} }

// usage is the number and total size of an account's live items.
type usage struct{ items, bytes int }

func (u usage) plus(r *history.Record, sign int) usage {
	n := len(r.Item.Body)
	return usage{u.items + sign*min(n, 1), u.bytes + sign*n}
}

// maxSaved replaces chat.MaxItems for saved items. An entry that was moved takes two items.
const maxSaved = 2 * chat.MaxInDrawer

func (a account) limit() usage {
	if a.saved {
		return usage{maxSaved, chat.MaxItemBytes}
	}
	return usage{chat.MaxItems, chat.MaxItemBytes}
}

// mayAdd returns an error if a draft exceeds the user's quota, or the lower quota of a
// recipient on release 2.
func (sh *Shelf) mayAdd(d chat.ItemDraft, more usage) error {
	by := account{sh.User, content.IsSavedSpace(d.Space)}
	limit, advice := by.limit(), "delete some"
	release2 := func(u identity.UserID) bool {
		return !sh.Cfg.Roster.Understands(u, uint64(content.KindManySaved)) && sh.Cfg.Roster.Understands(u, uint64(content.TypeSaved))
	}
	if by.saved && (release2(sh.User) || slices.ContainsFunc(sh.people.Others(d.To), release2)) {
		limit.items, advice = chat.MaxItems, "delete some, or update the nodes of all members"
	}
	if sh.fits(by, more, limit, 0) {
		return nil
	}
	return &chat.Plain{
		Text: fmt.Sprintf("one person shares at most %d items of %d MiB together: %s; nothing was sent", limit.items, limit.bytes>>20, advice),
		Is:   chat.ErrState,
	}
}

// addUsage adds r to its account's usage, or subtracts it if sign is -1.
func (sh *Shelf) addUsage(r *history.Record, sign int) {
	if sh.usage != nil && sh.live(r) {
		sh.usage[sh.account(r)] = sh.usage[sh.account(r)].plus(r, sign)
	}
}

// fits reports whether an account stays within the limit after the given increase. Expired
// items are not subtracted from the cached usage. So fits counts the items again before it
// refuses, unless the last count is at most maxCacheAge seconds old.
func (sh *Shelf) fits(by account, more, limit usage, maxCacheAge int64) bool {
	within := func() bool {
		u := sh.usage[by]
		return more.bytes <= 0 && more.items <= 0 || u.items+more.items <= limit.items && u.bytes+more.bytes <= limit.bytes
	}
	if sh.usage == nil || !within() && sh.Elapsed()-sh.counted > maxCacheAge {
		sh.usage, sh.counted = map[account]usage{}, sh.Elapsed()
		for r, err := range sh.hist.Items(nil) {
			if err == nil { // unreadable items are not listed either
				sh.addUsage(r, 1)
			}
		}
	}
	return within()
}

// Admit reports whether a received version fits its author's quota, and counts it if so.
// Otherwise its bundle waits. The limits are doubled here, because deletions may still be in
// transit. A saved item also waits until its author is known to have the right to change saved
// files.
func (sh *Shelf) Admit(r *history.Record) bool {
	limit := sh.account(r).limit()
	if r.Saved() && !sh.admitSaved(r) || !sh.fits(sh.account(r), usage{}.plus(r, 1), usage{2 * limit.items, 2 * limit.bytes}, 60) {
		return false
	}
	sh.addUsage(r, 1)
	return true
}
