package doctor

import (
	"encoding/json"
	"io"
)

// WriteJSON writes the reports as an indented JSON array.
func WriteJSON(out io.Writer, reports []*Report) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(reports)
}
