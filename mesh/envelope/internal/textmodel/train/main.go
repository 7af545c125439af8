// Train fits weights for package textmodel by logistic regression. It reads one text a line
// from standard input and writes the weights to standard output.
//
// The released weights are frozen. Others need a body form of their own: see COMPACT.md.
package main

import (
	"bytes"
	"io"
	"log"
	"math"
	"math/rand/v2"
	"os"

	"outrider/mesh/envelope/internal/textmodel"
)

// limit is the largest weight that fits a byte, in bits.
const limit = 127.0 / 16

func main() {
	corpus, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	texts := bytes.Split(bytes.TrimSpace(corpus), []byte("\n"))
	weights, random := make([]float64, textmodel.Size), rand.New(rand.NewPCG(1, 1))
	for _, rate := range []float64{0.05, 0.012} {
		for _, i := range random.Perm(len(texts)) {
			learn(weights, texts[i], rate)
		}
	}
	out := make([]byte, len(weights))
	for i, w := range weights {
		out[i] = byte(int8(math.Round(16 * min(max(w, -limit), limit))))
	}
	if _, err := os.Stdout.Write(out); err != nil {
		log.Fatal(err)
	}
}

// learn takes one step of gradient descent for each bit of a text.
func learn(weights []float64, text []byte, rate float64) {
	var c textmodel.Context
	for _, b := range append(bytes.Clone(text), textmodel.End) {
		partial := uint64(1)
		for _, shift := range textmodel.BitOrder {
			at := c.Indexes(partial)
			bit := b >> shift & 1
			sum := 0.0
			for _, i := range at {
				sum += weights[i]
			}
			step := rate * (float64(bit) - 1/(1+math.Exp(-sum*math.Ln2)))
			for _, i := range at {
				weights[i] += step
			}
			partial = partial<<1 | uint64(bit)
		}
		c.Add(b)
	}
}
