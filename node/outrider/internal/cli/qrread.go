package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"image"
	_ "image/jpeg" // for photos
	_ "image/png"  // for our own QR files
	"io"
	"os"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode"

	"outrider/node/photo"
)

// Limits on a picture that is searched for a QR code.
const (
	pictureMax = 32 << 20 // bytes of the file
	pixelsMax  = 32 << 20 // a camera's photo has 12 to 24 million
)

var errNoQR = errors.New("no QR code can be read in the picture")

// isPicture reports whether a file's first bytes are those of a PNG or JPEG.
func isPicture(head []byte) bool {
	return bytes.HasPrefix(head, []byte("\x89PNG\r\n")) || bytes.HasPrefix(head, []byte("\xff\xd8\xff"))
}

// readQR returns the text of the QR code in a picture.
func readQR(r io.Reader) (text string, err error) {
	raw, err := io.ReadAll(io.LimitReader(r, pictureMax+1))
	if err != nil {
		return "", err
	}
	conf, _, err := image.DecodeConfig(bytes.NewReader(raw))
	switch {
	case err != nil:
		return "", fmt.Errorf("%w: %v", errNoQR, err)
	case len(raw) > pictureMax || int64(conf.Width)*int64(conf.Height) > pixelsMax:
		return "", fmt.Errorf("%w: it is larger than %d MiB or %d million pixels", errNoQR, pictureMax>>20, pixelsMax>>20)
	}
	img, err := photo.Decode(raw, 2*int64(conf.Width)*int64(conf.Height)) // the search makes a grey and a binary copy
	if err != nil {
		return "", fmt.Errorf("%w: %v", errNoQR, err)
	}
	defer func() { // the library may panic on arbitrary input
		if p := recover(); p != nil {
			text, err = "", errNoQR
		}
	}()
	bits, err := gozxing.NewBinaryBitmapFromImage(img)
	if err != nil {
		return "", errNoQR
	}
	// Try the library's search, then the picture as a bare code, and then a wider search.
	for _, hint := range []gozxing.DecodeHintType{gozxing.DecodeHintType_TRY_HARDER, gozxing.DecodeHintType_PURE_BARCODE} {
		if code, err := qrcode.NewQRCodeReader().Decode(bits, map[gozxing.DecodeHintType]any{hint: true}); err == nil {
			return code.GetText(), nil
		}
	}
	return searchQR(bits)
}

// ReadLinkFile returns up to maxBytes+1 bytes of a file, so that the caller can detect an
// oversized one. If the file is a picture, it returns the text of its QR code instead, and sets
// isImage.
func ReadLinkFile(path string, maxBytes int64) (raw []byte, isImage bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, false, &Failure{Exit: ExitMissing, Code: "no_file", Message: err.Error(), Hint: "give a link in quotes, a file, or - for standard input"}
	}
	defer f.Close()
	b := bufio.NewReader(f)
	if head, _ := b.Peek(6); !isPicture(head) {
		raw, err = io.ReadAll(io.LimitReader(b, maxBytes+1))
		return raw, false, err
	}
	text, err := readQR(b)
	if err != nil {
		return nil, true, &Failure{Exit: ExitUsage, Code: "no_qr", Message: Shorten(path) + ": " + err.Error(),
			Hint: "take the picture again, sharp and straight, with the white margin around the code; or give the link as text"}
	}
	return []byte(text), true, nil
}
