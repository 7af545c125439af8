package tak

import (
	"errors"
	"io"

	"outrider/atak/datapkg"
	"outrider/node/chat"
	"outrider/node/folder"
)

// packaged gives a folder as a data package with one zip in it: devices open no tar, and
// a package has fewer entries than a folder may. Closing it closes the archive.
func packaged(id chat.MessageID, name string, archive io.ReadCloser) io.ReadCloser {
	return folder.Pulled(func(w io.Writer) error {
		zip := folder.Pulled(func(w io.Writer) error { return folder.Zip(w, archive, name, false) }, nil)
		defer zip.Close()
		p := datapkg.NewWriter(w)
		return errors.Join(p.Add(folder.ZipName(name), "", zip), p.Close(datapkg.Manifest{UID: id.String(), Name: datapkg.FileName(folder.Name(name))}))
	}, archive)
}

// deviceName is the name under which a device is offered a file.
func deviceName(f *chat.File) string {
	if f.MediaType == folder.MediaType {
		return folder.ZipName(f.Name)
	}
	return f.Name
}
