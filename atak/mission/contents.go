package mission

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/geo"
	"outrider/atak/internal/marti"
	pack "outrider/atak/object"
)

// A markMeta is the first line, in JSON, of the item (replicated key-value entry) that stores a
// mark. The packed CoT event follows that line. The item's key is the mark's uid.
type markMeta struct {
	Creator string `json:"c,omitempty"` // uid of the device that added the mark
	placement
}

// keptPlacement returns the placement for the next version of a mark. old is zero for a new mark.
func keptPlacement(old record[markMeta]) placement {
	at := old.decoded.placement
	if at.Layer != "" {
		at.Order = orderOf(at.Order, old.Changed)
	}
	return at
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
	if hashes := marti.Attachments(&e); hashes != nil {
		v["attachments"] = hashes
	}
	return v
}

// view returns the mark in the JSON form that clients expect.
func (k mark) view() object {
	return object{"data": k.Key, "timestamp": marti.Time(k.Changed), "creatorUid": k.creator(), "keywords": orEmpty(k.decoded.Keywords), "details": k.details()}
}

func (e Entry) creator() string { return cmp.Or(e.Creator, e.Author.UID) }

// resource returns the file's description in the JSON form that clients expect.
func (e Entry) resource() object {
	return marti.File{Meta: e.Meta, Hash: e.Hash, Name: e.Name, Type: e.Type, Size: e.Size, Creator: e.creator(), Submitter: e.Author.Name, Added: e.Added}.Resource()
}

// files returns the mission's files that have not expired.
func (m mission) files(ctx context.Context) ([]Entry, error) {
	list, err := m.drawer().List(ctx)
	return slices.DeleteFunc(list, func(e Entry) bool { return e.Meta.Expired(m.s.Now()) }), err
}

// addContents adds the marks, files and keywords to a mission's JSON view.
func (c call) addContents(v object) error {
	t, err := c.tree(c.ctx)
	if err != nil {
		return err
	}
	v[markNode], v[fileNode] = t.views(markNode), t.views(fileNode)
	v["keywords"], err = c.keywords()
	return err
}

var errMany = refuse(http.StatusBadRequest, "one request adds or removes %d things at most", MaxContents)

// add stores events as marks, and adds files to the mission's drawer (its shared list of files).
func (c call) add(events []cot.Event, files []File) error {
	old, err := byKey[markMeta](c.ctx, c.mission, marks)
	if err != nil {
		return err
	}
	for _, e := range events {
		if err := c.putMark(c.ctx, e, markMeta{c.creator(), keptPlacement(old[e.UID])}); err != nil {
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
	return c.respondAfter(cmp.Or(c.removeFile(c.ctx, hash), c.erase(c.ctx, marks, uid)))
}

// change returns the JSON fields that all entries of a mission's list of changes have.
func (m mission) change(kind string, it Item, creator string) object {
	came := it.Came
	if came.IsZero() {
		came = it.Changed
	}
	return object{
		"type": kind, "missionName": m.Name, "missionGuid": m.guid(), "timestamp": marti.Time(it.Changed), "serverTime": marti.Time(came),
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
	err = s.eachAccessible(ctx, func(m mission, _ role) error {
		more, err := m.events(ctx)
		out = append(out, more...)
		return err
	})
	return out, err
}

// cot responds with the marks of the mission, or of the layer "path", as CoT events in XML.
func (c call) cot() error {
	list, err := c.marks(c.ctx, false)
	if err != nil {
		return err
	}
	var events []cot.Event
	for _, k := range list {
		if layer := c.param("path"); layer == "" || layer == k.decoded.Layer {
			events = append(events, k.event)
		}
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
	if c.query.Bool("download", false) {
		c.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": datapkg.FileName(c.Name) + ".kml"}))
	}
	return c.send(http.StatusOK, geo.KMLType, geo.KML(c.Name, features))
}

// archive responds with a data package of all marks and files.
func (c call) archive() error {
	events, err := c.events(c.ctx)
	if err != nil {
		return err
	}
	files, err := c.files(c.ctx)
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
