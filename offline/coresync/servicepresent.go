package coresync

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// present answers which items need no upload. Nodes use it to verify earlier acknowledgements,
// so the index alone does not count: each item is read from the stream.
func (d *MailboxService) present(ctx context.Context, q question) (a answer, err error) {
	names, err := readShortNames(q.Data)
	if err != nil {
		return answer{Verdict: verdictBad}, nil
	}
	stored := make([]bool, len(names))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(loadWork)
	for i, n := range names {
		if e := d.index.covering(n); e != nil {
			g.Go(func() (err error) {
				_, stored[i], err = d.load(ctx, e)
				return err
			})
		}
	}
	if err := g.Wait(); err != nil {
		return a, err
	}
	for i := range names {
		if stored[i] {
			a.Data = setChunk(a.Data, i)
		}
	}
	return a, nil
}
