package mission

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/geo"
	pack "outrider/atak/object"
)

// A markMeta is the first line, in JSON, of the item (replicated key-value entry) that stores a
// mark. The packed CoT event follows that line. The item's key is the mark's uid.
type markMeta struct {
	Creator string `json:"c,omitempty"` // uid of the device that added the mark
	Layer   string `json:"l,omitempty"` // uid of the mark's layer, if any
}

// A mark is a map object that belongs to a mission.
type mark struct {
	record[markMeta]
	event cot.Event // zero if the mark was removed
}

// markOf unpacks the event in a record. It returns false if the event is malformed.
func markOf(r record[markMeta]) (m mark, ok bool) {
	m.record = r
	if r.gone() {
		return m, true
	}
	e, err := pack.Unpack(r.Key, r.rest)
	m.event = e
	return m, err == nil
}

// marks returns the mission's marks. It includes removed marks only if withRemoved is true.
func (m mission) marks(ctx context.Context, withRemoved bool) (out []mark, err error) {
	list, err := history[markMeta](ctx, m.s, m.roomID(), m.space(marks))
	for _, r := range list {
		if k, ok := markOf(r); ok && (withRemoved || !r.gone()) {
			out = append(out, k)
		}
	}
	return out, err
}

// putMark adds an event to the mission, or replaces the mark with the same uid.
func (m mission) putMark(ctx context.Context, e cot.Event, note markMeta) error {
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(el cot.Element) bool { return el.Name == "_flow-tags_" })
	body, err := pack.Pack(e)
	if err != nil {
		return refuse(http.StatusBadRequest, "a mission does not take it: %v", err)
	}
	return m.put(ctx, marks, e.UID, note, body...)
}

func (k mark) creator() string { return cmp.Or(k.decoded.Creator, k.Author.UID) }

func (k mark) details() object {
	e := k.event
	v := object{"type": e.Type, "callsign": e.Callsign(), "location": object{"lat": e.Point.Lat, "lon": e.Point.Lon}}
	for name, value := range map[string]string{"color": e.Find("color").Attr("argb"), "iconsetPath": e.Find("usericon").Attr("iconsetpath")} {
		if value != "" {
			v[name] = value
		}
	}
	return v
}

// view returns the mark in the JSON form that clients expect.
func (k mark) view() object {
	return object{"data": k.Key, "timestamp": stamp(k.Changed), "creatorUid": k.creator(), "keywords": []string{}, "details": k.details()}
}

func (e Entry) creator() string { return cmp.Or(e.Creator, e.Author.UID) }

// resource returns the file's description in the JSON form that clients expect.
func (e Entry) resource() object {
	name := cmp.Or(e.Name, e.Hash) // a removed entry has no name
	return object{
		"filename": name, "name": name, "keywords": []string{}, "mimeType": e.Type, "submissionTime": stamp(e.Added), "submitter": e.Author.Name,
		"uid": e.Hash, "hash": e.Hash, "size": e.Size, "creatorUid": e.creator(), "expiration": -1,
	}
}

// addContents adds the marks, files and keywords to a mission's JSON view.
func (c call) addContents(v object) error {
	list, err := c.marks(c.ctx, false)
	if err != nil {
		return err
	}
	files, err := c.drawer().List(c.ctx)
	if err != nil {
		return err
	}
	uids, contents := []object{}, []object{}
	for _, k := range list {
		uids = append(uids, k.view())
	}
	for _, f := range files {
		contents = append(contents, object{"data": f.resource(), "timestamp": stamp(f.Added), "creatorUid": f.creator()})
	}
	v["uids"], v["contents"] = uids, contents
	v["keywords"], err = c.keywords()
	return err
}

// attach serves PUT contents. It adds files, by hash, and objects of the user's map, by uid, to
// the mission. It looks up all of them before it adds any.
func (c call) attach() error {
	var in struct{ Hashes, UIDs []string }
	if err := c.body(&in); err != nil {
		return err
	}
	if len(in.Hashes)+len(in.UIDs) > MaxContents {
		return errMany
	}
	has, err := c.marks(c.ctx, false)
	if err != nil {
		return err
	}
	var events []cot.Event
	for _, uid := range in.UIDs {
		if slices.ContainsFunc(has, func(k mark) bool { return k.Key == uid }) {
			continue
		}
		e, err := c.s.Event(c.ctx, uid)
		if err != nil {
			return err
		}
		events = append(events, e)
	}
	files := make([]File, len(in.Hashes))
	for i, hash := range in.Hashes {
		if files[i], err = c.s.Stat(c.ctx, strings.ToLower(hash)); err != nil {
			return err
		}
	}
	return c.respondAfter(c.add(events, files))
}

var errMany = refuse(http.StatusBadRequest, "one request adds or removes %d things at most", MaxContents)

// add stores events as marks, and adds files to the mission's drawer (its shared list of files).
func (c call) add(events []cot.Event, files []File) error {
	for _, e := range events {
		if err := c.putMark(c.ctx, e, markMeta{Creator: c.creator()}); err != nil {
			return err
		}
	}
	for _, f := range files {
		f.Creator = c.creator()
		if err := c.drawer().Add(c.ctx, c.s, f); err != nil {
			return err
		}
	}
	return nil
}

// attachPackage adds a data package's contents to the mission. The response is a list of
// conflicts. That list is always empty, because the later version of an item wins.
func (c call) attachPackage() error {
	events, files, err := c.s.Unpack(c.w, c.r)
	if err == nil {
		err = c.add(events, files)
	}
	if err != nil {
		return err
	}
	return c.ok("MissionChange", []object{})
}

// detach serves DELETE contents. It removes a file, by hash, or a mark, by uid.
func (c call) detach() error {
	hash, uid := strings.ToLower(c.param("hash")), c.param("uid")
	if hash == "" && uid == "" {
		return refuse(http.StatusBadRequest, "say what is to be removed, by hash or uid")
	}
	return c.respondAfter(cmp.Or(c.drawer().Remove(c.ctx, hash), c.erase(c.ctx, marks, uid)))
}

// change returns the JSON fields that all entries of a mission's list of changes have.
func (m mission) change(kind string, it Item, creator string) object {
	came := it.Came
	if came.IsZero() {
		came = it.Changed
	}
	return object{
		"type": kind, "missionName": m.Name, "missionGuid": m.guid(), "timestamp": stamp(it.Changed), "serverTime": stamp(came),
		"creatorUid": creator, "isFederatedChange": false,
	}
}

func kindOf(it Item) string {
	if it.gone() {
		return "REMOVE_CONTENT"
	}
	return "ADD_CONTENT"
}

// changes returns the last change of each mark and file, newest first.
func (c call) changes() ([]object, error) {
	span, err := c.span()
	if err != nil {
		return nil, err
	}
	list, err := c.marks(c.ctx, true)
	if err != nil {
		return nil, err
	}
	files, err := history[File](c.ctx, c.s, c.roomID(), c.drawer().space)
	out := []object{}
	if span.Has(c.Created) {
		out = append(out, c.change("CREATE_MISSION", Item{Changed: c.Created}, c.Creator))
	}
	for _, k := range list {
		if v := c.change(kindOf(k.Item), k.Item, k.creator()); span.sees(k.Item) {
			v["contentUid"] = k.Key
			if !k.gone() {
				v["details"] = k.details()
			}
			out = append(out, v)
		}
	}
	for _, r := range files {
		if e := entryOf(r); span.sees(r.Item) {
			v := c.change(kindOf(r.Item), r.Item, e.creator())
			v["contentResource"] = e.resource()
			out = append(out, v)
		}
	}
	slices.SortStableFunc(out, func(a, b object) int { return cmp.Compare(a["timestamp"].(string), b["timestamp"].(string)) })
	slices.Reverse(out)
	return out, err
}

func (c call) listChanges() error {
	list, err := c.changes()
	if err != nil {
		return err
	}
	return c.ok("MissionChange", list)
}

// EventsXML returns an XML document that holds several events.
func EventsXML(events []cot.Event) []byte {
	b := []byte(`<?xml version="1.0" encoding="UTF-8"?>` + "\n<events>")
	for _, e := range events {
		b = append(b, e.XML()...)
	}
	return append(b, "</events>"...)
}

func (m mission) events(ctx context.Context) (out []cot.Event, err error) {
	list, err := m.marks(ctx, false)
	for _, k := range list {
		out = append(out, k.event)
	}
	return out, err
}

// Events returns the marks of all missions to which the user has access.
func (s Service) Events(ctx context.Context) (out []cot.Event, err error) {
	all, err := s.missions(ctx)
	for _, m := range all {
		as, err := m.role(ctx, "")
		var more []cot.Event
		if err == nil && as != outsider {
			more, err = m.events(ctx)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	return out, err
}

// cot responds with the mission's marks as CoT events in XML.
func (c call) cot() error {
	events, err := c.events(c.ctx)
	if err != nil {
		return err
	}
	return c.send(http.StatusOK, "application/xml", EventsXML(events))
}

func (c call) kml() error {
	events, err := c.events(c.ctx)
	if err != nil {
		return err
	}
	features := make([]geo.Feature, len(events))
	for i, e := range events {
		features[i] = geo.Of(e)
	}
	return c.send(http.StatusOK, geo.KMLType, geo.KML(c.Name, features))
}

// archive responds with a data package of all marks and files.
func (c call) archive() error {
	events, err := c.events(c.ctx)
	if err != nil {
		return err
	}
	files, err := c.drawer().List(c.ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(files, func(f Entry) bool { return !c.s.Here(c.ctx, c.roomID(), f.File) }) {
		return ErrOnItsWay
	}
	c.w.Header().Set("Content-Type", "application/zip")
	p := datapkg.NewWriter(c.w)
	for _, e := range events {
		err = cmp.Or(err, p.Add(e.UID+".cot", e.UID, bytes.NewReader(e.XML())))
	}
	for _, f := range files {
		var r io.ReadCloser
		if err == nil {
			r, err = c.s.Open(c.ctx, c.roomID(), f.File)
		}
		if err == nil {
			err = cmp.Or(p.Add(f.Name, "", r), r.Close())
		}
	}
	if err != nil || p.Close(datapkg.Manifest{UID: c.guid(), Name: c.Name}) != nil {
		panic(http.ErrAbortHandler) // the header has been sent, and a truncated package must not look complete
	}
	return nil
}

// ErrOnItsWay is returned for a file that is listed but has not arrived completely.
var ErrOnItsWay = refuse(http.StatusServiceUnavailable, "a file has not reached this node yet, or has expired; try again later")
