package browser

import (
	"fmt"
	"strconv"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// HoldFinger puts a finger on the middle of an element, until lift is called.
func (p *Page) HoldFinger(selector string) (lift func() error, err error) {
	at, err := Eval[Point](p, `((r) => ({ X: r.x + r.width / 2, Y: r.y + r.height / 2 }))(document.querySelector(`+strconv.Quote(selector)+`).getBoundingClientRect())`)
	if err != nil {
		return nil, err
	}
	return p.hold(
		do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchStart", TouchPoints: []*input.TouchPoint{{X: at.X, Y: at.Y}}}),
		do(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}}))
}

// HoldKey puts down the key with a code such as "Space", until lift is called.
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
