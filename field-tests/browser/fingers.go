package browser

import (
	"fmt"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// A Point is a place in the window, in CSS pixels.
type Point struct{ X, Y float64 }

// Touchscreen makes a finger the window's primary pointer, as on a phone.
func (p *Page) Touchscreen() error {
	p.plain = false
	return chromedp.Do(p.ctx, do(emulation.SetTouchEmulationEnabled, emulation.SetTouchEmulationEnabledParams{Enabled: true}))
}

// Touch puts fingers on the screen, moves them along their ways together, and
// lifts them. A way of one point is a tap.
func (p *Page) Touch(ways ...[]Point) error {
	var steps []chromedp.Action[chromedp.Void]
	kind := input.DispatchTouchEventParams{Type: "touchStart"}
	for i := range ways[0] {
		kind.TouchPoints = nil
		for finger, way := range ways {
			kind.TouchPoints = append(kind.TouchPoints, &input.TouchPoint{X: way[i].X, Y: way[i].Y, ID: new(float64(finger + 1))})
		}
		steps = append(steps, do(input.DispatchTouchEvent, kind))
		kind.Type = "touchMove"
	}
	steps = append(steps, do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}}))
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		return fmt.Errorf("browser: touch: %w", err)
	}
	return nil
}

// Pick chooses files of this machine in a file field.
func (p *Page) Pick(selector string, paths ...string) error {
	if err := chromedp.Do(p.ctx, chromedp.SetUploadFiles(chromedp.CSS(selector), paths)); err != nil {
		return fmt.Errorf("browser: pick: %w", err)
	}
	return nil
}
