package archive

import (
	"slices"

	"seqd/raftfsm/archive/attachment"
)

const drillStep = "a drill restores the archive on the second host"

// next returns the successors of a world.
func (m model) next(from world) (steps []step) {
	var s step
	steps = make([]step, 0, 16)
	try := func(what string, faults uint8, possible func(*world) bool) {
		s = step{world: from, what: what}
		s.faults += faults
		if s.faults <= m.faults && possible(&s.world) && s.now <= 1+2*m.appends &&
			s.restarts <= 1 && int(s.marks) < len(s.backup.ends) {
			steps = append(steps, s)
		}
	}

	for i, who := range []string{"the first process ", "the second process "} {
		if !from.processes[i].up {
			continue
		}

		try(who+"returns a value", 0, func(w *world) bool { return m.allocate(w, &w.processes[i], &s.violation) })
		try(who+"reads the archive", 0, func(w *world) bool { return m.read(w, &w.processes[i], false, &s.violation) })
		if m.history(&from.processes[i], false).writing {
			try(who+"reads the archive after a pause", 0, func(w *world) bool {
				return m.read(w, &w.processes[i], true, &s.violation)
			})
		}

		try(who+"appends its log", 0, func(w *world) bool { return m.write(w, &w.processes[i], true) })
		try(who+"appends only a part of its log", 0, func(w *world) bool { return m.write(w, &w.processes[i], false) })
		try(who+"restarts", 1, func(w *world) bool { return m.restart(w, &w.processes[i], false) })
		try(who+"fails over to a follower", 1, func(w *world) bool { return m.restart(w, &w.processes[i], true) })
	}

	try("the first process detaches", 1, (*world).detach)
	try("the first disk is copied", 0, (*world).copyDisk)
	try("the second process starts from that copy", 1, (*world).startCopy)
	try("the second process restores the archive", 1, m.restore)

	if slices.Contains(m.after, drillStep) {
		try(drillStep, 1, (*world).rehearse)
	}

	try("the standby catches up", 0, (*world).replicate)
	try("the standby is promoted", 1, (*world).promote)
	for i, who := range []string{"the first host ", "the second host "} {
		try(who+"crashes", 1, func(w *world) bool { return w.setUp(i, false) })
		try(who+"boots", 0, func(w *world) bool { return w.setUp(i, true) })
	}

	return steps
}

// setUp starts or stops a host. A leader that loses its connection reads the archive again.
func (w *world) setUp(host int, up bool) bool {
	h := &w.hosts[host]
	changes := h.up != up
	h.up = up
	h.restarted = true

	for i := range w.processes {
		if p := &w.processes[i]; int(p.at) == host+1 {
			p.at = 0
			p.tip = 0
			p.arrived = 0
			p.owed = 0
		}
	}

	return changes
}

func (w *world) replicate() bool {
	primary := &w.hosts[0]
	standby := &w.hosts[1]
	standby.tip, standby.restarted = primary.tip, standby.restarted && standby.tip == primary.tip
	return primary.up && standby.up && standby.timeline == 0
}

func (w *world) promote() bool {
	standby := &w.hosts[1]
	possible := standby.up && standby.timeline == 0
	standby.timeline = 2
	return possible
}

func (w *world) copyDisk() bool {
	possible := w.backup.index == 0 && !w.processes[1].up && w.processes[0].phase == attachment.Attached
	w.backup = w.processes[0].modelDisk
	return possible
}

// startCopy omits a copy that was made after the last append, which is a remaining risk.
func (w *world) startCopy() bool {
	possible := !w.processes[1].up && w.backup.index != 0 && w.backup.wrote < w.processes[0].wrote
	w.processes[1] = modelProcess{modelDisk: w.backup, up: true, outdated: true}
	w.backup = modelDisk{}
	return possible
}

func (m model) restart(w *world, p *modelProcess, followed bool) bool {
	w.restarts++
	possible := p.followed || !followed
	*p = modelProcess{modelDisk: p.modelDisk, up: true, followed: followed, outdated: p.outdated, knows: p.knows}

	if m.forgetsSuperseded && p.phase == attachment.Superseded {
		p.phase = attachment.Detached
	}

	return possible
}

// log adds an entry to the log.
func (p *modelProcess) log() {
	p.index++
	if p.marked {
		p.ends[p.mark] = p.index
	}
}

func (m model) allocate(w *world, p *modelProcess, violation *string) bool {
	g := grounds{
		decided:    true,
		polled:     true,
		verified:   p.verified || m.trustsDisk,
		unreadable: !w.hasPrimary(),
		phase:      p.phase,
		leads:      true,
		hasStore:   true,
		named:      true,
		followed:   p.followed,
	}
	limit := p.covered
	if p.phase == attachment.Detached {
		limit += 2 // Nothing limits a detached cluster, but the model must be finite.
	}
	if g.verdict() != permitted || p.onHold || p.value >= limit {
		return false
	}

	p.log()
	p.value++
	p.followed = true
	switch {
	case p.knows:
		*violation = "the cluster serves, although it knows that it is outdated"
	case w.returned&(1<<p.value) != 0 && !w.excused:
		*violation = "a value is returned again"
	}

	w.returned |= 1 << p.value
	return true
}

// read is writer.attempt.
func (m model) read(w *world, p *modelProcess, paused bool, violation *string) bool {
	v, ok := w.view()
	if !ok || p.phase == attachment.Fenced || p.phase == attachment.Superseded {
		return false
	}

	h := m.history(p, paused)
	all := v
	if m.trustsAnyAppend && v.has(h.current) {
		h.writing = true
	}
	if m.usesFirstHost {
		v.copies = v.where(candidate.primary)[:1]
		h.Origin = attachment.Origin{}
	}

	c, err := h.choose(v)
	if err != nil {
		return false
	}

	switch h.judge(c) {
	case fences:
		likeReplaced := w.drill && (paused || !p.followed)
		if !p.outdated && !w.excused && !likeReplaced {
			*violation = "a healthy cluster is fenced"
		}
		p.phase = attachment.Fenced
		p.knows = true
	case supersedes:
		p.phase = attachment.Superseded
		p.knows = true
	case closable:
		p.verified = true
	case usable:
		w.excused = w.excused || (p.outdated && w.hidesEvidence(p, all, c))
		if !p.marked {
			w.marks++
			p.mark = w.marks
			p.marked = true
			p.log()
		}
		s := h.stampFor(c, int64(w.now+1), uint64(p.archived), uint64(p.index))
		p.at = int8(c.Server[0]-'a') + 1
		p.tip = uint8(c.Number)
		p.arrived = uint8(s.arrived)
		p.owed = uint8(s.owed)
	}

	return true
}

// hidesEvidence reports a remaining risk: an outdated cluster is not fenced if it goes on with its own server or a
// promoted standby, while the records that it lacks are lost, unreachable, or on a branch that began while it was
// still writing.
func (w *world) hidesEvidence(p *modelProcess, v view, chosen candidate) bool {
	h := model{}.history(p, true)
	shown := slices.ContainsFunc(v.copies, func(c candidate) bool {
		return h.ahead(c) && (c.began() >= h.wrote || c.origin == h.Origin) && c.cluster != h.Replaced
	})
	return !shown &&
		(!chosen.native() || chosen.Origin.Timeline >= uint64(p.timeline) || (p.followed && len(v.silent) == 0))
}

// write appends a record, and logs the heartbeat that reports it.
func (m model) write(w *world, p *modelProcess, whole bool) bool {
	if p.at == 0 || p.phase != attachment.Attached {
		return false
	}

	host := &w.hosts[p.at-1]
	if host.tip.written != p.tip || (!whole && (p.owed == 0 || host.tip.cluster != p.cluster)) {
		return false
	}

	w.now += 2
	r := modelRecord{
		modelLog: host.tip.modelLog,
		written:  w.now,
		timeline: host.timeline,
		arrived:  p.arrived,
		owed:     p.owed,
	}
	if m.forgetsDebt {
		r.owed = 0
	}

	r.mark = p.mark
	r.ends[p.mark] = r.index
	if whole {
		p.log()
		r.modelLog = p.modelLog
		r.owed = 0
		p.archived = p.index
		p.covered = p.value + 1
		p.owed = 0
	}

	host.tip = r
	host.restarted = false
	p.tip = w.now
	p.verified = true
	p.timeline = host.timeline
	p.wrote = w.now
	w.drill = false
	return true
}

// detach closes the copies that can be reached. It omits an outdated cluster, which is a remaining risk.
func (w *world) detach() bool {
	p := &w.processes[0]
	if p.phase != attachment.Attached || w.processes[1].up {
		return false
	}

	p.log()
	p.phase = attachment.Detached

	for i := range w.hosts {
		if h := &w.hosts[i]; h.up && h.timeline != 0 {
			h.tip.closed = true
		}
	}

	return true
}

// restore is Founder.Found.
func (m model) restore(w *world) bool {
	v, ok := w.view()
	if !ok || w.processes[1].up {
		return false
	}
	if m.usesFirstHost {
		v.copies = v.where(candidate.primary)[:1]
	}

	c, err := v.forRestore()
	if err != nil || c.stage != restorable {
		return false
	}

	old := &w.processes[0]
	host := &w.hosts[c.Server[0]-'a']
	w.excused = w.excused || old.phase == attachment.Detached // The detach could not close this copy: a remaining risk.
	moving := old.at != 0 && &w.hosts[old.at-1] != host && w.hosts[old.at-1].timeline > old.timeline
	w.excused = w.excused || moving // It has already chosen a promoted standby; see hidesEvidence.
	w.now += 2
	w.marks++
	old.outdated = true
	l := host.tip.modelLog
	l.cluster = 1
	l.mark = w.marks
	l.index++
	l.value++
	l.ends[l.mark] = l.index
	v.silent = nil // The operator may have removed a host that is down from the URL, so the other rules must suffice.
	l.onHold = !m.neverDoubts && v.decide(c, false).Hold
	host.tip = modelRecord{modelLog: l, written: w.now, timeline: host.timeline, arrived: w.now}
	host.restarted = false
	w.processes[1] = modelProcess{
		modelDisk: modelDisk{l, attachment.Attached, l.index, host.timeline, w.now, l.value + 1},
		up:        true,
	}
	w.backup = modelDisk{}

	return true
}

// rehearse restores the archive on the promoted standby, while the first process uses the primary. The new cluster has
// no clients, so only its record matters. No other cluster follows it.
func (w *world) rehearse() bool {
	first := &w.processes[0]
	host := &w.hosts[1]
	if first.at != 1 || first.timeline != 1 || first.phase != attachment.Attached ||
		w.processes[1].up || !host.up || host.timeline == 0 {
		return false
	}

	w.now += 2
	w.marks++
	w.drill = true
	w.backup = modelDisk{}
	l := modelLog{cluster: 1, mark: w.marks, index: host.tip.index + 1}
	host.tip = modelRecord{modelLog: l, written: w.now, timeline: host.timeline, arrived: w.now}
	host.restarted = false
	w.processes[1] = modelProcess{up: true, phase: attachment.Fenced}

	return true
}
