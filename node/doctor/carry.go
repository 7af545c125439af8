package doctor

import "context"

// checkCarry reports problems of the last sync with a USB drive, because the person who carries
// the drive may have missed the command's output.
func checkCarry(_ context.Context, e Env) (out []Finding) {
	c := e.Running.Carry
	when := c.Ended.Local().Format("2006-01-02 15:04")
	if c.Full {
		out = append(out, found("carry-full", "when", when))
	}
	if c.Damaged {
		out = append(out, found("carry-damaged", "when", when))
	}
	return out
}
