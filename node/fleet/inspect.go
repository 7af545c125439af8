package fleet

import (
	"debug/buildinfo"
	"debug/elf"
	"encoding/binary"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"outrider/node/fleet/note"
	"outrider/node/internal/base/buildversion"
)

// maxDataSection bounds how much is read into memory to find the version.
const maxDataSection = 16 << 20

// inspect checks that a file is a complete Outrider binary, and returns its version.
// It does not run the file, which is unsigned and may be for another architecture.
func inspect(file io.ReaderAt, size int64) (version string, err error) {
	beyond := func(offset, length uint64) bool { return offset > uint64(size) || length > uint64(size)-offset }
	f, err := elf.NewFile(file)
	if err != nil || slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return beyond(p.Off, p.Filesz) }) ||
		slices.ContainsFunc(f.Sections, func(s *elf.Section) bool { return s.Type != elf.SHT_NOBITS && beyond(s.Offset, s.FileSize) }) {
		return "", invalid("this binary is truncated or damaged: copy it again")
	}
	info, err := buildinfo.Read(file)
	if err != nil || !strings.HasSuffix(info.Path, "/node/outrider") || !slices.Contains(info.Settings, debug.BuildSetting{Key: "GOOS", Value: "linux"}) {
		return "", invalid("this program is not Outrider for Linux: give the binary of a release")
	}
	var stamped, plain []string
	for _, v := range shortStrings(f) {
		if version, ok := buildversion.Of(v.text, info); ok {
			plain = append(plain, version)
		}
		if v.endsInZero && note.GoodVersion(v.text) {
			stamped = append(stamped, v.text)
		}
	}
	switch {
	case len(stamped) == 1:
		return stamped[0], nil
	case len(stamped) == 0 && len(plain) == 1:
		return plain[0], nil
	}
	return "", invalid("this binary has no version: build it with `make release`")
}

// A stringVariable is the initial value of one of a program's string variables.
type stringVariable struct {
	text       string
	endsInZero bool // unlike the compiler, the linker's -X ends its strings with a zero byte
}

// shortStrings finds the string variables that are short enough to be a version. There is no
// other way to the version: releases have no symbols, and -trimpath keeps linker flags out of
// the build information.
func shortStrings(f *elf.File) (found []stringVariable) {
	variables, constants := f.Section(".data"), f.Section(".rodata")
	if variables == nil || constants == nil || constants.ReaderAt == nil || variables.Size > maxDataSection {
		return nil
	}
	data, err := variables.Data()
	if err != nil {
		return nil
	}
	width, word := 8, binary.LittleEndian.Uint64
	if f.Class == elf.ELFCLASS32 {
		width, word = 4, func(b []byte) uint64 { return uint64(binary.LittleEndian.Uint32(b)) }
	}
	var text [65]byte
	for ; len(data) >= 2*width; data = data[width:] {
		at, n := word(data)-constants.Addr, word(data[width:])
		if at >= constants.Size || n == 0 || n >= uint64(len(text)) {
			continue
		}
		if _, err := constants.ReadAt(text[:n+1], int64(at)); err == nil {
			found = append(found, stringVariable{text: string(text[:n]), endsInZero: text[n] == 0})
		}
	}
	return found
}

// checkUseful refuses a package that no node would install.
func (lg *ledger) checkUseful(pack note.Order) error {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	var fits, recent bool
	for id := range lg.env.members() {
		r, reported := lg.reports[id]
		if id == lg.env.self {
			r.Arch = runtime.GOARCH
			r.Version = lg.env.Version
			reported = true
		}
		_, has := pack.Program(r.Arch)
		fits = fits || has || !reported
		recent = recent || reported && !note.Newer(r.Version, pack.Version)
	}
	switch {
	case !recent:
		return invalid("all nodes that have reported run a later version; to roll back, use `outrider update undo`")
	case !fits:
		return invalid("no node has the architecture of these binaries; this one is %s", runtime.GOARCH)
	}
	return nil
}
