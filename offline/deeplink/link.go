package deeplink

import (
	"bytes"
	"encoding/base32"
	"encoding/base64"
	"fmt"
	"net"
	"strconv"
	"strings"

	"rsc.io/qr/coding"
)

// Scheme is how a link for a machine begins.
const Scheme = "outrider://c/#"

const (
	// webPath is what stands between a node's address and the frame.
	webPath = "/c/#"
	// maxLink is the most text Find reads, in bytes: a frame in base32 with room
	// for line breaks, quote marks and words around it.
	maxLink = 2 * MaxFrame

	qrVersion = 20 // the largest that still prints at 50 mm
)

var (
	upper32 = base32.StdEncoding.WithPadding(base32.NoPadding)
	url64   = base64.RawURLEncoding.Strict()
)

// Link returns the frame as a link for a machine: base32, which makes the
// smaller QR code and survives being read aloud.
func Link(frame []byte) string { return Scheme + upper32.EncodeToString(frame) }

// ShortLink is Link in base64url, a fifth shorter as text.
func ShortLink(frame []byte) string { return Scheme + url64.EncodeToString(frame) }

// WebLink returns the frame as a link that opens the page of the node at
// host:port. The frame stands after the #, which no browser sends.
func WebLink(hostport string, frame []byte) (string, error) {
	host, port, err := net.SplitHostPort(hostport)
	if err != nil || !validHost(host) || !validPort(port) {
		return "", fmt.Errorf("deeplink: web link: %q is not host:port", hostport)
	}
	return "https://" + net.JoinHostPort(host, port) + webPath + upper32.EncodeToString(frame), nil
}

func validPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n > 0 && strconv.FormatUint(n, 10) == s
}

// validHost accepts IP addresses and DNS names, nothing that could end the
// host in a URL.
func validHost(s string) bool {
	if s == "" || len(s) > 253 {
		return false
	}
	for _, r := range s {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '-', r == ':', r == '%':
		default:
			return false
		}
	}
	return !strings.Contains(s, "%") || net.ParseIP(s[:strings.Index(s, "%")]) != nil
}

// DecodeLink returns the frame that Find finds.
func DecodeLink(text string) ([]byte, error) {
	found, err := Find(text)
	return found.Frame, err
}

func checked(frame []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, fmt.Errorf("deeplink: read link: %v: %w", err, ErrDamaged)
	}
	if err := checkFrame(frame); err != nil {
		return nil, fmt.Errorf("deeplink: read link: %w", err)
	}
	return frame, nil
}

// A Code is a QR code's modules.
type Code struct {
	Version int // 1 to 40
	Size    int // modules on a side, without the quiet zone of four
	black   func(x, y int) bool
}

// Black reports whether the module in column x and row y is dark.
func (c Code) Black(x, y int) bool { return c.black(x, y) }

// Rows returns the modules from the top, as 1 for dark and 0 for light.
func (c Code) Rows() (rows []string) {
	for y := range c.Size {
		row := bytes.Repeat([]byte{'0'}, c.Size)
		for x := range row {
			if c.Black(x, y) {
				row[x] = '1'
			}
		}
		rows = append(rows, string(row))
	}
	return rows
}

// QR makes the smallest QR code of level M, at most version 20, that holds a
// link in two segments: the part up to the # as bytes, the base32 behind it
// in the alphanumeric mode. It returns ErrTooLarge for a link that needs
// more: hand that one out as text or as a file. A config link may be larger: it has
// level L, up to version 40.
func QR(link string) (Code, error) {
	at := strings.IndexByte(link, '#') + 1
	head, payload := coding.String(link[:at]), coding.Alpha(link[at:])
	if payload.Check() != nil {
		return Code{}, fmt.Errorf("deeplink: QR code: only base32 links are drawn, not base64url")
	}
	level, largest := coding.M, coding.Version(qrVersion)
	if strings.HasPrefix(link[at:], changePrefix) {
		level, largest = coding.L, coding.MaxVersion
	}
	for v := coding.Version(coding.MinVersion); v <= largest; v++ {
		if head.Bits(v)+payload.Bits(v) > v.DataBytes(level)*8 {
			continue
		}
		plan, err := coding.NewPlan(v, level, 0)
		if err != nil {
			return Code{}, fmt.Errorf("deeplink: QR code: %v", err)
		}
		c, err := plan.Encode(head, payload)
		if err != nil {
			return Code{}, fmt.Errorf("deeplink: QR code: %v", err)
		}
		return Code{Version: int(v), Size: c.Size, black: c.Black}, nil
	}
	return Code{}, fmt.Errorf("deeplink: QR code: a link of %d characters: %w", len(link), ErrTooLarge)
}
