package live

import "testing"

var stories = []struct {
	name string
	play func(testing.TB)
}{
	{"relay", voiceOutlivesARelay},
	{"file", func(tb testing.TB) { voiceAndFlashPassAFile(tb, "off") }},
	{"file-broadcast", func(tb testing.TB) { voiceAndFlashPassAFile(tb, "on") }},
	{"broadcast", voiceCrossesABroadcastChannel},
	{"idle", netWakesIdleRadios},
}

func BenchmarkVoiceOverRadios(b *testing.B) {
	for _, s := range stories {
		b.Run(s.name, func(b *testing.B) {
			for b.Loop() {
				s.play(b)
			}
		})
	}
}
