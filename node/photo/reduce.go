package photo

// reductions are the longer sides and JPEG qualities that Reduced tries, the best first. Below a
// quality of 25, blocks hide more detail than a smaller size does.
var reductions = []struct{ side, quality int }{
	{640, 50}, {640, 35}, {640, 25}, {560, 25}, {480, 25}, {420, 25}, {360, 25}, {320, 25}, {280, 25}, {240, 25}, {160, 25},
}

// Reduced returns a copy of a photo for slow paths: a JPEG of at most maxBytes, without
// metadata. It returns nil for a video, and for a photo that could not be decoded.
func (m *Made) Reduced(maxBytes int) []byte {
	if m.small == nil {
		return nil
	}
	for _, r := range reductions {
		if data := encode(shrunk(m.small, r.side), r.quality); len(data) <= maxBytes {
			return data
		}
	}
	return nil
}
