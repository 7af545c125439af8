// Package cameras tests video ingest (WHIP) and playback (WHEP) on a real node. Chromium and
// ffmpeg send the video, and the web app shows it.
package cameras
