// Package frame tests the parts of the web app that all screens share, on real nodes:
// alerts, QR codes, appearance, and the cost of loading the app.
package frame

import (
	"os"
	"path/filepath"
	"testing"

	"outrider/field-tests/browser/rig"
)

// cameraFile is what the browser's camera sees. It is read when a page turns the camera on.
var cameraFile string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "outrider-camera-")
	if err != nil {
		panic(err)
	}
	cameraFile = filepath.Join(dir, "sight.y4m")
	rig.Options.NoServiceWorker = false
	rig.Options.Flags = map[string]any{
		"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true, "use-file-for-fake-video-capture": cameraFile,
		"autoplay-policy": "document-user-activation-required", // as a phone has it
	}
	code := rig.Run(m)
	os.RemoveAll(dir)
	os.Exit(code)
}
