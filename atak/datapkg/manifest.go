package datapkg

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"fmt"
	"io"

	"outrider/offline/typed"
)

var (
	errLargeManifest  = refused(fmt.Sprintf("its manifest has more than %d MiB, %d MiB of names or %d entries, or an element of more than %d MiB", maxManifest>>20, maxNames>>20, MaxEntries, maxElement>>20))
	errManifestClimbs = refused("its manifest names a file outside of the package's folder")
)

// readManifest reads a manifest whose paths are relative to folder. It reads tag by tag, because
// a manifest can have many megabytes. An invalid one is returned empty: ATAK ignores it too.
func readManifest(f *zip.File, folder string) (Manifest, error) {
	if f.UncompressedSize64 > maxManifest {
		return Manifest{}, errLargeManifest
	}
	r, err := f.Open()
	if err != nil {
		return Manifest{}, refused("an entry is damaged")
	}
	defer r.Close()
	element := &io.LimitedReader{R: r}
	d := xml.NewDecoder(element)
	d.CharsetReader = typed.Charset
	p := manifestParser{folder: folder}
	for {
		element.N = maxElement
		token, err := d.RawToken()
		switch {
		case element.N == 0 || len(p.Entries) > MaxEntries || p.pathBytes > maxNames:
			return Manifest{}, errLargeManifest
		case err != nil:
			return Manifest{}, nil
		}
		switch t := token.(type) {
		case xml.Directive:
			if bytes.Contains(t, []byte("ENTITY")) {
				return Manifest{}, refused("its manifest defines XML entities")
			}
		case xml.StartElement:
			if err := p.start(t); err != nil {
				return Manifest{}, err
			}
		case xml.EndElement:
			if t.Name.Local == "MissionPackageManifest" && p.UID != "" && p.Name != "" {
				return p.Manifest, nil
			}
			if t.Name.Local == p.inside {
				p.inside = ""
			}
		}
	}
}

type manifestParser struct {
	Manifest
	folder    string
	inside    string // the open element, to which parameters belong
	pathBytes int
}

func (p *manifestParser) start(e xml.StartElement) error {
	switch e.Name.Local {
	case "Configuration":
		p.inside = e.Name.Local
	case "Content":
		name := entryName(attr(e, "zipEntry"))
		if namesParent(name) {
			return errManifestClimbs
		}
		name = p.folder + name
		if safeName(name) { // an unsafe name cannot be in the zip file, and clients skip it
			p.inside = e.Name.Local
			p.Entries = append(p.Entries, Entry{Path: name, Ignored: attr(e, "ignore") == "true"})
		}
		p.pathBytes += len(name)
	case "Parameter":
		switch value := attr(e, "value"); p.inside + " " + attr(e, "name") {
		case "Configuration uid":
			p.UID = value
			if namesParent(entryName(value)) { // ATAK unpacks into a folder of this name
				return errManifestClimbs
			}
		case "Configuration name":
			p.Name = value
		case "Content uid":
			p.Entries[len(p.Entries)-1].UID = value
			p.pathBytes += len(value)
		}
	}
	return nil
}

func attr(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}
