package drawer

import (
	"bytes"
	"encoding/json"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

const place = "48.137N 11.575E"

// photographed is a JPEG that says where it was taken.
func photographed(t *testing.T) []byte {
	img := image.NewGray(image.Rect(0, 0, 900, 600))
	for i := range img.Pix {
		img.Pix[i] = uint8(i%900/4 + rand.N(30))
	}
	var b bytes.Buffer
	rig.Must(t, jpeg.Encode(&b, img, &jpeg.Options{Quality: 95}))
	return slices.Concat(b.Bytes()[:2], []byte{0xff, 0xfe, 0, byte(2 + len(place))}, []byte(place), b.Bytes()[2:])
}

func TestPhotosByCommandAndAPI(t *testing.T) {
	alice, bob := rig.Two(t)
	data, file := photographed(t), filepath.Join(t.TempDir(), "bridge.jpg")
	rig.Must(t, os.WriteFile(file, data, 0o600))
	alice.Run("photo", "bob", file, "--size", "small")
	_, err := alice.API.Login(alice.Ctx, alice.User, scenario.UserPassword)
	rig.Must(t, err)
	rig.Must(t, alice.API.Do(alice.Ctx, http.MethodPost, "/v1/photos?to=bob&name=ford.jpg", bytes.NewReader(data), nil))
	rig.Must(t, os.WriteFile(file, []byte(place), 0o600))
	alice.Refused("location metadata cannot be removed", "photo", "bob", file)

	var got wire.Messages
	bob.Poll("both photos", func() (bool, error) {
		err := json.Unmarshal([]byte(bob.Run("--json", "file", "list")), &got)
		return len(got.Messages) == 2 && got.Messages[0].File.Complete && got.Messages[1].File.Complete, err
	})
	for _, m := range got.Messages {
		came := bob.Run("file", "get", m.ID, "-o", "-")
		c, err := jpeg.DecodeConfig(strings.NewReader(came))
		if err != nil || c.Width != map[string]int{"bridge.jpg": 640, "ford.jpg": 900}[m.File.Name] || strings.Contains(came, place) || m.File.Preview == "" {
			t.Errorf("%+v is %d wide, or has the place: %v", m.File, c.Width, err)
		}
	}

	// The page does not open a kind that it does not know, and shows the preview.
	rig.Must(t, alice.API.Do(alice.Ctx, http.MethodPost, "/v1/photos?to=bob&name=ford.mp4&size=ready&preview="+strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(got.Messages[0].File.Preview), strings.NewReader("frames"), nil))
	s := bob.Phone()
	s.Tap("a.row", "alice")
	s.Must(s.Wait("the preview", rig.Visible("#messages .message", "ford.mp4")+`?.querySelector('img')?.naturalWidth === 160`))
	s.Judge("preview")
}
