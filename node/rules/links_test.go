package rules

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/policy"
)

// A field that is added to the policy fails here until the preview of a config link shows it.
func TestPreviewShowsEveryField(t *testing.T) {
	bookkeeping := []string{"Group", "Sequence", "Supersedes", "Pushed", "NotBefore", "Expires", "MaxAge", "Reach", "Number"} // the last two are tried below
	base := policy.Config{Switches: policy.Allowed}
	changed := base
	var try func(name string, v reflect.Value)
	try = func(name string, v reflect.Value) {
		switch kind := v.Kind(); {
		case kind == reflect.Struct:
			for i := range v.NumField() {
				if f := v.Type().Field(i); f.IsExported() && !slices.Contains(bookkeeping, f.Name) {
					try(f.Name, v.Field(i))
				}
			}
			return
		case kind == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fallthrough
		case kind == reflect.Array:
			try(name, v.Index(0))
			return
		case kind == reflect.Bool:
			v.SetBool(!v.Bool())
		case kind == reflect.String:
			v.SetString("x")
		case v.CanUint():
			v.SetUint(v.Uint() + 1)
		default:
			v.SetInt(v.Int() + int64(time.Hour) + 1)
		}
		if len(differences(base, changed, identity.UserID.String)) == 0 {
			t.Errorf("the preview does not show %s", name)
		}
		changed = base
	}
	try("", reflect.ValueOf(&changed).Elem())
	granted, barred := base, base
	granted.SetReach(identity.UserID{1}, policy.AnyNode)
	barred.SetReach(identity.UserID{1}, policy.NoNode)
	if got := differences(barred, granted, identity.UserID.String); len(got) != 1 {
		t.Errorf("an operator's new reach is shown as %v, want one change", got)
	}
	if list := differences(base, base, identity.UserID.String); list != nil {
		t.Errorf("equal policies differ in %v", list)
	}
}
