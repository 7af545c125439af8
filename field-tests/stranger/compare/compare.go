// Package compare checks that the independent implementation in package stranger computes the
// same room state as the product. It is a separate package because not even the stranger's
// tests may import the product.
package compare
