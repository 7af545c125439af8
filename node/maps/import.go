package maps

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/mesh/memory"
	"outrider/node/maps/internal/layer"
	"outrider/node/maps/internal/sqlite"
)

const (
	layerExt  = ".geojson"
	converted = ".converted" // like incoming, for the result of an import

	importMemory = 32<<20 + sqlite.MaxMemory // with the index of the tiles, or those being reprojected
)

// imports maps the formats that are converted on arrival to those that are stored.
var imports = map[string]string{".mbtiles": Ext, ".gpkg": Ext, ".kml": layerExt, ".kmz": layerExt, ".gpx": layerExt, ".geojson": layerExt}

func importedAs(name string) string { return imports[strings.ToLower(filepath.Ext(name))] }

func isLayer(name string) bool { return importedAs(name) == layerExt }

func storedName(name string) string {
	if ext := importedAs(name); ext != "" {
		return strings.TrimSuffix(name, filepath.Ext(name)) + ext
	}
	return name
}

// IsTiles reports whether a file has the extension of PMTiles, MBTiles or GeoPackage.
func IsTiles(name string) bool { return strings.EqualFold(filepath.Ext(storedName(name)), Ext) }

// An unusableError is ErrNotMap with a reason, for the formats that are imported.
type unusableError string

func (u unusableError) Error() string      { return "maps: this file cannot be shown: " + string(u) }
func (unusableError) Is(target error) bool { return target == ErrNotMap }

// Check reports the faults of a file that can be found without converting it, so that a client need
// not upload it.
func Check(name string, file io.ReaderAt, size int64) (err error) {
	switch importedAs(name) {
	case Ext:
		if _, err = checkBeginning(name, io.NewSectionReader(file, 0, size)); err == nil {
			err = withLogHint(sqlite.CheckHeader(file, size), file)
		}
		if onDisk, ok := file.(*os.File); ok && hasOpenLog(onDisk.Name()) {
			err = errOpenLog
		}
		return importError(err)
	case "":
		if IsTiles(name) {
			err = checkPMTiles(file, size)
		}
	}
	return err
}

var errOpenLog = unusableError("a program is writing it or was interrupted, and the -wal or -journal file beside it holds a part: open it in that program and close it, then add it again")

// hasOpenLog reports whether SQLite's write-ahead log or rollback journal of a database is in use.
// One that is not is missing or empty, or begins with zeros.
func hasOpenLog(path string) bool {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return slices.ContainsFunc([]string{"-wal", "-journal"}, func(suffix string) bool {
		log, err := os.Open(path + suffix)
		if err != nil {
			return errors.Is(err, os.ErrPermission)
		}
		defer log.Close()
		var first [1]byte
		_, _ = log.Read(first[:]) // an empty file leaves the zero
		return first[0] != 0
	})
}

// withLogHint adds a likely cause to the refusal of a database in write-ahead log mode: a copy
// without its log can lack any table, row or page.
func withLogHint(err error, file io.ReaderAt) error {
	if reason, ok := errors.AsType[unusableError](importError(err)); ok && sqlite.UsesLog(file) {
		return reason + "; if it was copied while open, a part stayed in its -wal file: close the original, and copy it again"
	}
	return err
}

// checkArrival is checkStart for a file of any supported format.
func checkArrival(name string, head []byte) error {
	switch ext := importedAs(name); {
	case ext == "":
		return checkStart(head)
	case ext == Ext && !bytes.HasPrefix(head, []byte(sqlite.Magic)):
		return unusableError("it does not begin as MBTiles or a GeoPackage")
	}
	return nil
}

// Layer converts a KML, KMZ, GPX or GeoJSON file to the GeoJSON that Add would store.
func Layer(r io.Reader) ([]byte, error) {
	data, err := layer.Convert(r)
	return data, importError(err)
}

func readLayer(file io.ReaderAt, size int64) (Facts, error) {
	bounds, ok := layer.Bounds(io.NewSectionReader(file, 0, size))
	if !ok {
		return Facts{}, unusableError("it was copied here: add it with `outrider map add` instead")
	}
	return Facts{Kind: "layer", MaxZoom: maxZoom, Bounds: bounds}, nil
}

func importError(err error) error {
	switch err.(type) {
	case layer.Error, sqlite.Error:
		return unusableError(err.Error())
	}
	if err == nil || errors.Is(err, ErrNotMap) || errors.Is(err, ErrNoRoom) {
		return err
	}
	return failed("import", err)
}

func importTiles(out io.WriterAt, file io.ReaderAt, size int64, mayWarp int) error {
	release, err := memory.Hold(context.Background(), min(importMemory, memory.MaxHold())) // takes too long for memory.Job
	if err != nil {
		return err
	}
	defer release()
	w := newTileWriter(out)
	err = sqlite.Read(file, size, func(db *sqlite.DB) error {
		if db.Has("gpkg_contents") {
			return importGeoPackage(db, w, newWarper(w, mayWarp))
		}
		return importMBTiles(db, w)
	})
	if err == nil {
		err = w.finish()
	}
	return withLogHint(err, file)
}

// convert converts a received file to its stored format, and writes it under the name converted.
func (f *Folder) convert(file *os.File, size int64, name string) error {
	out, err := os.OpenFile(f.path(converted), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	w := &budgeted{file: out, room: f.roomFor}
	if isLayer(name) {
		var data []byte
		if data, err = layer.Convert(io.NewSectionReader(file, 0, size)); err == nil {
			_, err = w.WriteAt(data, 0)
		}
	} else if err = importTiles(w, file, size, maxWarped); err == nil {
		_, err = Read(out, w.size)
	}
	if err != nil {
		return err
	}
	return out.Sync()
}

// A budgeted is a file that is synced and checked against the disk budget piece by piece, as in receive.
type budgeted struct {
	file         *os.File
	room         func(int64) error
	size, synced int64
}

func (b *budgeted) WriteAt(p []byte, at int64) (int, error) {
	b.size = max(b.size, at+int64(len(p)))
	if b.size-b.synced > piece {
		b.synced = b.size
		if err := errors.Join(b.file.Sync(), b.room(int64(len(p)))); err != nil {
			return 0, err
		}
	}
	return b.file.WriteAt(p, at)
}
