package users

import (
	"cmp"
	"context"
	"slices"

	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// Arrivals returns up to limit received messages with arrival numbers above after, in order
// of arrival, and the number to continue from. That is below after only if this history
// has never reached it.
func (tl *timeline) Arrivals(ctx context.Context, after uint64, limit int) (out []chat.Message, next uint64, err error) {
	if err := checkLimit(limit); err != nil {
		return nil, 0, err
	}
	if err := tl.finder.indexer.needArrivals(ctx, after); err != nil {
		return nil, 0, err
	}
	err = tl.finder.step(ctx, func() error {
		next = tl.recs.LastArrival()
		if next <= after {
			return nil
		}
		for _, e := range tl.finder.arrivedAfter(after) {
			r, err := tl.finder.shown(e.ID)
			if err != nil {
				return err
			} else if r == nil {
				continue
			}
			out = append(out, tl.views.view(r))
			if len(out) == limit {
				next = e.Arrival
				break
			}
		}
		return nil
	})
	return out, next, err
}

func (f *finder) arrivedAfter(after uint64) (entries []*search.Entry) {
	for conv := range f.hist.Convs {
		for _, e := range f.index.Of(conv) {
			if e.Arrival > after {
				entries = append(entries, e)
			}
		}
	}
	slices.SortFunc(entries, func(a, b *search.Entry) int { return cmp.Compare(a.Arrival, b.Arrival) })
	return entries
}
