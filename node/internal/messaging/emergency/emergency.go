// Package emergency raises an emergency, dates its position, and moves it with its sender.
// Start with [Raise] and [Follow].
//
// The time of the fix travels as the last line of the remarks, so TAK clients and nodes
// of earlier releases show it too.
package emergency

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/node/chat"
	"outrider/node/position"
)

const (
	fixLine     = "Position as of "
	unknownLine = "Position unknown"
)

// Each update goes to everybody at FLASH, so small movements wait.
const (
	stepMetres, stepEvery = 25, 30 * time.Second
	jumpMetres            = 500
	restEvery             = 5 * time.Minute
)

// ID returns the id by which the API names an emergency. Two users can choose the same key.
func ID(i chat.Item) string {
	sum := sha256.Sum256(append(i.Author.ID[:], i.Key...))
	return chat.MessageID(sum[:16]).String()
}

// IsSingleUse reports whether a key has the form that the web app draws at random for each emergency.
func IsSingleUse(key string) bool {
	b, err := hex.DecodeString(key)
	return err == nil && len(b) == 16
}

// unplaced reports whether an emergency is at 0, 0, where CoT puts what has no position.
func unplaced(o object.Object) bool { return len(o.Points) == 1 && o.Points[0] == [2]float64{} }

// Stamp returns the remarks with the time of the fix, which is zero for a place chosen by hand.
func Stamp(o object.Object, fix time.Time) string {
	line := fixLine + fix.UTC().Format(time.RFC3339)
	if unplaced(o) {
		line = unknownLine
	} else if fix.IsZero() {
		return o.Remarks
	}
	if o.Remarks == "" {
		return line
	}
	return o.Remarks + "\n" + line
}

// Unstamp undoes Stamp.
func Unstamp(remarks string) (rest string, fix time.Time) {
	i := strings.LastIndexByte(remarks, '\n')
	fix, err := time.Parse(fixLine+time.RFC3339, remarks[i+1:])
	if err != nil && remarks[i+1:] != unknownLine {
		return remarks, time.Time{}
	}
	return remarks[:max(i, 0)], fix
}

// FixOf is Unstamp for the remarks of a stored emergency. The time is by this node's clock.
func FixOf(item chat.Item, remarks string) (rest string, fix time.Time) {
	rest, fix = Unstamp(remarks)
	if !fix.IsZero() {
		fix = fix.Add(item.Skew)
	}
	return rest, fix
}

// Draft returns a new emergency for everybody.
func Draft(id, name string, at [2]float64, fix, now time.Time) (chat.ItemDraft, error) {
	o := object.Object{Kind: object.Emergency, Label: "SOS " + name, Points: [][2]float64{at}}
	o.Remarks = Stamp(o, fix)
	e, err := o.Event(id, nil, now)
	if err != nil {
		return chat.ItemDraft{}, &chat.Plain{Text: err.Error(), Is: chat.ErrInvalid}
	}
	return withEvent(chat.ItemDraft{Key: id, Precedence: bundle.Flash}, e)
}

// Raise sends a new emergency to everybody. It changes nothing if the id is in use.
func Raise(ctx context.Context, items chat.Items, id, name string, at [2]float64, fix, now time.Time) error {
	d, err := Draft(id, name, at, fix, now)
	if err != nil {
		return err
	}
	list, err := items.List(ctx, object.Space, id)
	if err != nil || slices.ContainsFunc(list, func(i chat.Item) bool { return !i.Deleted }) {
		return err
	}
	_, err = items.Put(ctx, d)
	return err
}

// Follow moves the user's emergency, or with an empty id all of them, to a fix, if an update
// is due. It returns chat.ErrNotFound once the emergency has ended or was placed by hand.
func Follow(ctx context.Context, items chat.Items, id string, to chat.Location, now time.Time) error {
	list, err := items.List(ctx, object.Space, id)
	if err != nil {
		return err
	}
	var results []error
	for _, item := range list {
		if err := move(ctx, items, item, to, now); !errors.Is(err, chat.ErrNotFound) {
			results = append(results, err)
		}
	}
	if len(results) == 0 {
		return chat.ErrNotFound
	}
	return errors.Join(results...)
}

func move(ctx context.Context, items chat.Items, item chat.Item, to chat.Location, now time.Time) error {
	if !item.Personal || !item.Author.Self || item.Space != object.Space {
		return chat.ErrNotFound
	}
	old, err := object.Unpack(item.Key, item.Body)
	if err != nil {
		return chat.ErrNotFound
	}
	o := object.Of(&old)
	var was time.Time
	o.Remarks, was = FixOf(item, o.Remarks)
	if was.IsZero() && !unplaced(o) {
		return chat.ErrNotFound
	}
	if !due(o.Points[0], was, to) {
		return nil
	}
	o.Points = [][2]float64{{to.Lat, to.Lon}}
	o.Remarks = Stamp(o, to.Fix.At)
	e, err := o.Event(item.Key, &old, now)
	if err != nil {
		return err
	}
	d, err := withEvent(chat.ItemDraft{To: item.In, Key: item.Key, Precedence: item.Precedence, IfVersion: item.Version}, e)
	if err == nil {
		_, err = items.Put(ctx, d)
	}
	return err
}

func withEvent(d chat.ItemDraft, e cot.Event) (_ chat.ItemDraft, err error) {
	d.Space = object.Space
	d.Personal = true
	d.TTL = object.Life(&e)
	d.Body, err = object.Pack(e)
	return d, err
}

func due(from [2]float64, was time.Time, to chat.Location) bool {
	metres, _ := position.Between(from[0], from[1], to.Lat, to.Lon)
	metres -= float64(to.AccuracyM)
	newer := to.Fix.At.Sub(was)
	return newer >= restEvery || newer >= stepEvery && metres >= stepMetres || newer > 0 && metres >= jumpMetres
}
