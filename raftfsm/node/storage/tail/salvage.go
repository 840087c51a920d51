package tail

import (
	"bytes"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
)

// Salvage returns a log, for reading only, for a body with Key and a file that Open rejects. The log consists of the
// body and the intact records that directly continue it. The file may have any size and is not changed. The result
// complete is true only if the intact sectors prove that the log lacks no acknowledged entry.
func Salvage(body seams.Log, file []byte) (l *Log, complete bool, err error) {
	return salvage(body, file, standard)
}

func salvage(body seams.Log, damaged []byte, limits limits) (l *Log, complete bool, err error) {
	file, intact := blankDamage(damaged, limits.blocks)
	if l, err := open(body, bytes.Clone(file), limits); err == nil {
		// A damaged last record now looks torn or absent. However, an acknowledged record stamps every sector of its
		// first block, so one intact sector of another generation rules it out.
		complete = l.end == limits.blocks
		for n := l.end * sectorsPerBlock; !complete && n < (l.end+1)*sectorsPerBlock; n++ {
			complete = intact[n] && stampOf(file[n*sectorSize:]).generation != stampOf(file).generation
		}
		return l, complete, nil
	}
	stored, err := body.Get([]byte(Key))
	if err != nil {
		return nil, false, err
	}
	l = New(body)
	if l.base, err = body.LastIndex(); err != nil || len(stored) != 8 {
		return l, false, err
	}
	// The header may be damaged or belong to another log, so the body's generation selects the records. The body
	// already has their entries after step 1 of a checkpoint.
	l.generation = le.Uint64(stored)
	entries := leadingEntries(file, l.generation)
	if len(entries) > 0 && entries[0].Index == l.base+1 {
		l.pending = entries
	}
	return l, false, nil
}

// blankDamage returns a copy of a file with the given number of blocks, in which invalid and missing sectors are blank.
// It also reports for each sector whether it was intact.
func blankDamage(damaged []byte, blocks int) (file []byte, intact []bool) {
	file, intact = make([]byte, blocks*BlockSize), make([]bool, blocks*sectorsPerBlock)
	fill(file, 0, stamp{}, nil)
	for n := range min(len(intact), len(damaged)/sectorSize) {
		sector := damaged[n*sectorSize:][:sectorSize]
		if intact[n] = le.Uint32(sector[checksumAt:]) == checksum(sector, n); intact[n] {
			copy(file[n*sectorSize:], sector)
		}
	}
	return file, intact
}

// leadingEntries returns the entries of a generation that precede its first incomplete or invalid record.
func leadingEntries(file []byte, generation uint64) (entries []*raft.Log) {
	p := &parsed{header: header{generation: generation}, end: 1}
	for {
		payload, blocks := p.nextRecord(file[p.end*BlockSize:])
		if blocks == 0 || !p.decode(payload) {
			return entries
		}
		entries, p.end = p.entries, p.end+blocks
	}
}
