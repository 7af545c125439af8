package browser

import (
	"bytes"
	"context"
	"fmt"
	"image/png"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode"
)

// phonePixels is how many pixels of a phone's screen make one CSS pixel.
const phonePixels = 3

// Photograph waits for an element, scrolls to it and returns it as rendered, as PNG.
func (p *Page) Photograph(selector string) ([]byte, error) {
	element := `document.querySelector(` + quote(selector) + `)`
	if err := p.Wait(selector, `((e) => e?.getClientRects().length && e.complete !== false)(`+element+`)`); err != nil {
		return nil, err
	}
	box, err := Eval[[4]float64](p, `((e) => {
		e.scrollIntoView({ block: 'center', behavior: 'instant' });
		const r = e.getBoundingClientRect();
		return [r.x + scrollX + 1, r.y + scrollY + 1, r.width - 2, r.height - 2];
	})(`+element+`)`)
	if err != nil {
		return nil, err
	}
	clip := &page.Viewport{X: box[0], Y: box[1], Width: box[2], Height: box[3], Scale: phonePixels}
	return chromedp.Run(p.ctx, func(ctx context.Context, t *chromedp.Target) ([]byte, error) {
		shot, err := cdp.Call(ctx, t, page.CaptureScreenshot, page.CaptureScreenshotParams{Clip: clip})
		return shot.Data, err
	})
}

// ScanQR decodes the QR code in the rendered picture of an element.
func (p *Page) ScanQR(selector string) (string, error) {
	shot, err := p.Photograph(selector)
	if err != nil {
		return "", err
	}
	picture, err := png.Decode(bytes.NewReader(shot))
	if err != nil {
		return "", err
	}
	bits, err := gozxing.NewBinaryBitmapFromImage(picture)
	if err != nil {
		return "", err
	}
	// Random data can look like a finder pattern. The second mode does not search for them.
	for _, hint := range []gozxing.DecodeHintType{gozxing.DecodeHintType_TRY_HARDER, gozxing.DecodeHintType_PURE_BARCODE} {
		var code *gozxing.Result
		if code, err = qrcode.NewQRCodeReader().Decode(bits, map[gozxing.DecodeHintType]any{hint: true}); err == nil {
			return code.GetText(), nil
		}
	}
	return "", fmt.Errorf("browser: no QR code in %s: %w", selector, err)
}
