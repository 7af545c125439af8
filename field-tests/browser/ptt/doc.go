// Package ptt tests push-to-talk on real nodes: espeak-ng speaks into Chromium's
// microphone, and the words are recognised in what the pages play.
package ptt
