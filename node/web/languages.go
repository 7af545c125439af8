package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/node/lang"
)

// languagesFile is the script that gets the list of languages, in place of placeholderLanguages.
const (
	languagesFile        = "lib/i18n.mjs"
	placeholderLanguages = "/* @languages */"
)

// wordLine matches one entry of a lang/en.mjs file: its key, and the rest of its line.
var wordLine = lazyregexp.New(`(?m)^  '([^']+)':(.*)$`)

// addLanguages generates a module for each other language beside every lang/en.mjs of the web
// app. It has the same keys as the English module, so a browser downloads only the translations
// of the components that it loads.
func addLanguages(files map[string][]byte) error {
	var others []*lang.Language
	var list []byte
	for _, code := range lang.Codes()[1:] {
		l := lang.Of(code)
		others = append(others, l)
		list = fmt.Appendf(list, ", { code: %q, name: %q }", l.Code, l.Name)
	}
	if module, ok := files[languagesFile]; ok {
		files[languagesFile] = bytes.Replace(module, []byte(placeholderLanguages), list, 1)
	}
	for _, name := range slices.Collect(maps.Keys(files)) {
		if !strings.HasSuffix("/"+name, "/lang/en.mjs") {
			continue
		}
		lines := wordLine().FindAllSubmatch(files[name], -1)
		for _, l := range others {
			all, subset := l.Page, lang.Words{}
			if strings.HasPrefix(name, "door/") {
				all = l.Door
			}
			for _, line := range lines {
				if text, ok := all[string(line[1])]; ok {
					subset[string(line[1])] = text
				}
			}
			words, err := json.Marshal(subset)
			if err != nil {
				return fmt.Errorf("web: load %s in %s: %v", name, l.Code, err)
			}
			module := path.Join(path.Dir(name), l.Code+".mjs")
			if files[module] != nil {
				return fmt.Errorf("web: load %s: these words belong in node/lang/%s.json", module, l.Code)
			}
			files[module] = fmt.Appendf(nil, "export default %s;\n", words)
		}
	}
	return nil
}
