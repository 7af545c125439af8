#!/bin/sh
# Writes the databases of import_test.go with the sqlite3 command. Small pages make their trees deep.
set -eu
cd "$(dirname "$0")"
# Red and green above blue and white. Behind the image each tile has its address, and some have padding.
png="x'89504e470d0a1a0a0000000d4948445200000002000000020802000000fdd49a730000001249444154789c63f8cfc0c000c20cff8100001fee05fb0bd9688b0000000049454e44ae426082'"
tiles="CREATE TEMP TABLE t AS SELECT value + 1 AS n, 14 AS z, 8688 + value % 8 AS x, 5691 + value / 8 AS y FROM generate_series(0, 63);
	CREATE TEMP VIEW v AS SELECT *, 16383 - y AS tms, CAST($png || printf('%.*c', (n % 30 = 0) * 31 * n, ' ') || x || '/' || y AS BLOB) AS data FROM t;"
write() {
	rm -f "$1"
	sqlite3 "$1" "PRAGMA page_size = 512; $tiles $2"
}
meta="CREATE TABLE metadata (name text, value text); INSERT INTO metadata VALUES ('attribution', '<b>Survey</b>');"
write flat.mbtiles "$meta CREATE TABLE Tiles ([tile_row] DECIMAL(9, 0), -- from the south, (TMS)
	\"zoom_level\" integer, tile_column integer, tile_data blob); INSERT INTO tiles SELECT tms, z, x, data FROM v"
write joined.mbtiles "$meta CREATE TABLE map (zoom_level, tile_column, tile_row, tile_id TEXT); CREATE TABLE images (tile_data, tile_id TEXT);
	INSERT INTO map SELECT z, x, tms, 'id' || n FROM v; INSERT INTO images SELECT data, 'id' || n FROM v ORDER BY n DESC"
write shallow.mbtiles "$meta CREATE TABLE tiles_data (tile_data_id integer primary key, tile_data blob);
	CREATE TABLE tiles_shallow (tile_data_id, zoom_level, tile_column, tile_row, PRIMARY KEY (zoom_level, tile_column, tile_row)) WITHOUT ROWID;
	INSERT INTO tiles_shallow SELECT n, z, x, tms FROM v; INSERT INTO tiles_data SELECT n, data FROM v"
package() { # FILE EPSG BOUNDS TILES-A-SIDE
	write "$1" "CREATE TABLE gpkg_contents (table_name TEXT PRIMARY KEY, data_type); INSERT INTO gpkg_contents VALUES ('sheet', 'tiles');
	CREATE TABLE gpkg_spatial_ref_sys (srs_id INTEGER NOT NULL PRIMARY KEY, organization_coordsys_id); INSERT INTO gpkg_spatial_ref_sys VALUES (7, $2);
	CREATE TABLE gpkg_tile_matrix_set (table_name, srs_id, min_x, min_y, max_x, max_y); INSERT INTO gpkg_tile_matrix_set VALUES ('sheet', 7, $3);
	CREATE TABLE gpkg_tile_matrix (table_name, zoom_level, matrix_width, matrix_height, tile_width); INSERT INTO gpkg_tile_matrix VALUES ('sheet', 0, $4, $4, 256);
	CREATE TABLE sheet (id INTEGER PRIMARY KEY, zoom_level, tile_column, tile_row, tile_data);
	INSERT INTO sheet SELECT n, 0, x - 8688, y - 5691, data FROM v WHERE n <= $4 * $4"
}
side=2445.98490512564
package web.gpkg 3857 "496 * $side, 2493 * $side, 504 * $side, 2501 * $side" 8
# These have their middle at 48 N, 11 E.
package degrees.gpkg 4326 "10.99, 47.99, 11.01, 48.01" 1
package ellipsoid.gpkg 3395 "1223514, 6074085, 1225514, 6076085" 1
package utm.gpkg 32632 "648187, 5317235, 650187, 5319235" 1
