package depot

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

// describeFile converts an entry for responses. A file without keywords counts as a data package.
func describeFile(f Entry, self mission.Person) marti.File {
	out := marti.File{Meta: f.Meta, Hash: f.Hash, Name: f.Name, Type: f.Type, Size: f.Size, Creator: f.Creator, Submitter: cmp.Or(f.Sender, self.Name), Added: f.At}
	out.Tool = cmp.Or(f.Meta.Tool, f.Tool)
	out.SetKeywords(f.Meta.Keywords(marti.PackageKeyword))
	return out
}

// findFiles returns the unexpired files that match a query, each hash once. It covers the lists of the
// user's rooms and the spool. Files of missions and markers are found only by hash, uid or mission.
func (h Depot) findFiles(ctx context.Context, q marti.Query) ([]marti.File, error) {
	span, err := mission.SpanOf("", q.Get("startTime", "submissionDateTime"), q.Get("stopTime", "endTime"), h.Now())
	if err != nil {
		return nil, err
	}
	files, err := h.listedFiles(ctx, q.Get("hash", "uid", "mission") != "")
	if err != nil {
		return nil, err
	}
	own, err := h.Spool.list()
	if err != nil {
		return nil, err
	}
	for _, f := range own {
		if f.Sender == "" || q.Get("tool") == "private" || !slices.ContainsFunc(files, func(l marti.File) bool { return l.Hash == f.Hash }) { // a downloaded copy may have outdated metadata
			files = append(files, describeFile(f, h.Self()))
		}
	}
	files = slices.DeleteFunc(files, func(f marti.File) bool { return f.Expired(h.Now()) || !span.Has(f.Added) })
	files, err = marti.Search(files, q)
	return mergeByHash(files), err
}

// listedFiles describes the entries in the lists of rooms, or all entries.
func (h Depot) listedFiles(ctx context.Context, all bool) (files []marti.File, err error) {
	rooms, err := h.Rooms(ctx)
	if err != nil {
		return nil, err
	}
	listings, err := h.Missions().Listings(ctx)
	for _, l := range listings {
		f := describeFile(entryOf(l.Entry), l.Author)
		f.Mission = l.Mission
		if i := slices.IndexFunc(rooms, func(r mission.Room) bool { return r.In == l.In }); i >= 0 {
			f.Groups = []string{rooms[i].Name}
		}
		if all || l.Mission == "" && !l.Attached {
			files = append(files, f)
		}
	}
	return files, err
}

// mergeByHash keeps the first file of each hash, and gives it the groups of the others.
func mergeByHash(files []marti.File) (merged []marti.File) {
	index := map[string]int{}
	for _, f := range files {
		if i, seen := index[f.Hash]; seen {
			merged[i].Groups = slices.Compact(slices.Sorted(slices.Values(append(merged[i].Groups, f.Groups...))))
			continue
		}
		index[f.Hash] = len(merged)
		merged = append(merged, f)
	}
	return merged
}

// findFile returns the newest file whose field, "hash" or "uid", has a value.
func (h Depot) findFile(ctx context.Context, field, value string) (marti.File, error) {
	files, err := h.findFiles(ctx, marti.Query{field: {value}})
	if err != nil || len(files) == 0 || value == "" {
		return marti.File{}, cmp.Or(err, ErrNotFound)
	}
	return slices.MaxFunc(files, func(a, b marti.File) int { return a.Added.Compare(b.Added) }), nil
}

func (h Depot) search(w http.ResponseWriter, r *http.Request) error {
	files, err := h.findFiles(r.Context(), marti.QueryOf(r))
	if err != nil {
		return err
	}
	rows := []map[string]any{}
	for i, f := range files {
		rows = append(rows, f.Metadata(i+1))
	}
	return WriteJSON(w, "text/json", map[string]any{"resultCount": len(rows), "results": rows})
}

// searchAs returns the handler of a search that responds in the envelope of /Marti/api.
func searchAs(kind string, row func(marti.File) map[string]any) Call {
	return func(h Depot, w http.ResponseWriter, r *http.Request) error {
		q := marti.QueryOf(r)
		files, err := h.findFiles(r.Context(), q)
		if err != nil {
			return err
		}
		rows := []map[string]any{}
		for _, f := range marti.Page(q, files) {
			rows = append(rows, row(f))
		}
		return WriteJSON(w, "application/json", marti.Envelope(h.Node, kind, rows))
	}
}

func (h Depot) countFiles(w http.ResponseWriter, r *http.Request) error {
	files, err := h.findFiles(r.Context(), marti.QueryOf(r))
	if err != nil {
		return err
	}
	return WriteJSON(w, "application/json", marti.Envelope(h.Node, "Count", len(files)))
}
