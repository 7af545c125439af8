package enrol

import (
	"fmt"
	"net/url"
	"strings"
)

// Link returns a URL that makes ATAK 5.1 or later enrol and connect.
func Link(host string, streamPort uint16, user, password string) string {
	escape := func(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
	return fmt.Sprintf("tak://com.atakmap.app/enroll?host=%s&username=%s&token=%s", escape(fmt.Sprintf("%s:%d", host, streamPort)), escape(user), escape(password))
}

// ITAK returns the text of a QR code for iTAK, which then asks for the name and password.
func ITAK(node, host string, streamPort uint16) string {
	return fmt.Sprintf("%s,%s,%d,ssl", strings.ReplaceAll(node, ",", " "), host, streamPort)
}
