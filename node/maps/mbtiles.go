package maps

import (
	"encoding/json"
	"strings"

	"outrider/node/maps/internal/sqlite"
)

// mbtilesTable finds the tiles. A file that stores equal tiles once should have a view "tiles", but
// the usual layouts are also read without it.
func mbtilesTable(db *sqlite.DB) (tileTable, bool) {
	for _, layout := range []struct{ table, from string }{
		{"tiles", "tiles"},
		{"tiles_with_hash", "tiles_with_hash"},
		{"images", "map NATURAL JOIN images"},                   // TileMill, mbutil, tippecanoe
		{"tiles_data", "tiles_shallow NATURAL JOIN tiles_data"}, // Planetiler
	} {
		if db.Has(layout.table) {
			return tileTable{db, layout.from}, true
		}
	}
	return tileTable{}, false
}

func readMetadata(db *sqlite.DB) (map[string]string, error) {
	values := map[string]string{}
	if !db.Has("metadata") {
		return values, nil
	}
	err := db.Each("SELECT name, value FROM metadata WHERE name IN ('attribution', 'json', 'scheme', 'bounds', 'crs') LIMIT 100", func(r sqlite.Row) error {
		values[strings.ToLower(strings.TrimSpace(r.Text("name")))] = r.Text("value")
		return nil
	})
	return values, err
}

func importMBTiles(db *sqlite.DB, w *tileWriter) error {
	tiles, ok := mbtilesTable(db)
	if !ok {
		return unusableError("its database has neither MBTiles nor GeoPackage tiles")
	}
	metadata, err := readMetadata(db)
	if err != nil {
		return err
	}
	if code, ok := strings.CutPrefix(strings.ToUpper(metadata["crs"]), "EPSG:"); ok && code != "3857" && code != "900913" {
		return unusableError("its projection is not Web Mercator: export it in EPSG:3857")
	}
	w.metadata.Attribution = metadata["attribution"]
	_ = json.Unmarshal([]byte(metadata["json"]), &w.metadata) // it only helps to choose a style

	declared := parseBounds(metadata["bounds"])
	south, north := placement{}, placement{}
	n, err := tiles.addresses(func(at tileAddress) error {
		if at.z > 0 && at.z <= maxZoom { // level 0 is the whole world
			south.add(at.z, declared.overlaps(rowsFromSouth(at).degrees()))
			north.add(at.z, declared.overlaps(at.degrees()))
		}
		return nil
	})
	if err != nil {
		return err
	}
	order, err := rowOrder(south, north, strings.EqualFold(metadata["scheme"], "xyz"))
	if err != nil {
		return err
	}
	return tiles.copyTo(w, n, order)
}

// rowOrder decides from which pole a file counts its rows, given the placement of its tiles under
// each order. The specification counts from the south. Files of both orders carry the unofficial
// key scheme=xyz, so that only raises the question, and the declared area answers it.
func rowOrder(south, north placement, saysXYZ bool) (func(tileAddress) tileAddress, error) {
	switch {
	case saysXYZ && len(south) > 0 && south.total() == north.total():
		return nil, unusableError("its metadata has scheme=xyz, and no bounds that show whether rows count from the north: set its bounds, or remove that key")
	case (saysXYZ || south.check() != nil) && north.total() > south.total():
		return rowsFromNorth, north.check()
	}
	return rowsFromSouth, south.check()
}

func rowsFromNorth(at tileAddress) tileAddress { return at }

func rowsFromSouth(at tileAddress) tileAddress {
	if at.z >= 0 {
		at.y = 1<<at.z - 1 - at.y
	}
	return at
}
