package browser

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// HoldFinger touches the centre of an element until the returned function is called.
func (p *Page) HoldFinger(selector string) (lift func() error, err error) {
	at, err := Eval[Point](p, `((r) => ({ X: r.x + r.width / 2, Y: r.y + r.height / 2 }))(document.querySelector(`+strconv.Quote(selector)+`).getBoundingClientRect())`)
	if err != nil {
		return nil, err
	}
	return p.hold(
		do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchStart", TouchPoints: []*input.TouchPoint{{X: at.X, Y: at.Y}}}),
		do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}}))
}

// HoldUntil keeps a finger on an element until a condition holds. A touch that misses, because
// the element has just moved, is cancelled and repeated.
func (p *Page) HoldUntil(selector, condition string) error {
	cancel := do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchCancel", TouchPoints: []*input.TouchPoint{}})
	aim := `((e) => e && (e.scrollIntoView({ block: 'nearest' }), window.__hit = null,
		addEventListener('pointerdown', (down) => { __hit = e.contains(down.target); }, { capture: true, once: true }), true))(document.querySelector(` + strconv.Quote(selector) + `))`
	for range 10 {
		if err := p.Wait(selector, aim); err != nil {
			return err
		}
		if _, err := p.HoldFinger(selector); err != nil {
			return err
		}
		if err := p.Wait("the effect of holding "+selector, `__hit === false || (`+condition+`)`); err != nil {
			return err
		}
		hit, err := Eval[bool](p, `__hit === true`)
		if err = errors.Join(err, chromedp.Do(p.ctx, cancel)); hit || err != nil {
			return err
		}
	}
	return fmt.Errorf("browser: something covers %s", selector)
}

// HoldKey presses the key with a code such as "Space" until the returned function is called.
func (p *Page) HoldKey(code string) (lift func() error, err error) {
	return p.hold(
		do(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Code: code}),
		do(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyUp", Code: code}))
}

func (p *Page) hold(down, up chromedp.Action[chromedp.Void]) (func() error, error) {
	if err := chromedp.Do(p.ctx, down); err != nil {
		return nil, fmt.Errorf("browser: hold: %w", err)
	}
	return func() error { return chromedp.Do(p.ctx, up) }, nil
}
