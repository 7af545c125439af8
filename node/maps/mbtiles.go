package maps

import (
	"encoding/json"
	"hash/maphash"
	"slices"

	"outrider/node/maps/internal/sqlite"
)

// joins are the tables behind the view "tiles" in files that store equal tiles once.
var joins = []struct{ places, contents, key string }{
	{"map", "images", "tile_id"},                    // TileMill, mbutil, tippecanoe
	{"tiles_shallow", "tiles_data", "tile_data_id"}, // Planetiler
}

func importMBTiles(db *sqlite.DB, w *tileWriter) error {
	fromNorth := false
	err := db.Table("metadata").Scan(func(r sqlite.Row) error {
		switch r.Text("name") {
		case "attribution":
			w.metadata.Attribution = r.Text("value")
		case "json":
			_ = json.Unmarshal(r.Bytes("value"), &w.metadata) // it only helps to choose a style
		case "scheme":
			fromNorth = r.Text("value") == "xyz"
		}
		return nil
	})
	if err != nil {
		return err
	}
	place := func(r sqlite.Row, at extent) {
		z, y := r.Int("zoom_level"), r.Int("tile_row")
		if !fromNorth && z >= 0 {
			y = 1<<z - 1 - y
		}
		w.place(z, r.Int("tile_column"), y, at)
	}
	for _, name := range []string{"tiles", "tiles_with_hash"} {
		if tiles := db.Table(name); tiles.Has("tile_data") {
			return copyTiles(w, tiles, place)
		}
	}
	for _, j := range joins {
		if places, contents := db.Table(j.places), db.Table(j.contents); places.Has(j.key) && contents.Has(j.key) {
			return joinTiles(w, places, contents, j.key, place)
		}
	}
	return unusableError("its database has neither MBTiles nor GeoPackage tiles")
}

func expectRows(w *tileWriter, t *sqlite.Table) (int64, error) {
	n, err := t.Count()
	if err != nil {
		return 0, err
	}
	return n, w.expect(n)
}

func copyTiles(w *tileWriter, tiles *sqlite.Table, place func(sqlite.Row, extent)) error {
	if _, err := expectRows(w, tiles); err != nil {
		return err
	}
	return tiles.Scan(func(r sqlite.Row) error {
		at, err := w.store(r.Bytes("tile_data"))
		place(r, at)
		return err
	})
}

func joinTiles(w *tileWriter, places, contents *sqlite.Table, key string, place func(sqlite.Row, extent)) error {
	n, err := expectRows(w, places)
	if err != nil {
		return err
	}
	seed, byZoom := maphash.MakeSeed(), contents.Has("zoom_level")
	id := func(r sqlite.Row) uint64 {
		if byZoom {
			return maphash.String(seed, r.Text("zoom_level")+"/"+r.Text(key))
		}
		return maphash.Bytes(seed, r.Bytes(key))
	}
	stored := make([]indexed, 0, n)
	if err := copyTiles(w, contents, func(r sqlite.Row, at extent) { stored = append(stored, indexed{id(r), at}) }); err != nil {
		return err
	}
	slices.SortFunc(stored, byID)
	return places.Scan(func(r sqlite.Row) error {
		if i, ok := slices.BinarySearchFunc(stored, indexed{id: id(r)}, byID); ok {
			place(r, stored[i].at)
		}
		return nil
	})
}
