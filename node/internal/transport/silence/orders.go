package silence

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"outrider/node/api/wire"
	"outrider/store/keep"
)

// An order is one period of silence.
type order struct {
	wire.Silence
	RadiosOnly bool `json:"radios_only,omitempty"`

	ends time.Time // on the monotonic clock
}

// current has the time that is left, rounded up.
func (o order) current() order {
	o.ForS = max(int64((time.Until(o.ends)+time.Second-1)/time.Second), 1)
	return o
}

// orders add up: a link is silent while any covers it. A list is never changed in place.
type orders []order

func (all orders) cover(link string) bool {
	return slices.ContainsFunc(all, func(o order) bool { return o.Covers(link) })
}

func (all orders) coverInterfaces() bool {
	return slices.ContainsFunc(all, func(o order) bool { return !o.RadiosOnly })
}

// with adds an order, in place of one for the same links.
func (all orders) with(n order) orders {
	same := func(o order) bool { return slices.Equal(o.Links, n.Links) && slices.Equal(o.Except, n.Except) }
	return append(slices.DeleteFunc(slices.Clone(all), same), n)
}

// without releases links.
func (all orders) without(links []string) (out orders) {
	for _, o := range all {
		if len(o.Links) == 0 {
			o.Except = set(slices.Concat(o.Except, links))
		} else {
			o.Links = slices.DeleteFunc(slices.Clone(o.Links), func(l string) bool { return slices.Contains(links, l) })
			if len(o.Links) == 0 {
				continue
			}
		}
		out = append(out, o)
	}
	return out
}

func (all orders) running() orders {
	return slices.DeleteFunc(slices.Clone(all), func(o order) bool { return time.Until(o.ends) <= 0 })
}

func set(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// afterDamage is the silence of a node that was silent and no longer knows where or for how long.
const afterDamage = 24 * time.Hour

// load returns usable orders even with an error.
func load(path string, shelf *keep.Shelf) (all orders, err error) {
	raw, _, err := keep.Read(path, func(b []byte) error { return json.Unmarshal(b, new(orders)) }, shelf)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &all)
	}
	if err != nil {
		return orders{{ends: time.Now().Add(afterDamage)}}, err
	}
	for i, o := range all {
		all[i].ends = time.Now().Add(time.Duration(o.ForS) * time.Second)
	}
	return all, nil
}

func (all orders) save(path string) error {
	if len(all) == 0 {
		return keep.Remove(path)
	}
	var left orders
	for _, o := range all {
		left = append(left, o.current())
	}
	raw, err := json.Marshal(left)
	if err != nil {
		return err
	}
	return keep.Write(path, raw)
}
