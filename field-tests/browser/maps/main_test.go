// Package maps tests the map on real nodes: each way of delivering map files, and the map
// screen in a Chromium that renders WebGL2 in software.
package maps

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	rig.Options.Flags = map[string]any{"enable-unsafe-swiftshader": true}
	rig.Main(m)
}

func written(tb testing.TB, dir, name string, data []byte) string {
	path := filepath.Join(dir, name)
	rig.Must(tb, os.WriteFile(path, data, 0o600))
	return path
}

// drawn waits until the map files in view are on the screen.
func drawn(s rig.Screen) {
	s.TB.Helper()
	s.Must(s.Wait("the map", `document.querySelector('.map-base')?.dataset.state === 'drawn' && !document.querySelector('#map-again')`))
}

// middleOf is where an element stands in the window.
func middleOf(s rig.Screen, selector string) browser.Point {
	s.TB.Helper()
	s.Shows(selector, "")
	return rig.Eval[browser.Point](s, `((r) => ({X: r.x + r.width / 2, Y: r.y + r.height / 2}))(`+rig.Visible(selector, "")+`.getBoundingClientRect())`)
}

func beside(p browser.Point, x, y float64) browser.Point {
	return browser.Point{X: p.X + x, Y: p.Y + y}
}

func picture(s rig.Screen) image.Image {
	s.TB.Helper()
	data, err := s.Screenshot()
	s.Must(err)
	img, err := png.Decode(bytes.NewReader(data))
	s.Must(err)
	return img
}

// ground is the commonest colour around a point, whatever lines cross there.
func ground(img image.Image, at browser.Point) (most string) {
	count := map[string]int{}
	for i := range 81 {
		c := color.RGBAModel.Convert(img.At(int(at.X)+i%9-4, int(at.Y)+i/9-4)).(color.RGBA)
		name := fmt.Sprintf("#%02x%02x%02x", c.R, c.G, c.B)
		if count[name]++; count[name] > count[most] {
			most = name
		}
	}
	return most
}

// object waits until a person's node has an object with a label, for which ok holds.
func object(p rig.Person, label string, ok func(wire.Object) bool) (found wire.Object) {
	p.TB.Helper()
	p.Poll(label, func() (bool, error) {
		var list wire.Objects
		err := json.Unmarshal([]byte(p.Run("--json", "object", "list")), &list)
		for _, found = range list.Objects {
			if found.Label == label && (ok == nil || ok(found)) {
				return true, nil
			}
		}
		return false, err
	})
	return found
}
