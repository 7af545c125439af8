package ptt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/cmplx"
	"os/exec"
	"slices"
	"strings"
	"sync"
)

// sentence is what the microphone says each time it is opened.
var sentence = []string{"bravo", "kilo", "seven", "uniform"}

const rate = 8000 // samples in a second, of all sound here

type sound []int16

func pipe(in []byte, program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.Stdin = bytes.NewReader(in)
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w; install it with: apt-get install %s", err, program)
	}
	return out, nil
}

func soundOf(raw []byte) sound {
	s := make(sound, len(raw)/2)
	for i := range s {
		s[i] = int16(binary.LittleEndian.Uint16(raw[2*i:]))
	}
	return s
}

// decode has ffmpeg read a file of sound.
func decode(file []byte) (sound, error) {
	raw, err := pipe(file, "ffmpeg", "-v", "error", "-i", "-", "-f", "s16le", "-ac", "1", "-ar", fmt.Sprint(rate), "-")
	return soundOf(raw), err
}

// vocabulary has the sentence's words, and as many that it has not.
var vocabulary = sync.OnceValues(func() (map[string]sound, error) {
	words := map[string]sound{}
	for _, w := range append([]string{"tango", "zero", "delta", "november"}, sentence...) {
		wav, err := pipe(nil, "espeak-ng", "--stdout", w)
		if err != nil {
			return nil, err
		}
		s, err := decode(wav)
		if err != nil {
			return nil, err
		}
		words[w] = slices.Concat(split(s)...)
	}
	return words, nil
})

// spoken is the sentence, after a pause in which a page gets the floor.
func spoken() (sound, error) {
	words, err := vocabulary()
	s := make(sound, rate)
	for _, w := range sentence {
		s = slices.Concat(s, words[w], make(sound, rate*35/100))
	}
	return s, err
}

func (s sound) wav() []byte {
	var b bytes.Buffer
	for _, v := range []any{[]byte("RIFF"), uint32(36 + 2*len(s)), []byte("WAVEfmt "), []uint32{16, 0x10001, rate, 2 * rate, 0x100002}, []byte("data"), uint32(2 * len(s)), s} {
		_ = binary.Write(&b, binary.LittleEndian, v)
	}
	return b.Bytes()
}

const window = rate / 50

// split cuts sound at its pauses.
func split(s sound) (words []sound) {
	var levels []float64
	for part := range slices.Chunk(s, window) {
		sum := 0.0
		for _, v := range part {
			sum += float64(v) * float64(v)
		}
		levels = append(levels, math.Sqrt(sum/window))
	}
	floor := max(60, slices.Max(append(levels, 0))/25)
	first, last := -1, 0
	for i, level := range append(levels, make([]float64, 12)...) {
		if level > floor {
			if last = i; first < 0 {
				first = i
			}
		} else if first >= 0 && i-last > 10 {
			if last-first > 4 {
				words = append(words, s[first*window:min(len(s), (last+1)*window)])
			}
			first = -1
		}
	}
	return words
}

// A shape is how the energy of a moment lies over the bands of speech.
type shape [14]float64

func shapes(s sound) (out []shape) {
	for at := 0; at+window <= len(s); at += window / 2 {
		var m shape
		for bin := 4; bin < 60; bin++ {
			var sum complex128
			for i, v := range s[at : at+window] {
				sum += cmplx.Rect(float64(v)*math.Sin(math.Pi*float64(i)/window), 2*math.Pi*float64(bin*i)/window)
			}
			m[bin/4-1] += cmplx.Abs(sum)
		}
		top := slices.Max(m[:]) + 1
		for i := range m {
			m[i] = math.Log(m[i]/top + 0.02)
		}
		out = append(out, m)
	}
	return out
}

// distance compares two words however their pace differs (dynamic time warping).
func distance(a, b []shape) float64 {
	row := slices.Repeat([]float64{math.Inf(1)}, len(b)+1)
	row[0] = 0
	for _, x := range a {
		diagonal := row[0]
		row[0] = math.Inf(1)
		for j, y := range b {
			cost := 0.0
			for k := range x {
				cost += math.Abs(x[k] - y[k])
			}
			diagonal, row[j+1] = row[j+1], cost+min(diagonal+cost, row[j], row[j+1])
		}
	}
	return row[len(b)] / float64(len(a)+len(b))
}

// recognise names each word in a sound by the nearest of the vocabulary.
func recognise(s sound) string {
	words, _ := vocabulary()
	known := map[string][]shape{}
	for name, w := range words {
		known[name] = shapes(w)
	}
	var names []string
	for _, w := range split(s) {
		heard, best, least := shapes(w), "", math.Inf(1)
		for name := range known {
			if d := distance(heard, known[name]); d < least {
				best, least = name, d
			}
		}
		names = append(names, best)
	}
	return strings.Join(names, " ")
}
