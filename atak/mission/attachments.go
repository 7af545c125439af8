package mission

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/atak/internal/marti"
	pack "outrider/atak/object"
)

// A marker names its attachments by hash, and its readers download them from the server. So the
// author's node shares these files with exactly those readers: as files of the marker's mission, or
// in the space marti.AttachmentSpace of its conversation.

// orphanTime is how long an attachment is kept while its marker may be on its way from another
// node of the same user.
const orphanTime = 24 * time.Hour

// Attachments returns the hashes that a map object or a mission's mark names. Other items have none.
func (it Item) Attachments() []string {
	packed := it.Body
	if strings.HasSuffix(it.Space, "/"+marks) {
		_, packed, _ = bytes.Cut(it.Body, []byte("\n"))
	} else if it.Space != pack.Space {
		return nil
	}
	e, err := pack.Unpack(it.Key, packed)
	if err != nil {
		return nil
	}
	return marti.Attachments(&e)
}

// ShareAttachments shares the files that the user's markers name, if mayShare accepts their
// hashes. It works from the stored items, so the next call completes one that was interrupted.
func (s Service) ShareAttachments(ctx context.Context, mayShare func(hash string) bool) error {
	var failed error
	share := func(markers []Item, space string) {
		for _, it := range markers {
			if it.Author.UID != s.Self().UID {
				continue
			}
			for _, hash := range it.Attachments() {
				if mayShare(hash) {
					failed = cmp.Or(failed, s.shareAttachment(ctx, Drawer{s, it.In, space}, it, hash))
				}
			}
		}
	}
	objects, err := s.Items(ctx, pack.Space)
	if err != nil {
		return err
	}
	share(objects, marti.AttachmentSpace)
	err = s.eachAccessible(ctx, func(m mission, as role) error {
		if as == reader {
			return nil
		}
		markers, err := s.Items(ctx, m.space(marks))
		share(slices.DeleteFunc(markers, func(it Item) bool { return it.In != m.roomID() }), m.drawer().space)
		return err
	})
	if failed != nil {
		return fmt.Errorf("%w: %w", marti.ErrAttachment, failed)
	}
	return err
}

// removeFile removes a file from the mission. If a mark names it, the removal is recorded in the space
// "detached", so that the mark's author does not share it again.
func (m mission) removeFile(ctx context.Context, hash string) error {
	if hash == "" {
		return nil
	}
	list, err := m.marks(ctx, false)
	if slices.ContainsFunc(list, func(k mark) bool { return slices.Contains(marti.Attachments(&k.event), hash) }) {
		err = m.put(ctx, detached, hash, struct{}{})
	}
	if err != nil {
		return err
	}
	return cmp.Or(m.drawer().Remove(ctx, hash), m.erase(ctx, placements, hash))
}

// shareAttachment adds a file to a drawer, unless it is there and will last about as long as its
// marker. A file that somebody removed from a mission stays removed.
func (s Service) shareAttachment(ctx context.Context, d Drawer, marker Item, hash string) error {
	entries, err := history[File](ctx, s, d.in, d.space)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(entries, func(r record[File]) bool { return r.Key == hash }); i >= 0 {
		r := entries[i]
		if r.gone() && d.space != marti.AttachmentSpace && r.Author.UID != s.Self().UID || !r.gone() && !r.isHalfOver(marker.Changed) && s.Here(ctx, d.in, entryOf(r).File) {
			return nil
		}
	}
	m := mission{s: s, item: Item{In: d.in, Key: strings.TrimPrefix(d.space, drawers)}}
	if removal, err := lookup[struct{}](ctx, m, detached, hash); err != nil || !removal.gone() { // after the entries, because removeFile writes it first
		return err
	}
	f, err := s.Stat(ctx, hash)
	if err != nil {
		return err
	}
	f.Meta.Marker = marker.Key
	return d.Add(ctx, s, f)
}

// WithdrawAttachments withdraws the user's attachments that no marker of their conversation names
// any more. It returns the uids of the markers that name the others.
func (s Service) WithdrawAttachments(ctx context.Context, listings []Listing) (markers []string, err error) {
	own := slices.DeleteFunc(slices.Clone(listings), func(l Listing) bool { return !l.Attached || !l.Mine })
	if len(own) == 0 {
		return nil, nil
	}
	objects, err := s.Items(ctx, pack.Space)
	if err != nil {
		return nil, err
	}
	type key struct{ in, id string }
	namedBy, byUID := map[key][]string{}, map[key]Item{}
	for _, it := range objects {
		byUID[key{it.In, it.Key}] = it
		for _, hash := range it.Attachments() {
			namedBy[key{it.In, hash}] = append(namedBy[key{it.In, hash}], it.Key)
		}
	}
	for _, l := range own {
		marker, known := byUID[key{l.In, l.Meta.Marker}]
		if uids := namedBy[key{l.In, l.Hash}]; uids != nil {
			markers = append(markers, uids...)
		} else if known && (marker.gone() || !marker.Changed.Before(l.Added)) || s.Now().Sub(l.Added) > orphanTime {
			err = cmp.Or(err, l.Withdraw(ctx))
		}
	}
	return markers, err
}
