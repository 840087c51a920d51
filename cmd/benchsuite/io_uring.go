package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// ioUring compares seqd without io_uring with the null server, and with seqd's default configuration.
func (s *suite) ioUring() error {
	const withRing, withoutRing = "with io_uring", "without io_uring"
	with, err := s.startNode(withRing)
	if err != nil {
		return err
	}
	defer with.stop()

	without, err := s.startNode(withoutRing, "--io-uring=false")
	if err != nil {
		return err
	}
	defer without.stop()

	null, err := s.start([]string{nullRaw})
	if err != nil {
		return err
	}
	if usesIOUring(without) {
		return errors.New("seqd uses io_uring despite --io-uring=false")
	}
	if !usesIOUring(with) {
		s.notes = append(s.notes, "io_uring is not available on this machine, so no measured server used it.")
	}

	for _, clients := range []int{32, 8} {
		m, err := s.alternate(fmt.Sprint("IOUring", clients), []*server{without, null[0], with}, preparedNextval.from(clients))
		if err != nil {
			return err
		}

		load := fmt.Sprintf(", %d clients: ", clients)
		s.rows = append(s.rows, compared(m, withoutRing+load+"values/s", rateUnit, withoutRing, nullRaw),
			compared(m, withoutRing+load+"CPU µs per value", cpuUnit, withoutRing, nullRaw),
			compared(m, withRing+load+"values/s", rateUnit, withRing, withoutRing),
			compared(m, withRing+load+"CPU µs per value", cpuUnit, withRing, withoutRing))
	}

	return errors.Join(checkCounters(with, "s", with.received), checkCounters(without, "s", without.received))
}

// usesIOUring reports whether a server has an io_uring instance open.
func usesIOUring(v *server) bool {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", v.pids[0]))
	return slices.ContainsFunc(descriptors, func(path string) bool {
		to, _ := os.Readlink(path)
		return to == "anon_inode:[io_uring]"
	})
}
