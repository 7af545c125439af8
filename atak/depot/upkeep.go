package depot

import (
	"cmp"
	"context"
	"slices"
	"time"

	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

// Directory returns the host's directory for package mission, or nil if it has none.
func (h Depot) Directory() marti.Directory { return marti.DirectoryOf(h.Host) }

// ExpireFiles deletes the user's uploads and entries whose expiration has passed. It returns the
// next expiration, or the zero time.
func (h Depot) ExpireFiles(ctx context.Context) (next time.Time, err error) {
	return h.ExpireFilesAt(ctx, h.Now())
}

// ExpireFilesAt is ExpireFiles by another clock than the host's.
func (h Depot) ExpireFilesAt(ctx context.Context, now time.Time) (next time.Time, err error) {
	expire := func(m marti.Meta, remove func() error) {
		if m.Expired(now) {
			err = cmp.Or(err, remove())
		} else if m.Expires > 0 && (next.IsZero() || m.Expires < next.Unix()) {
			next = time.Unix(m.Expires, 0)
		}
	}
	listings, err := h.Missions().Listings(ctx)
	for _, l := range listings {
		if l.Mine {
			expire(l.Meta, func() error { return l.Withdraw(ctx) })
		}
	}
	own, listErr := h.Spool.list()
	for _, f := range own {
		expire(f.Meta, func() error { return h.Spool.remove(f.Hash) })
	}
	return next, cmp.Or(err, listErr)
}

// SyncAttachments makes the shared attachments follow the user's markers. It shares only the user's own
// files and the attachments of other markers, so a hash in a marker never forwards a file that was
// received in confidence. It returns the uids of the markers that hold the user's attachments.
func (h Depot) SyncAttachments(ctx context.Context) (markers []string, err error) {
	listings, err := h.Missions().Listings(ctx)
	if err != nil {
		return nil, err
	}
	shareErr := h.Missions().ShareAttachments(ctx, func(hash string) bool {
		return h.isOwnUpload(hash) || slices.ContainsFunc(listings, func(l mission.Listing) bool {
			return l.Hash == hash && (l.Mine || l.Attached) && !l.Meta.Expired(h.Now()) && h.Here(ctx, l.In, l.File)
		})
	})
	markers, err = h.Missions().WithdrawAttachments(ctx, listings)
	return markers, cmp.Or(shareErr, err)
}
