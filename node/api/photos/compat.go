package photos

// Deprecated: use [Converter].
type Desk = Converter

// Deprecated: use [NewConverter].
func NewDesk() Converter { return NewConverter() }
