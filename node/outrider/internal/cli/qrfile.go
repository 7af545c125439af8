package cli

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io"
	"os"
	"path/filepath"
	"strings"

	"outrider/offline/deeplink"
	"outrider/offline/invite"
)

// qrPixels is the side of one module (small square) of a QR code in a PNG, in pixels. At 300
// dpi a version 20 code is then 71 mm wide.
const qrPixels = 8

// QrWriter returns the encoder for a file name's extension, .png or .svg, or nil for any other.
func QrWriter(path string) func(io.Writer, deeplink.Code) error {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".png":
		return qrPNG
	case ".svg":
		return invite.SVG
	}
	return nil
}

// WriteQR writes a link's QR code to an image file. The caller must have checked path with QrWriter.
func WriteQR(path, link string) error {
	code, err := deeplink.QR(link)
	if err != nil {
		return &Failure{Exit: ExitUsage, Code: "too_large", Message: "no QR code: " + err.Error(), Hint: "share it as a link or as a file (--out)"}
	}
	var b bytes.Buffer
	if err := QrWriter(path)(&b, code); err != nil {
		return fmt.Errorf("QR code: %w", err)
	}
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		return &Failure{Exit: ExitSetup, Code: "no_file", Message: "the link is issued, but its QR code was not written: " + err.Error()}
	}
	return nil
}

func qrPNG(w io.Writer, code deeplink.Code) error {
	side := (code.Size + 2*quietZone) * qrPixels
	img := image.NewPaletted(image.Rect(0, 0, side, side), color.Palette{color.White, color.Black})
	for y := range side {
		for x := range side {
			mx, my := x/qrPixels-quietZone, y/qrPixels-quietZone
			if mx >= 0 && my >= 0 && mx < code.Size && my < code.Size && code.Black(mx, my) {
				img.SetColorIndex(x, y, 1)
			}
		}
	}
	return png.Encode(w, img)
}
