// Package cameras tests WHIP and WHEP at a real node: Chromium and ffmpeg send,
// and the page shows.
package cameras
