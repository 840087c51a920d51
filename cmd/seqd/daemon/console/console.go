// Package console is the page for people at the port for operators: who leads, which sequences end,
// who waits for whom, and what has happened. It shows, and changes nothing. Who may see it is for the
// caller to say, and what there is to see.
package console

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"html/template"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"
)

//go:embed page.html denied.html console.css console.js icon.svg
var files embed.FS

var templates = template.Must(template.ParseFS(files, "*.html"))

// Login is a role of SQL, and the password that somebody has typed.
type Login struct{ User, Password string }

// Denied is the error for a login that may not see the page. Text says why, for whoever asks.
type Denied struct {
	Text string
	// Again: another name or password may help.
	Again bool
}

func (d *Denied) Error() string { return d.Text }

// Console serves the page.
type Console struct {
	// Look returns what is to be seen from an address. Login is nil for the user who runs the server. The error is a
	// *Denied if the login may not see it.
	Look func(ctx context.Context, from net.Addr, login *Login) (*Data, error)
	// TLS tells whether the port serves TLS, so that others can log in.
	TLS bool

	counted samples
}

// lookTimeout bounds how long the page waits for what it shows.
const lookTimeout = 5 * time.Second

// Register has a port serve the page. own tells whether a request is that of the user who runs the
// server, and why not; encrypted whether it came by TLS.
func (c *Console) Register(mux *http.ServeMux, own func(*http.Request) error, encrypted func(*http.Request) bool) {
	mux.Handle("GET /{$}", http.RedirectHandler("/console", http.StatusFound))
	mux.HandleFunc("GET /console", func(w http.ResponseWriter, r *http.Request) {
		protect(w)
		var login *Login
		if why := own(r); why != nil {
			user, password, given := r.BasicAuth()
			if !encrypted(r) || !given {
				c.refuse(w, r, &Denied{Text: why.Error(), Again: encrypted(r)})
				return
			}
			login = &Login{user, password}
		}
		c.serve(w, r, login)
	})
	for _, name := range []string{"console.css", "console.js", "icon.svg"} {
		mux.HandleFunc("GET /console/"+name, func(w http.ResponseWriter, r *http.Request) {
			protect(w)
			http.ServeFileFS(w, r, files, name)
		})
	}
}

// protect keeps other sites from using the page, and the page from using anything but itself.
func protect(w http.ResponseWriter) {
	for name, value := range map[string]string{
		"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
			"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
		"Cross-Origin-Resource-Policy": "same-origin",
		"Cross-Origin-Opener-Policy":   "same-origin",
		"Referrer-Policy":              "no-referrer",
		"X-Content-Type-Options":       "nosniff",
		"Cache-Control":                "no-store",
	} {
		w.Header().Set(name, value)
	}
}

func (c *Console) serve(w http.ResponseWriter, r *http.Request, login *Login) {
	ctx, cancel := context.WithTimeout(r.Context(), lookTimeout)
	defer cancel()
	var from net.Addr = &net.TCPAddr{}
	if at, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		from = net.TCPAddrFromAddrPort(at)
	}
	data, err := c.Look(ctx, from, login)
	if err == nil && c.counted.none(data.Now) {
		// A first look has no rates yet: they need two.
		c.counted.add(data)
		time.Sleep(firstPause)
		data, err = c.Look(ctx, from, login)
	}
	var denied *Denied
	switch {
	case errors.As(err, &denied):
		c.refuse(w, r, denied)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		render(w, http.StatusOK, "page.html", newView(data, c.counted.add(data)))
	}
}

// refuse says who may see the page, and lets those try who could.
func (c *Console) refuse(w http.ResponseWriter, r *http.Request, why *Denied) {
	status := http.StatusForbidden
	if why.Again {
		status = http.StatusUnauthorized
		w.Header().Set("WWW-Authenticate", `Basic realm="seqd", charset="UTF-8"`)
	}
	page := struct {
		Why, Login string
		TLS        bool
	}{Why: strings.ToUpper(why.Text[:1]) + why.Text[1:] + ".", TLS: c.TLS}
	if c.TLS && !why.Again {
		page.Login = "https://" + r.Host + "/console"
	}
	render(w, status, "denied.html", page)
}

func render(w http.ResponseWriter, status int, name string, data any) {
	var b bytes.Buffer
	if err := templates.ExecuteTemplate(&b, name, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // who has gone does not need it
}

// Rates are counted over up to ratesOver. Older counts are of no use.
const (
	ratesOver  = 10 * time.Second
	firstPause = 250 * time.Millisecond
)

type sample struct {
	at                         time.Time
	values, statements, errors uint64
}

type rates struct{ values, statements, errors float64 }

// samples are the counters at the last looks, of whomever.
type samples struct {
	mu   sync.Mutex
	list []sample
}

func (s *samples) none(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list) == 0 || now.Sub(s.list[len(s.list)-1].at) > ratesOver
}

// add notes the counters, and returns how fast they have grown lately.
func (s *samples) add(d *Data) (r rates) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := sample{d.Now, d.Values, d.Statements, d.Errors}
	for len(s.list) > 0 && now.at.Sub(s.list[0].at) > ratesOver {
		s.list = s.list[1:]
	}
	if len(s.list) > 0 {
		if first := s.list[0]; now.at.Sub(first.at) >= firstPause/2 {
			seconds := now.at.Sub(first.at).Seconds()
			per := func(now, then uint64) float64 { return float64(now-min(now, then)) / seconds }
			r.values, r.statements = per(now.values, first.values), per(now.statements, first.statements)
			r.errors = per(now.errors, first.errors)
		}
	}
	if n := len(s.list); n == 0 || now.at.Sub(s.list[n-1].at) >= firstPause/2 {
		s.list = append(s.list, now)
	}
	return r
}
