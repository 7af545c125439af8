package mission

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/marti"
)

// eventWait is how long PUT contents waits for the events that it names. iTAK sends an event on
// its stream and adds it over HTTP at the same time.
const eventWait = 5 * time.Second

// An addition is the body of PUT contents, or its part for one layer.
type addition struct {
	Hashes, UIDs []string
	After        string
	Paths        map[string][]addition // by the uid of a layer

	layer string
}

// flatten returns the body's parts, the one without a layer first.
func (a addition) flatten() ([]addition, error) {
	parts := []addition{a}
	for _, layer := range slices.Sorted(maps.Keys(a.Paths)) {
		for _, part := range a.Paths[layer] {
			if len(part.Paths) > 0 {
				return nil, refuse(http.StatusBadRequest, "paths cannot be nested: name each layer by its uid at the top")
			}
			part.layer = layer
			parts = append(parts, part)
		}
	}
	for _, part := range parts {
		for i, hash := range part.Hashes {
			part.Hashes[i] = strings.ToLower(hash)
		}
	}
	return slices.DeleteFunc(parts, func(part addition) bool { return len(part.ids()) == 0 }), nil
}

func (a addition) ids() []string { return slices.Concat(a.Hashes, a.UIDs) }

// attach serves PUT contents. It adds files, by hash, and objects of the user's map, by uid, to
// the mission. It looks up all of them, and their places, before it adds any.
func (c call) attach() error {
	var in addition
	if err := c.body(&in); err != nil {
		return err
	}
	parts, err := in.flatten()
	if err != nil {
		return err
	}
	all, err := c.checkAdditions(parts)
	if err != nil {
		return err
	}
	events, err := c.newEvents(all.UIDs)
	if err != nil {
		return err
	}
	files := make([]File, len(all.Hashes))
	for i, hash := range all.Hashes {
		files[i], err = c.s.Stat(c.ctx, hash)
		if err != nil {
			return err
		}
	}
	err = c.add(events, files)
	for _, part := range parts {
		if err == nil && (part.layer != "" || part.After != "") {
			err = c.place(c.ctx, part.ids(), part.layer, part.After)
		}
	}
	return c.respondAfter(err)
}

// checkAdditions checks the places and the number of additions, and returns their sum.
func (c call) checkAdditions(parts []addition) (all addition, err error) {
	t, err := c.tree(c.ctx)
	if err != nil {
		return all, err
	}
	for _, part := range parts {
		all.Hashes = append(all.Hashes, part.Hashes...)
		all.UIDs = append(all.UIDs, part.UIDs...)
		if len(all.ids()) > MaxContents {
			return all, errMany
		}
		if err := t.checkPlace(part.layer, part.After); err != nil {
			return all, err
		}
		for _, id := range part.ids() { // a later part may follow it
			t = slices.Insert(t, 0, treeNode{placement: placement{Layer: part.layer}, uid: id})
		}
	}
	return all, nil
}

// newEvents returns the events of the uids that the mission lacks, or has in an older version.
func (c call) newEvents(uids []string) (events []cot.Event, err error) {
	has, err := byKey[markMeta](c.ctx, c.mission, marks)
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(c.ctx, eventWait)
	defer cancel()
	for _, uid := range uids {
		if old, ok := markOf(has[uid]); ok && !old.gone() {
			if e, err := c.s.Event(c.ctx, uid); err == nil && e.Time.After(old.event.Time) {
				events = append(events, e)
			}
			continue
		}
		e, err := c.awaitEvent(uid, waiting.Done())
		if err != nil {
			return nil, err
		}
		events = append(events, e)
	}
	return events, nil
}

// awaitEvent finds an event. If there is none yet, it looks again after each change, until timeout.
func (c call) awaitEvent(uid string, timeout <-chan struct{}) (cot.Event, error) {
	dir := marti.DirectoryOf(c.s.Host)
	if dir == nil {
		return c.s.Event(c.ctx, uid)
	}
	for {
		changed := dir.NextChange()
		e, err := c.s.Event(c.ctx, uid)
		if no, ok := errors.AsType[*Refusal](err); !ok || no.Status != http.StatusNotFound {
			return e, err
		}
		select {
		case <-changed:
		case <-timeout:
			return e, err
		}
	}
}
