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
	stored, err := d.readable(ctx, names)
	for i := range stored {
		if stored[i] {
			a.Data = setChunk(a.Data, i)
		}
	}
	return a, err
}

// readable reports for each item whether it, or a purge record that deletes it, can be read from the stream.
func (d *MailboxService) readable(ctx context.Context, names []Name) ([]bool, error) {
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
		return nil, err
	}
	return stored, nil
}
