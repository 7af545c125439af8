// Package ptt tests push-to-talk on real nodes. Speech from espeak-ng is fed to Chromium's
// microphone, and speech recognition checks the audio that the receiving pages play.
package ptt
