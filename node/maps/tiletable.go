package maps

import (
	"bytes"
	"fmt"

	"outrider/node/maps/internal/sqlite"
)

type tileAddress struct{ z, x, y int }

// A tileTable is a table, view or join with the tile columns that MBTiles and GeoPackage share.
// Its addresses are the file's own.
type tileTable struct {
	db   *sqlite.DB
	from string // SQL
}

func addressOf(r sqlite.Row) tileAddress {
	return tileAddress{r.Int("zoom_level"), r.Int("tile_column"), r.Int("tile_row")}
}

// addresses visits the tiles without reading their content, and returns their number.
func (t tileTable) addresses(visit func(tileAddress) error) (n int64, err error) {
	err = t.db.Each("SELECT zoom_level, tile_column, tile_row FROM "+t.from, func(r sqlite.Row) error {
		n++
		if n > maxImported {
			return errManyTiles
		}
		return visit(addressOf(r))
	})
	return n, err
}

// copyTo writes the n tiles of the table at the Web Mercator addresses that onWebGrid gives them.
func (t tileTable) copyTo(w *tileWriter, n int64, onWebGrid func(tileAddress) tileAddress) error {
	if err := w.expect(n); err != nil {
		return err
	}
	err := t.db.Each(fmt.Sprintf("SELECT zoom_level, tile_column, tile_row, tile_data FROM %s LIMIT %d", t.from, n+1), func(r sqlite.Row) error {
		n--
		at := onWebGrid(addressOf(r))
		return w.add(at.z, at.x, at.y, r.Bytes("tile_data"))
	})
	if err == nil && n != 0 {
		return unusableError("its database is damaged: an index and its table differ")
	}
	return err
}

func (t tileTable) content(at tileAddress) (data []byte, err error) {
	query := fmt.Sprintf("SELECT tile_data FROM %s WHERE zoom_level = %d AND tile_column = %d AND tile_row = %d LIMIT 1", t.from, at.z, at.x, at.y)
	err = t.db.Each(query, func(r sqlite.Row) error {
		data = bytes.Clone(r.Bytes("tile_data"))
		return nil
	})
	return data, err
}
