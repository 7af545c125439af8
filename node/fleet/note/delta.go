package note

// MaxDeltas is the most deltas in one package.
const MaxDeltas = 8

// A Delta describes a file that turns an earlier version's binary into a package's program.
// Only the program's hash makes the result trustworthy.
type Delta struct {
	_    struct{} `cbor:",toarray"`
	From string   // the earlier version
	File Program  // the architecture, and the delta's own hash, size and blob
}

// Delta returns the file of a package's delta for an architecture and an earlier version.
func (o Order) Delta(arch, from string) (Program, bool) {
	for _, d := range o.Deltas {
		if d.File.Arch == arch && d.From == from {
			return d.File, true
		}
	}
	return Program{}, false
}

// Files returns all that a package distributes: its deltas, and then its programs.
func (o Order) Files() (files []Program) {
	for _, d := range o.Deltas {
		files = append(files, d.File)
	}
	return append(files, o.Programs...)
}
