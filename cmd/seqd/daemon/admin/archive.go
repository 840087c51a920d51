package admin

import (
	"github.com/prometheus/client_golang/prometheus"

	"seqd/raftfsm/peer"
)

// Archive is this node's view of the archive.
type Archive struct {
	peer.ArchiveStatus
	// Lasts is the number of seconds until the first sequence has used its margin, if nothing more is archived. It is
	// +Inf if no sequence is in use. Database and Sequence name that sequence.
	Lasts              float64
	Database, Sequence string
}

func archiveDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("seqd_archive_"+name, help, nil, nil)
}

var (
	archiveAttachedDesc = archiveDesc("attached",
		"1 if the archive covers the cluster, otherwise 0. Absent without an archive.")
	archiveProblemDesc     = archiveDesc("problem", "1 if this node reports a problem with the archive, otherwise 0.")
	archiveUnavailableDesc = archiveDesc("unavailable",
		"1 if writes to the archive have failed for five seconds, otherwise 0.")
	archiveAgeDesc   = archiveDesc("age_seconds", "Seconds since the last successful write to the archive began.")
	archiveLastsDesc = archiveDesc("margin_seconds",
		"Estimated seconds until the first sequence stops if nothing more is archived; +Inf if none is in use.")

	archiveDescs = []*prometheus.Desc{
		archiveAttachedDesc, archiveProblemDesc, archiveUnavailableDesc, archiveAgeDesc, archiveLastsDesc,
	}
)

// collect emits the archive's metrics, or nothing if a is nil.
func (a *Archive) collect(emit func(d *prometheus.Desc, value float64, labels ...string)) {
	if a == nil {
		return
	}

	attached := a.State == peer.ArchiveAttached
	emit(archiveAttachedDesc, boolValue(attached))
	emit(archiveProblemDesc, boolValue(a.Problem != ""))

	if attached {
		emit(archiveUnavailableDesc, boolValue(a.Unavailable))
		emit(archiveAgeDesc, a.Age.Seconds())
		emit(archiveLastsDesc, a.Lasts)
	}
}
