package browser

import (
	"fmt"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// A Point is a position in the window, in CSS pixels.
type Point struct{ X, Y float64 }

// Touchscreen makes a finger the window's primary pointer, as on a phone.
func (p *Page) Touchscreen() error {
	p.reusable = false
	return chromedp.Do(p.ctx, do(emulation.SetTouchEmulationEnabled, emulation.SetTouchEmulationEnabledParams{Enabled: true}))
}

// Touch performs a gesture with one finger for each path. The paths must have equal lengths,
// and the fingers move along them together. A path of one point is a tap.
func (p *Page) Touch(paths ...[]Point) error {
	var steps []chromedp.Action[chromedp.Void]
	event := input.DispatchTouchEventParams{Type: "touchStart"}
	for i := range paths[0] {
		event.TouchPoints = nil
		for finger, path := range paths {
			event.TouchPoints = append(event.TouchPoints, &input.TouchPoint{X: path[i].X, Y: path[i].Y, ID: new(float64(finger + 1))})
		}
		steps = append(steps, do(input.DispatchTouchEvent, event))
		event.Type = "touchMove"
	}
	steps = append(steps, do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}}))
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		return fmt.Errorf("browser: touch: %w", err)
	}
	return nil
}

// Pick selects local files in a file input.
func (p *Page) Pick(selector string, paths ...string) error {
	if err := chromedp.Do(p.ctx, chromedp.SetUploadFiles(chromedp.CSS(selector), paths)); err != nil {
		return fmt.Errorf("browser: pick: %w", err)
	}
	return nil
}
