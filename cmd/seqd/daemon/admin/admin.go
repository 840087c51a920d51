// Package admin is the port for whoever runs the server: metrics for Prometheus, what a
// load balancer asks, the console, and Go's profiles. It knows nothing of the server but what it is
// told in a State; it changes nothing.
package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"seqd/cmd/seqd/daemon/console"
	"seqd/protocol/accept"
	"seqd/protocol/loopback"
)

// State is how the server is doing at a moment.
type State struct {
	Term, LastIndex, Commit, Applied, Snapshot uint64
	Leader                                     string // node ID, "" if unknown
	Leads                                      bool   // this node leads, and serves
	Lease                                      bool   // it may hand out values from memory now
	Stalled                                    bool   // it waits for disk space
	Silence                                    time.Duration
	Trouble                                    string // why the cluster gets nothing done, "" if it does

	Sessions, Pending    int
	Accepted             uint64 // connections, since the start
	Statements, Values   uint64 // since the start
	Errors               map[string]uint64
	LogEntries, LogBytes int64 // written since the start
	LogSyncs             int64
	Refills, Reserved    uint64 // reservations made as leader, and the values in them
	// TableBytes is what the rows of all tables take, and TableLimit what they may take; 0: there is no
	// limit.
	TableBytes, TableLimit int64
	// Sequences returns those that end soon, the fullest and the busiest, and how many end soon. Only a leader has
	// them. It takes long if many are in use, so /readyz does not ask. It is nil while the server starts.
	Sequences   func() (list []Sequence, ending int)
	ending      int   // what Sequences has told a scrape
	MemoryLimit int64 // what the machine has for the process
	// DiskFree and DiskSize are those of the data folder's file system; DiskSize 0: there is none.
	DiskFree, DiskSize uint64
	Followers          []Follower    // of this node as the leader
	Certificates       []Certificate // that this node shows
}

// Follower is another node, as the leader knows it.
type Follower struct {
	Node    string
	Answers bool
	Behind  uint64 // entries of the log
}

// Certificate is one of the node's own.
type Certificate struct {
	For  string // clients or cluster
	Ends time.Time
}

// Sequence is how full a sequence is.
type Sequence struct {
	Database, Schema, Name string
	Used                   float64 // the share that is gone
	Left                   uint64
	PerSecond              float64
	Lasts                  time.Duration // until no value is left; 0: nobody can tell
	Ending                 bool          // it is past a threshold
	Ended                  bool          // no value is left
}

// Config is what a Server needs.
type Config struct {
	Version string
	State   func() State
	// TurnedAway hears of those who asked for what is the server's own user's.
	TurnedAway func(from string, why error)
	Logger     *slog.Logger
	// Console is the page for people; nil: there is none.
	Console *console.Console
	// TLS is the configuration for a new connection; nil: the port is in the clear only.
	TLS func() *tls.Config
}

// Server is the port.
type Server struct {
	http   *http.Server
	writes prometheus.Histogram
	tls    func() *tls.Config // nil: in the clear only
}

// silenceMax is how long a node may hear nothing from a leader before it says that it is not
// ready. An election takes less, so that load balancers send no client away for one.
const silenceMax = 5 * time.Second

// New returns a Server that does not listen yet.
func New(c Config) *Server {
	s := &Server{writes: prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "seqd_log_write_seconds", Help: "Time of a write to the Raft log, made durable.",
		Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18), // to 6.5 s
	})}
	r := prometheus.NewRegistry()
	r.MustRegister(s.writes, collector{c}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(r, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { ready(w, c.State()) })
	for path, h := range map[string]http.HandlerFunc{
		"": pprof.Index, "cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		mux.Handle("GET /debug/pprof/"+path, own(h, c.TurnedAway))
	}
	if c.Console != nil {
		c.Console.Register(mux, func(r *http.Request) error { return here(r, c.TurnedAway) }, encrypted)
	}
	if c.TLS != nil {
		s.tls = browsers(c.TLS)
	}
	// No time limit on an answer: a profile takes as long as was asked for.
	s.http = &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
		ConnContext: withConnection, ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug)}
	return s
}

// LogWritten hears of a write to the Raft log.
func (s *Server) LogWritten(d time.Duration) { s.writes.Observe(d.Seconds()) }

// Serve answers until Close.
func (s *Server) Serve(l net.Listener) error {
	if s.tls != nil {
		l = listener{l, s.tls}
	}
	if err := s.http.Serve(accept.ForHTTP(l)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close ends it: answers that are under way get a moment.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := s.http.Shutdown(ctx); err != nil {
		return s.http.Close() // a profile
	}
	return nil
}

// userTimeout is how long it may take to know who asks.
const userTimeout = time.Second

// trust returns nil if a request comes from the user who runs the server, or from root.
func trust(r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), userTimeout)
	defer cancel()
	return loopback.Trust(ctx, socket(r))
}

// own lets only those in who can read the memory of the process anyway, for that is what
// profiles and command lines tell of: the user who runs it, and root.
func own(h http.HandlerFunc, turnedAway func(string, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := trust(r); err != nil {
			turnedAway(r.RemoteAddr, err)
			http.Error(w, "no profiles: "+err.Error(), http.StatusForbidden)
			return
		}
		if !encrypted(r) && borrowed(r) {
			http.Error(w, "no profiles: "+errName.Error(), http.StatusForbidden)
			return
		}
		h(w, r)
	})
}

// errName is the error for a page that calls this machine by a name of its own.
var errName = errors.New("the page was asked for by a name that others may have given to this machine; " +
	"use 127.0.0.1 or localhost")

// here is trust for a page that is read in a browser. The browser belongs to the user, but what runs in
// it comes from anywhere: a site whose name leads to this machine could read all that its user may. So
// only names count that nobody can give.
func here(r *http.Request, turnedAway func(string, error)) error {
	if err := trust(r); err != nil {
		var stranger *loopback.Stranger
		if errors.As(err, &stranger) && !encrypted(r) {
			turnedAway(r.RemoteAddr, err)
		}
		return err
	}
	host, ip := asked(r)
	if host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return errName
	}
	return nil
}

// asked returns the name by which a request calls this machine, and its address if that is what it is.
func asked(r *http.Request) (host string, ip net.IP) {
	host = r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return host, net.ParseIP(strings.Trim(host, "[]"))
}

// borrowed tells whether a site may have given this machine the name in a request, and so have a browser ask.
// An address is no such name, nor is the machine's own. By TLS the certificate proves the name.
func borrowed(r *http.Request) bool {
	host, ip := asked(r)
	own, err := os.Hostname()
	return ip == nil && host != "" && !strings.EqualFold(host, "localhost") && (err != nil || !strings.EqualFold(host, own))
}

// ready tells whether clients are well served here.
func ready(w http.ResponseWriter, s State) {
	switch {
	case s.Stalled:
		http.Error(w, "the log waits for disk space", http.StatusServiceUnavailable)
	case s.Trouble != "":
		http.Error(w, s.Trouble, http.StatusServiceUnavailable)
	case s.Leads:
		fmt.Fprintln(w, "ok: leads")
	case s.Silence > silenceMax:
		http.Error(w, "nothing was heard of a leader for "+heard(s.Silence), http.StatusServiceUnavailable)
	case s.Leader == "":
		fmt.Fprintln(w, "ok: waits for an election")
	default:
		fmt.Fprintf(w, "ok: follows %s\n", s.Leader)
	}
}

func heard(d time.Duration) string {
	if d > 1000*time.Hour {
		return "as long as the node runs"
	}
	return d.Round(time.Second).String()
}
