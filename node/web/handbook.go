package web

import (
	_ "embed"
	"html"
	"strings"

	"outrider/node/handbook"
)

//go:embed handbook.html
var handbookPage string

// handbookPath is the table of contents. Pages and pictures are below it.
const handbookPath = "/handbook/"

// addHandbook adds the handbook, which needs no login and no script except the theme's.
func (t *tree) addHandbook(pages []handbook.Page) error {
	const nav = `<a href="/">Outrider</a><a href="` + handbookPath + `">Contents</a>`
	for _, p := range append(pages, handbook.Contents()) {
		doc := strings.NewReplacer("@title", html.EscapeString(p.Title), "@nav", nav, "@text", p.HTML(), placeholder, t.prefix).Replace(handbookPage)
		a, err := newAsset("handbook.html", []byte(doc), cacheIndex)
		if err != nil {
			return err
		}
		for _, name := range p.Names() {
			t.assets[handbookPath+name] = a
		}
	}
	pictures, err := read(handbook.Pictures, "pictures")
	if err != nil {
		return err
	}
	for name, data := range pictures {
		if t.assets[handbookPath+"pictures/"+name], err = newAsset(name, data, cacheIndex); err != nil {
			return err
		}
	}
	return nil
}
