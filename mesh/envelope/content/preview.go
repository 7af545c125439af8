package content

// MaxPreview is the largest preview of a file, in bytes. The preview is part of the message, so
// it arrives before the file.
const MaxPreview = 4 << 10

// previewOf returns jpeg, or "" if it is too large. The file is valid without a preview.
func previewOf(jpeg []byte) string {
	if len(jpeg) > MaxPreview {
		return ""
	}
	return string(jpeg)
}
