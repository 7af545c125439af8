package deeplink

// CanonicalPassword returns a generated six-word password (see Words) in its original spelling,
// however it was typed. It returns any other password unchanged.
func CanonicalPassword(password []byte) []byte { return canonicalPassword(password) }
