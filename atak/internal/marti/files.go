package marti

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/mesh/lazyregexp"
)

// maxMeta limits the JSON of a file's Meta, in bytes.
const maxMeta = 4 << 10

// PackageKeyword marks the files that ATAK lists as the server's data packages.
const PackageKeyword = "missionpackage"

// Meta is the optional metadata that a client gives a file. It is comparable, because the released
// types that contain it are.
type Meta struct {
	UID       string  `json:"uid,omitempty"`
	Tool      string  `json:"tool,omitempty"`     // set if it is neither public nor private
	Words     string  `json:"keywords,omitempty"` // the keywords as a JSON list; empty if never set
	Expires   int64   `json:"expires,omitempty"`  // Unix seconds; 0 means never
	Marker    string  `json:"marker,omitempty"`   // uid of the marker for which it was shared
	Remarks   string  `json:"remarks,omitempty"`
	Latitude  float64 `json:"lat,omitempty"`
	Longitude float64 `json:"lon,omitempty"`
	Altitude  float64 `json:"alt,omitempty"`
}

// MetaOf returns the metadata in the parameters of an upload.
func MetaOf(q Query, now time.Time) (Meta, error) {
	m := Meta{
		UID: q.Get("uid"), Remarks: q.Get("remarks"), Expires: max(q.Int("expiration"), 0),
		Latitude: q.Float("latitude"), Longitude: q.Float("longitude"), Altitude: q.Float("altitude"),
	}
	if tool := q.Get("tool"); tool != "public" && tool != "private" {
		m.Tool = tool
	}
	if words := q.List("keyword", "keywords"); words != nil {
		m.SetKeywords(words)
	}
	return m, m.Check(now)
}

// Check refuses metadata that cannot be stored.
func (m Meta) Check(now time.Time) error {
	b, err := json.Marshal(m)
	switch {
	case err != nil || math.Abs(m.Latitude) > 90 || math.Abs(m.Longitude) > 180:
		return Invalid("latitude is -90 to 90, and longitude -180 to 180")
	case len(b) > maxMeta:
		return invalid("a file's keywords, remarks and uid take %d bytes together", maxMeta)
	case m.Expired(now):
		return Invalid("expiration is a time to come in seconds since 1970, or -1")
	}
	return nil
}

// Expired reports whether the file's expiration has passed.
func (m Meta) Expired(now time.Time) bool { return m.Expires > 0 && m.Expires <= now.Unix() }

// Keywords returns the keywords, or fallback if they were never set. The result is not nil.
func (m Meta) Keywords(fallback ...string) []string {
	var words []string
	if json.Unmarshal([]byte(m.Words), &words) != nil {
		words = fallback
	}
	return append([]string{}, words...)
}

// SetKeywords replaces the keywords.
func (m *Meta) SetKeywords(words []string) {
	b, _ := json.Marshal(words) // strings always encode
	m.Words = string(b)
}

// A File is a stored file as searches and responses describe it.
type File struct {
	Meta
	Hash, Name, Type   string
	Size               int64
	Creator, Submitter string // a device's uid, and its user's name
	Added              time.Time
	Groups             []string // names of the groups that have it
	Mission            string   // name of the mission that has it
}

func (f File) uid() string { return cmp.Or(f.UID, f.Hash) }

// Resource returns the JSON form that missions and /Marti/api use.
func (f File) Resource() map[string]any {
	name := cmp.Or(f.Name, f.Hash) // a removed file has no name
	v := map[string]any{
		"filename": name, "name": name, "keywords": f.Keywords(), "mimeType": f.Type, "submissionTime": Time(f.Added), "submitter": f.Submitter,
		"uid": f.uid(), "hash": f.Hash, "size": f.Size, "creatorUid": f.Creator, "expiration": cmp.Or(f.Expires, -1), "tool": cmp.Or(f.Tool, "public"),
	}
	if f.Groups != nil {
		v["groups"] = f.Groups
	}
	if f.isLocated() {
		v["latitude"], v["longitude"], v["altitude"] = f.Latitude, f.Longitude, f.Altitude
	}
	return v
}

func (m Meta) isLocated() bool { return m.Latitude != 0 || m.Longitude != 0 || m.Altitude != 0 }

// Metadata returns the JSON form that /Marti/sync uses. row is the file's number in a list.
func (f File) Metadata(row int) map[string]any {
	v := map[string]any{
		"UID": f.uid(), "Name": f.Name, "Hash": f.Hash, "PrimaryKey": fmt.Sprint(row), "SubmissionDateTime": Time(f.Added),
		"SubmissionUser": f.Submitter, "CreatorUid": f.Creator, "Keywords": f.Keywords(), "MIMEType": f.Type,
		"Size": fmt.Sprint(f.Size), "Tool": f.Tool, "EXPIRATION": fmt.Sprint(cmp.Or(f.Expires, -1)),
	}
	if f.Remarks != "" {
		v["Remarks"] = f.Remarks
	}
	if f.isLocated() {
		v["Latitude"], v["Longitude"], v["Altitude"] = fmt.Sprint(f.Latitude), fmt.Sprint(f.Longitude), fmt.Sprint(f.Altitude)
	}
	return v
}

// Summary returns the JSON form that /Marti/api/files uses.
func (f File) Summary() map[string]any {
	expiration := "none"
	if f.Expires > 0 {
		expiration = Time(time.Unix(f.Expires, 0))
	}
	return map[string]any{
		"Name": f.Name, "User": f.Submitter, "Creator": f.Creator, "Size": fmt.Sprint(f.Size, "B"), "Time": Time(f.Added), "MimeType": f.Type,
		"Keywords": strings.Join(f.Keywords(), ","), "Expiration": expiration, "Hash": f.Hash, "Groups": strings.Join(f.Groups, ","), "Tool": f.Tool,
	}
}

// Limits of a search, which bound the cost of its regular expressions.
const (
	maxPatterns     = 64
	maxPatternBytes = 255
)

// Search returns the files that match all filters of a query, except those on time. It reuses the
// storage of files.
func Search(files []File, q Query) ([]File, error) {
	keep := func(match func(File) bool) {
		files = slices.DeleteFunc(files, func(f File) bool { return !match(f) })
	}
	for name, of := range map[string]func(File) []string{
		"uid":     func(f File) []string { return []string{f.UID, f.Hash} },
		"hash":    func(f File) []string { return []string{f.Hash, strings.ToUpper(f.Hash)} },
		"tool":    func(f File) []string { return []string{f.Tool} },
		"mission": func(f File) []string { return []string{f.Mission} },
	} {
		for _, want := range q.Values(name) {
			keep(func(f File) bool { return slices.Contains(of(f), want) })
		}
	}
	if q.Bool("missionPackage", false) {
		keep(func(f File) bool { return slices.Contains(f.Keywords(), PackageKeyword) })
	}
	for _, filter := range []struct {
		patterns []string
		of       func(File) []string
	}{
		{q.Values("name", "filename"), func(f File) []string { return []string{f.Name} }},
		{q.Values("mimetype"), func(f File) []string { return []string{f.Type} }},
		{q.Values("remarks"), func(f File) []string { return []string{f.Remarks} }},
		{q.List("keyword", "keywords"), func(f File) []string { return f.Keywords() }},
	} {
		for i, pattern := range filter.patterns {
			if i >= maxPatterns || len(pattern) > maxPatternBytes {
				return nil, invalid("a filter takes %d patterns of %d bytes", maxPatterns, maxPatternBytes)
			}
			match := matcher(pattern)
			keep(func(f File) bool { return slices.ContainsFunc(filter.of(f), match) })
		}
	}
	return files, nil
}

// matcher matches texts that contain a pattern in any case. TAK Server reads it as a regular
// expression, but clients also send names such as "map (1).zip", so both readings count.
func matcher(pattern string) func(string) bool {
	re, err := regexp.Compile("(?i)" + pattern)
	return func(text string) bool {
		return strings.Contains(strings.ToLower(text), strings.ToLower(pattern)) || err == nil && re.MatchString(text)
	}
}

// AttachmentSpace is the item space of the entries for the attachments of map objects.
const AttachmentSpace = "drawer/attached"

// ErrAttachment is wrapped around the reason why a file that a marker names was not shared.
var ErrAttachment = errors.New("an attachment was not shared")

// maxAttachments limits the attachments of one marker.
const maxAttachments = 64

var hashPattern = lazyregexp.New(`\b[0-9a-f]{64}\b`)

// Attachments returns the hashes of the files that a marker names, at most 64. Clients write the
// list as JSON or without quotes.
func Attachments(e *cot.Event) []string {
	return hashPattern().FindAllString(strings.ToLower(e.Find("attachment_list").Attr("hashes")), maxAttachments)
}
