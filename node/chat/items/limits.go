package items

import (
	"fmt"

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

var errFull = &chat.Plain{
	Text: fmt.Sprintf("one person shares at most %d items of %d MiB together: delete some; nothing was sent", chat.MaxItems, chat.MaxItemBytes>>20),
	Is:   chat.ErrState,
}

func (sh *Shelf) use(r *history.Record, sign int) {
	if sh.usage != nil && sh.stands(r) {
		sh.usage[sh.account(r)] = sh.usage[sh.account(r)].plus(r, sign)
	}
}

// fits tells whether an author stays within so many times the limits. Ends are not
// followed, so it counts anew before it says no, unless it has within patience seconds.
func (sh *Shelf) fits(by account, more usage, times int, patience int64) bool {
	within := func() bool {
		u := sh.usage[by]
		return more.bytes <= 0 && more.items <= 0 || u.items+more.items <= times*chat.MaxItems && u.bytes+more.bytes <= times*chat.MaxItemBytes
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
	if r.Saved() && !sh.admitSaved(r) || !sh.fits(sh.account(r), usage{}.plus(r, 1), 2, 60) {
		return false
	}
	sh.use(r, 1)
	return true
}
