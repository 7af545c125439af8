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
	"github.com/makiuchi-d/gozxing/qrcode/decoder"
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
		return [r.x + scrollX + 3, r.y + scrollY + 3, r.width - 6, r.height - 6]; // without rounded corners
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
	if code, err := qrcode.NewQRCodeReader().Decode(bits, map[gozxing.DecodeHintType]any{gozxing.DecodeHintType_TRY_HARDER: true}); err == nil {
		return code.GetText(), nil
	}
	if pixels, err := bits.GetBlackMatrix(); err == nil {
		if text, ok := decodeUpright(pixels); ok {
			return text, nil
		}
	}
	return "", fmt.Errorf("browser: no QR code in %s", selector)
}

// decodeUpright samples a picture of nothing but a code on the grid of each version.
// The library's search fails when random data looks like a finder pattern.
func decodeUpright(pixels *gozxing.BitMatrix) (text string, ok bool) {
	box := pixels.GetEnclosingRectangle() // left, top, width, height
	for side := 21; side <= 177 && box != nil; side += 4 {
		modules := make([][]bool, side)
		for y := range side {
			for x := range side {
				modules[y] = append(modules[y], pixels.Get(box[0]+(2*x+1)*box[2]/(2*side), box[1]+(2*y+1)*box[3]/(2*side)))
			}
		}
		if code, err := decoder.NewDecoder().DecodeBoolMapWithoutHint(modules); err == nil {
			return code.GetText(), true
		}
	}
	return "", false
}
