package browser

import (
	"cmp"
	"fmt"
	"html"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// A Font is the family that a Browser uses as its system font. The browser sees
// only this family and DejaVu, which supplies missing glyphs and the monospace
// and serif faces, so no layout depends on what else is installed.
type Font string

// The fonts that tests can choose.
const (
	DejaVu   Font = "DejaVu Sans" // the default: wide letters, low lines
	NotoSans Font = "Noto Sans"   // tall lines; Android's font for most scripts
	Roboto   Font = "Roboto"      // Android's system font
)

// fontFiles says where Debian has each font.
var fontFiles = map[Font]struct {
	pkg, dir string
	names    []string
}{
	DejaVu: {"fonts-dejavu-core", "/usr/share/fonts/truetype/dejavu", []string{
		"DejaVuSans.ttf", "DejaVuSans-Bold.ttf", "DejaVuSansMono.ttf", "DejaVuSansMono-Bold.ttf", "DejaVuSerif.ttf", "DejaVuSerif-Bold.ttf",
	}},
	NotoSans: {"fonts-noto-core", "/usr/share/fonts/truetype/noto", []string{"NotoSans-Regular.ttf", "NotoSans-Bold.ttf"}},
	Roboto:   {"fonts-roboto-unhinted", "/usr/share/fonts/truetype/roboto/unhinted/RobotoTTF", []string{"Roboto-Regular.ttf", "Roboto-Medium.ttf", "Roboto-Bold.ttf"}},
}

// fontConfig is a complete fontconfig file: it includes none of the machine's.
// Its arguments are a directory and the system font. It renders as Debian does by default.
const fontConfig = `<?xml version="1.0"?>
<fontconfig>
	<dir>%[1]s/files</dir>
	<cachedir>%[1]s/cache</cachedir>
	<alias><family>monospace</family><prefer><family>DejaVu Sans Mono</family></prefer></alias>
	<alias><family>serif</family><prefer><family>DejaVu Serif</family></prefer></alias>
	<match target="pattern">
		<edit name="family" mode="append_last"><string>%[2]s</string><string>DejaVu Sans</string></edit>
		<edit name="antialias" mode="append"><bool>true</bool></edit>
		<edit name="hintstyle" mode="append"><const>hintslight</const></edit>
	</match>
</fontconfig>
`

// writeFontConfig links the files of font and of DejaVu into the new directory
// dir, and returns the path of a fontconfig file that names only those.
func writeFontConfig(dir string, font Font) (string, error) {
	font = cmp.Or(font, DejaVu)
	if _, known := fontFiles[font]; !known {
		return "", fmt.Errorf("unknown font %q; choose one of %q", font, slices.Sorted(maps.Keys(fontFiles)))
	}
	if err := os.MkdirAll(filepath.Join(dir, "files"), 0o700); err != nil {
		return "", err
	}
	for _, family := range slices.Compact([]Font{font, DejaVu}) {
		files := fontFiles[family]
		for _, name := range files.names {
			installed := filepath.Join(files.dir, name)
			if _, err := os.Stat(installed); err != nil {
				return "", fmt.Errorf("%w; install it with: apt-get install %s", err, files.pkg)
			}
			if err := os.Symlink(installed, filepath.Join(dir, "files", name)); err != nil {
				return "", err
			}
		}
	}
	path := filepath.Join(dir, "fonts.conf")
	return path, os.WriteFile(path, fmt.Appendf(nil, fontConfig, html.EscapeString(dir), font), 0o600)
}
