package items

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An account is an author's items, or saved ones: a full drawer keeps nothing off the map.
type account struct {
	by    identity.UserID
	saved bool
}

func (sh *Shelf) account(r *history.Record) account { return account{sh.author(r), r.Saved()} }

// usage is what one author has standing.
type usage struct{ items, bytes int }

func (u usage) plus(r *history.Record, sign int) usage {
	n := len(r.Item.Body)
	return usage{u.items + sign*min(n, 1), u.bytes + sign*n}
}

// maxSaved takes the place of chat.MaxItems for saved items: an entry that was moved is two.
const maxSaved = 2 * chat.MaxInDrawer

func (a account) limit() usage {
	if a.saved {
		return usage{maxSaved, chat.MaxItemBytes}
	}
	return usage{chat.MaxItems, chat.MaxItemBytes}
}

// mayAdd refuses a draft that the user, or one of its readers, has no room for.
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

func (sh *Shelf) use(r *history.Record, sign int) {
	if sh.usage != nil && sh.stands(r) {
		sh.usage[sh.account(r)] = sh.usage[sh.account(r)].plus(r, sign)
	}
}

// fits tells whether an author stays within a limit. Ends are not
// followed, so it counts anew before it says no, unless it has within patience seconds.
func (sh *Shelf) fits(by account, more, limit usage, patience int64) bool {
	within := func() bool {
		u := sh.usage[by]
		return more.bytes <= 0 && more.items <= 0 || u.items+more.items <= limit.items && u.bytes+more.bytes <= limit.bytes
	}
	if sh.usage == nil || !within() && sh.Elapsed()-sh.counted > patience {
		sh.usage, sh.counted = map[account]usage{}, sh.Elapsed()
		for r, err := range sh.hist.Items(nil) {
			if err == nil { // what cannot be read is not listed either
				sh.use(r, 1)
			}
		}
	}
	return within()
}

// Admit tells whether there is room for a version that has arrived; if not, it waits
// unopened. Its author may have twice the limits: not all deletions are here yet. A saved
// one waits too while its author is not known to keep the drawer.
func (sh *Shelf) Admit(r *history.Record) bool {
	limit := sh.account(r).limit()
	if r.Saved() && !sh.admitSaved(r) || !sh.fits(sh.account(r), usage{}.plus(r, 1), usage{2 * limit.items, 2 * limit.bytes}, 60) {
		return false
	}
	sh.use(r, 1)
	return true
}
