package dumprules

// Header recognizes the SET statements with which pg_dump and each connection of pg_restore begin. Every version since
// PostgreSQL 8.2 sets standard_conforming_strings, check_function_bodies and client_min_messages, in this order.
// Drivers and migrations set some of these too, but not one after another. The value is the number of parameters seen.
type Header byte

var headerParameters = [...]string{"standard_conforming_strings", "check_function_bodies", "client_min_messages"}

// Set records that the client has set a parameter, and reports whether this completes the header.
func (h *Header) Set(name string) bool {
	switch name {
	case headerParameters[*h]:
		*h = (*h + 1) % Header(len(headerParameters))
		return *h == 0
	case headerParameters[0]:
		*h = 1
	case "role", "search_path", "xmloption": // Some versions set these in between.
	default:
		*h = 0
	}

	return false
}
