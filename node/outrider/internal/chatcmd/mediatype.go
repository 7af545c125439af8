package chatcmd

import (
	"mime"
	"net/http"
	"path/filepath"
	"strings"
)

const plainBytes = "application/octet-stream"

// ofName are types that do not depend on what the machine has installed.
var ofName = map[string]string{
	".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".png": "image/png", ".gif": "image/gif", ".webp": "image/webp", ".heic": "image/heic",
	".pdf": "application/pdf", ".txt": "text/plain", ".csv": "text/csv", ".json": "application/json", ".zip": "application/zip",
	".gpx": "application/gpx+xml", ".kml": "application/vnd.google-earth.kml+xml", ".kmz": "application/vnd.google-earth.kmz",
	".mp3": "audio/mpeg", ".ogg": "audio/ogg", ".opus": "audio/ogg", ".mp4": "video/mp4", ".webm": "video/webm",
}

// mediaTypeOf tells what a file is: a picture by its first bytes, whatever it is
// called, anything else by its name.
func mediaTypeOf(name string, head []byte) string {
	found, _, _ := mime.ParseMediaType(http.DetectContentType(head)) // always one that parses
	if strings.HasPrefix(found, "image/") {
		return found
	}
	ext := strings.ToLower(filepath.Ext(name))
	if t := ofName[ext]; t != "" {
		return t
	}
	if t, _, err := mime.ParseMediaType(mime.TypeByExtension(ext)); err == nil {
		return t
	}
	if found == "text/plain" && len(head) > 0 {
		return found
	}
	return plainBytes
}
