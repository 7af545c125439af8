package mission

import (
	"cmp"
	"net/http"
	"slices"
)

func checkKeywords(words []string) error {
	if len(words) > MaxKeywords {
		return refuse(http.StatusBadRequest, "a request sets %d keywords at most", MaxKeywords)
	}
	for _, w := range words {
		if err := checkName("a keyword", w); err != nil {
			return err
		}
	}
	return nil
}

// requestedKeywords returns the keywords in the body of a PUT, and none for a DELETE.
func (c call) requestedKeywords() (words []string, err error) {
	if c.r.Method == http.MethodPut {
		err = c.body(&words)
	}
	return words, cmp.Or(err, checkKeywords(words))
}

func (c call) setKeywords() error {
	words, err := c.requestedKeywords()
	if err != nil {
		return err
	}
	return c.respondAfter(c.replaceKeywords(words))
}

// setContentKeywords sets the keywords of a mark or a file.
func (c call) setContentKeywords() error {
	words, err := c.requestedKeywords()
	if err != nil {
		return err
	}
	t, err := c.tree(c.ctx)
	t = t.where(func(n treeNode) bool { return n.uid == c.args[0] && n.kind != layerNode })
	if len(t) == 0 {
		return cmp.Or(err, errNoNode)
	}
	return t[0].save(placement{t[0].Layer, t[0].Order, words})
}

// replaceKeywords sets the mission's keywords. It writes only those that differ, so that keywords
// added on the other side of a partition survive.
func (c call) replaceKeywords(words []string) error {
	has, err := c.keywords()
	for _, w := range has {
		if err == nil && !slices.Contains(words, w) {
			err = c.erase(c.ctx, keywords, w)
		}
	}
	for _, w := range words {
		if err == nil && !slices.Contains(has, w) {
			err = c.put(c.ctx, keywords, w, struct{}{})
		}
	}
	return err
}

func (c call) keywords() ([]string, error) {
	list, err := liveRecords[struct{}](c.ctx, c.s, c.roomID(), c.space(keywords))
	words := []string{}
	for _, r := range list {
		words = append(words, r.Key)
	}
	slices.Sort(words)
	return words, err
}
