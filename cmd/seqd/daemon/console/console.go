// Package console implements the read-only web console on the admin port. It shows the nodes, sequence exhaustion,
// lock waits and recent events. The caller provides the data and decides who may see it.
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

// Login is the SQL role name and password from an HTTP Basic authentication header.
type Login struct{ User, Password string }

// Denied is the error for a request that may not see the page. Text is the reason that is shown to the user.
type Denied struct {
	Text string
	// If the field Again is true, the browser prompts for a user name and password. It is set if a different login
	// could succeed.
	Again bool
}

func (d *Denied) Error() string { return d.Text }

// Console serves the page.
type Console struct {
	// Fetch returns the page's data for a request from the given address. The login is nil if the request comes
	// from the OS user who runs the server. If the login is not allowed to see the page, the error is a *Denied.
	Fetch func(ctx context.Context, from net.Addr, login *Login, q Query) (*Data, error)
	// TLS reports whether the port supports TLS, which password logins require.
	TLS bool

	counted samples
}

// fetchTimeout is the timeout for collecting the page's data.
const fetchTimeout = 5 * time.Second

// Register adds the console's routes to mux. The first callback checks that a request comes from the OS user who
// runs the server. It returns nil if so, and otherwise an error with the reason. The second callback reports
// whether a request arrived over TLS.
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

// protect sets security headers. They stop other sites from embedding the page, and stop the page from loading
// external resources.
func protect(w http.ResponseWriter) {
	for name, value := range map[string]string{
		"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
			"connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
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
	var from net.Addr = &net.TCPAddr{}
	if at, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		from = net.TCPAddrFromAddrPort(at)
	}

	q := parseQuery(r.URL.Query())
	fetch := func() (*Data, error) { // With too little time left, all nodes would seem unreachable.
		ctx, cancel := context.WithTimeout(r.Context(), fetchTimeout)
		defer cancel()
		return c.Fetch(ctx, from, login, q)
	}

	data, err := fetch()
	if err == nil && c.counted.none(data.Now) {
		// A rate is computed from two readings of the counters, but there is no recent earlier reading. Record this
		// one, pause briefly, and fetch the data again.
		c.counted.add(data)
		time.Sleep(firstPause)
		data, err = fetch()
	}

	var denied *Denied
	switch {
	case errors.As(err, &denied):
		c.refuse(w, r, denied)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		render(w, http.StatusOK, "page.html", newPage(data, q, c.counted.add(data)))
	}
}

// refuse renders the access denied page, with a login prompt or an HTTPS link if logging in could help.
func (c *Console) refuse(w http.ResponseWriter, r *http.Request, why *Denied) {
	status := http.StatusForbidden
	if why.Again {
		status = http.StatusUnauthorized
		w.Header().Set("WWW-Authenticate", `Basic realm="seqd", charset="UTF-8"`)
	}

	data := struct {
		Why, Login string
		TLS        bool
	}{Why: strings.ToUpper(why.Text[:1]) + why.Text[1:] + ".", TLS: c.TLS}
	if c.TLS && !why.Again {
		data.Login = "https://" + r.Host + "/console"
	}

	render(w, status, "denied.html", data)
}

func render(w http.ResponseWriter, status int, name string, data any) {
	var b bytes.Buffer
	if err := templates.ExecuteTemplate(&b, name, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // An error means that the client has disconnected.
}

// ratesOver is the longest period over which the page's rates are averaged. A rate needs two readings of the
// counters. If there is no recent reading, the console takes two, and waits for firstPause in between.
const (
	ratesOver  = 10 * time.Second
	firstPause = 250 * time.Millisecond
)

type sample struct {
	at                         time.Time
	values, statements, errors uint64
}

type rates struct{ values, statements, errors float64 }

// samples holds the readings of the server's counters from recent page loads, by any browser. The page's rates are
// computed from them.
type samples struct {
	mu   sync.Mutex
	list []sample
}

func (s *samples) none(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list) == 0 || now.Sub(s.list[len(s.list)-1].at) > ratesOver
}

// add records the counters in d and returns their recent rates per second.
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
