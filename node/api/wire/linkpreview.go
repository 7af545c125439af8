package wire

// A LinkPreview is a text with a web address; in the answer, the lines to put below it.
type LinkPreview struct {
	Text string `json:"text"`
}
