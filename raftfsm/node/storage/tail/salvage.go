package tail

import (
	"bytes"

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
		unused := func(r region, block int) bool {
			for n := block * sectorsPerBlock; block < r.limit && n < (block+1)*sectorsPerBlock; n++ {
				if intact[n] && stampOf(file[n*sectorSize:]).generation != r.generation {
					return true
				}
			}
			return block == r.limit
		}

		regions := headerOf(file).regions(limits.blocks)
		next := regions[len(regions)-1]
		complete = unused(l.active, l.end) && (next == l.active || unused(next, next.start))
		return l, complete, nil
	}

	stored, err := body.Get([]byte(Key))
	if err != nil {
		return nil, false, err
	}

	l = New(body)
	l.base, err = body.LastIndex()
	if err != nil || len(stored) != 8 {
		return l, false, err
	}

	// The header may be damaged or belong to another log, so the body's generation selects the records, in every
	// layout. The body already has some of their entries after step 1 of a checkpoint.
	l.header.generation = le.Uint64(stored)
	for _, start := range []int{0, 1, limits.blocks / 2} {
		for _, r := range (header{generation: l.header.generation, start: start}).regions(limits.blocks) {
			var p parsed
			_ = p.read(file, r) // The records before the damage are usable.
			for _, e := range p.entries {
				if e.Index == l.base+1+uint64(len(l.pending)) {
					l.pending = append(l.pending, e)
				}
			}
		}
	}

	return l, false, nil
}

// blankDamage returns a copy of a file with the given number of blocks, in which invalid and missing sectors are blank.
// It also reports for each sector whether it was intact.
func blankDamage(damaged []byte, blocks int) (file []byte, intact []bool) {
	file = make([]byte, blocks*BlockSize)
	intact = make([]bool, blocks*sectorsPerBlock)
	fill(file, 0, stamp{}, nil)

	for n := range min(len(intact), len(damaged)/sectorSize) {
		sector := damaged[n*sectorSize:][:sectorSize]
		intact[n] = le.Uint32(sector[checksumAt:]) == checksum(sector, n)
		if intact[n] {
			copy(file[n*sectorSize:], sector)
		}
	}

	return file, intact
}
