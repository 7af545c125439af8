package stream

// CheckName is the TLS server name with which a health check connects to the bridge. The bridge
// does not count such a connection as a rejected client if it comes from its own machine.
const CheckName = "health-check.invalid"
