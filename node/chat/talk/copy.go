package talk

import "outrider/mesh/envelope/content"

// ExportMarks returns all flags, for a newly linked device.
func ExportMarks(mk *Marks) (bodies [][]byte) {
	for name := range mk.recs.Records(recMark) {
		if rec, m := mk.read(name); m.Turn > 0 {
			bodies = append(bodies, rec.Body)
		}
	}
	return bodies
}

// ImportMarks stores those of another device's flags that are newer than this one's.
func ImportMarks(mk *Marks, bodies [][]byte) error {
	for _, body := range bodies {
		m, err := content.ParseMark(body)
		if err != nil || m.Turn <= mk.get(m.Kind, m.In, m.Of).Turn || !mk.fits(m) {
			continue
		}
		if err := mk.write(m, false); err != nil {
			return err
		}
	}
	return nil
}
