package chatcmd

import (
	"mime"
	"net/http"
	"path/filepath"
	"strings"
)

const octetStream = "application/octet-stream"

// typesByExtension has the media types that must not depend on the machine's MIME database.
var typesByExtension = map[string]string{
	".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".png": "image/png", ".gif": "image/gif", ".webp": "image/webp", ".heic": "image/heic",
	".pdf": "application/pdf", ".txt": "text/plain", ".csv": "text/csv", ".json": "application/json", ".zip": "application/zip",
	".gpx": "application/gpx+xml", ".kml": "application/vnd.google-earth.kml+xml", ".kmz": "application/vnd.google-earth.kmz",
	".mp3": "audio/mpeg", ".ogg": "audio/ogg", ".opus": "audio/ogg", ".mp4": "video/mp4", ".webm": "video/webm",
}

// mediaTypeOf returns a file's media type, given its name and its first bytes (head). An image
// is recognised by those bytes, whatever its name. For other files the extension decides.
func mediaTypeOf(name string, head []byte) string {
	found, _, _ := mime.ParseMediaType(http.DetectContentType(head)) // the detected type always parses
	if strings.HasPrefix(found, "image/") {
		return found
	}
	ext := strings.ToLower(filepath.Ext(name))
	if t := typesByExtension[ext]; t != "" {
		return t
	}
	if t, _, err := mime.ParseMediaType(mime.TypeByExtension(ext)); err == nil {
		return t
	}
	if found == "text/plain" && len(head) > 0 {
		return found
	}
	return octetStream
}
