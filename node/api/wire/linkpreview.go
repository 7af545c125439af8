package wire

// A LinkPreview is the body and the response of POST /v1/link-preview. In the request, Text
// contains a web address. In the response, it is the preview to put below that text.
type LinkPreview struct {
	Text string `json:"text"`
}
