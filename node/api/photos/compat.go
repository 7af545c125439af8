package photos

// Desk is the former name of Converter, which converts and sends photos and videos.
//
// Deprecated: use [Converter].
type Desk = Converter

// Deprecated: use [NewConverter].
func NewDesk() Converter { return NewConverter() }
