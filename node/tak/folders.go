package tak

import (
	"errors"
	"io"

	"outrider/atak/datapkg"
	"outrider/node/chat"
	"outrider/node/folder"
)

// packaged converts a folder, which arrives as a tar archive, to a data package that contains
// one zip file. Devices cannot open tar, and a folder may have more entries than a package
// allows. Closing the result closes the archive.
func packaged(id chat.MessageID, name string, archive io.ReadCloser) io.ReadCloser {
	return folder.Pulled(func(w io.Writer) error {
		zip := folder.Pulled(func(w io.Writer) error { return folder.Zip(w, archive, name, false) }, nil)
		defer zip.Close()
		p := datapkg.NewWriter(w)
		return errors.Join(p.Add(folder.ZipName(name), "", zip), p.Close(datapkg.Manifest{UID: id.String(), Name: datapkg.FileName(folder.Name(name))}))
	}, archive)
}

// deviceName returns the name under which a file is offered to a device.
func deviceName(f *chat.File) string {
	if f.MediaType == folder.MediaType {
		return folder.ZipName(f.Name)
	}
	return f.Name
}
