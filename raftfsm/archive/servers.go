package archive

import (
	"slices"
	"strings"
	"sync"
)

// This file reports what the operator should know about PostgreSQL's servers while the archive works.

// lasting is the number of consecutive surveys after which a failure is more than a restart or a short overload.
const lasting = 3

// silence is a node's record of the listed hosts that it cannot read. Commits would stop after a failover to one of
// them.
//
// A host that is down is only logged, because nothing fails over to it, and it is normal after a failover. A host is a
// problem if it rejects the node, or if it has not answered once since the process started with a new URL.
type silence struct {
	mu       sync.Mutex
	surveyed bool
	never    []string // The hosts that have been silent in every survey.
	surveys  int      // Consecutive surveys with a silent host.
	suspect  int      // Consecutive surveys with a host that is a problem.
	problem  error
}

// noteSilence records a successful survey. It must be called only for periodic ones, which are seconds apart.
func (a *Archiver) noteSilence(v view) {
	if a.silence.note(v, a.settings.changed.Load()) {
		a.Logger.Warn("cannot use a server of the archive", logArgs(a.target(), errUnusableHost(v.failure))...)
	}
}

// note counts a survey, and updates the problem. It reports whether the count of surveys with a silent host, or with a
// host that is a problem, has just reached "lasting". The parameter "changed" is settings.changed: the node's URL was
// new to the cluster.
func (s *silence) note(v view, changed bool) (becameLasting bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.surveyed {
		s.surveyed = true
		s.never = slices.Clone(v.silent)
	}
	s.never = slices.DeleteFunc(s.never, func(host string) bool { return !slices.Contains(v.silent, host) })

	if len(v.silent) > 0 {
		s.surveys++
	} else {
		s.surveys = 0
	}

	newHostIsSilent := changed && len(s.never) > 0
	if len(v.rejected) > 0 || newHostIsSilent {
		s.suspect++
	} else {
		s.suspect = 0
	}

	s.problem = nil
	if s.suspect >= lasting {
		s.problem = errUnusableHost(v.failure)
	}

	return s.surveys == lasting || s.suspect == lasting
}

// state reports whether the next survey should come soon, to confirm or to end a problem, and returns that problem.
func (s *silence) state() (suspect bool, problem error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspect > 0, s.problem
}

// warnOfServers logs what the operator should know about a survey, and publishes or clears progress.second. The leader
// has chosen c from that survey; c is zero if it has chosen no copy.
func (w *writer) warnOfServers(h history, v view, c candidate) {
	a := w.a
	if names := strings.Join(c.Publications, ","); names != "" {
		a.warnOnce(names, "a publication includes the archive's table", "archive", a.target(), "publication", names,
			"effect", "subscribers that lack the table stop replicating, "+
				"and the others receive password verifiers and secrets",
			"remedy", "move the archive to a database of its own (docs/archive.md), "+
				"or publish a list of tables without seqd_archive")
	}

	chosePrimary := c.Server != "" && c.primary()
	if chosePrimary && c.Origin.Timeline == 0 {
		a.warnOnce(c.Server, "cannot read PostgreSQL's timeline", "server", c.Server,
			"effect", "every restore from the archive starts on hold",
			"remedy", "grant the role EXECUTE on pg_current_wal_lsn and pg_walfile_name")
	}

	message, second := h.secondPrimary(v, c)
	before := w.progress.Load().second
	if second != nil && (before == nil || before.Error() != second.Error()) {
		a.Logger.Warn(message, logArgs(a.target(), second)...)
	}
	if second != nil || before != nil {
		w.update(func(p *progress) { p.second = second })
	}
}

// secondPrimary describes a writable copy beside the chosen one, as a message for the server log and as an error.
func (h history) secondPrimary(v view, chosen candidate) (message string, err error) {
	if chosen.Server == "" {
		return "", nil
	}

	for _, other := range v.where(candidate.writable) {
		// The hold of a restore has already allowed for the records that a failover lost.
		expected := other.cluster == h.Replaced && h.Doubted && other.written <= chosen.began()

		switch {
		case h.related(other) && h.rival(other, v) && !expected:
			return "another cluster is using a copy of the archive", errRival(other)
		case other.Origin.Differs(chosen.Origin):
			message = "more than one server of the archive is writable"
			err = errTwoPrimaries(chosen, other)
		}
	}

	return message, err
}
