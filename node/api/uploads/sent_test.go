package uploads

import (
	"bytes"
	"testing"
	"time"
)

func TestASentUploadEndsWithItsMessage(t *testing.T) {
	for name, end := range map[string]func(f *Folder, alive *bool){
		"sweep":   func(f *Folder, alive *bool) { *alive = false; f.Sweep(time.Now()) },
		"request": func(f *Folder, alive *bool) { *alive = false; upload(t, f, alice, "a") },
		"restart": func(f *Folder, _ *bool) { upload(t, In(f.dir, 0), alice, "a") },
		"age":     func(f *Folder, _ *bool) { f.Sweep(time.Now().Add(2 * Lifetime)) },
	} {
		f, alive := folder(t), true
		u := upload(t, f, alice, "a")
		if err := u.Append("0", bytes.NewReader(file)); err != nil {
			t.Fatal(err)
		}
		u.Sent(func() bool { return alive })
		if f.Sweep(time.Now()); upload(t, f, alice, "a").Have() != u.Size {
			t.Fatal("the upload of a live message is gone")
		}
		if end(f, &alive); u.Have() != 0 {
			t.Errorf("%s: the upload stays", name)
		}
	}
}
