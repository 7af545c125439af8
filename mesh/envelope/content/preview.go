package content

// MaxPreview is the most bytes of a file's preview. It is in the message, which comes before the file.
const MaxPreview = 4 << 10

// previewOf leaves out a preview that is too large: the file is good without.
func previewOf(jpeg []byte) string {
	if len(jpeg) > MaxPreview {
		return ""
	}
	return string(jpeg)
}
