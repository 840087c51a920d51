package chaos

import (
	"testing"
	"time"
)

func TestCheckOrder(t *testing.T) {
	first := &op{start: 10, end: 20, floors: []value{{"s", 5}}}
	for name, c := range map[string]struct {
		start time.Duration
		v     value
		want  string
	}{
		"later and greater":      {21, value{"s", 6}, ""},
		"later and equal":        {21, value{"s", 5}, checkerOrder},
		"later and smaller":      {21, value{"s", 4}, checkerOrder},
		"concurrent and smaller": {19, value{"s", 4}, ""},
		"another sequence":       {21, value{"t", 4}, ""},
	} {
		lowerFloor := &op{start: 11, end: 20, floors: []value{{"s", 1}}}
		expectCheckers(t, name,
			history{ops: []*op{{start: c.start, end: 30, above: []value{c.v}}, first, lowerFloor}}, c.want)
	}
}

func TestCheckTimes(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		encoded, wrongSince, lag time.Duration
		want                     string
	}{
		"during the call":               {10 * s, 0, 0, ""},
		"in the reserved second":        {12 * s, 0, 0, ""},
		"after the reserved second":     {12*s + s/10, 0, 0, checkerTime},
		"before the call":               {10*s - s/10, 0, 0, checkerTime},
		"early with a wrong clock":      {9 * s, 5 * s, 2 * s, ""},
		"too early with a wrong clock":  {7 * s, 5 * s, 2 * s, checkerTime},
		"early before the clock jumped": {9 * s, 20 * s, 2 * s, checkerTime},
		"follows a clock that is ahead": {clockJump, 5 * s, clockJump, checkerTime},
	} {
		ops := []*op{{start: 10 * s, end: 11 * s, encoded: []time.Duration{c.encoded}}}
		expectCheckers(t, name, history{ops: ops, wrongClockSince: c.wrongSince, maxLag: c.lag}, c.want)
	}
}

func TestCheckShuffled(t *testing.T) {
	const first, far = shuffledRange, shuffledRange / 3
	positions := map[int64]int64{first + far: first + 7, first + 7: first + far, 2*first + far: 2 * first}
	for name, c := range map[string]struct {
		v    value
		want string
	}{
		"converted":         {value{"shuffled", first + far}, ""},
		"bare position":     {value{"shuffled", first + 7}, checkerShuffle},
		"no position":       {value{"shuffled", first + 8}, checkerShuffle},
		"below the range":   {value{"shuffled", 7}, checkerShuffle},
		"above the range":   {value{"shuffled", 2*first + far}, checkerShuffle},
		"in a second range": {value{alteredSequence, 2*first + far}, ""},
	} {
		expectCheckers(t, name, history{ops: []*op{{shuffled: []value{c.v}}}, positions: positions}, c.want)
	}
}

func TestCheckKeys(t *testing.T) {
	call := func(start time.Duration, result outcome, request string, n int64) *op {
		return &op{start: start, end: start + 10, outcome: result, allocations: []allocation{{"k", request, n}}}
	}

	one := call(0, committed, "", 1)
	lost := call(20, unknown, "", 0)
	for name, c := range map[string]struct {
		ops   []*op
		final int64
		want  string
	}{
		"consecutive":               {[]*op{one, call(20, committed, "", 2)}, 2, ""},
		"concurrent":                {[]*op{call(0, committed, "", 2), call(5, committed, "", 1)}, 2, ""},
		"out of order":              {[]*op{call(0, committed, "", 2), call(20, committed, "", 1)}, 2, checkerKeys},
		"duplicate":                 {[]*op{one, call(5, committed, "", 1)}, 2, checkerKeys},
		"no value":                  {[]*op{call(0, committed, "", 0)}, 1, checkerKeys},
		"gap of an unanswered call": {[]*op{one, lost, call(40, committed, "", 3)}, 3, ""},
		"gap of a failed call": {[]*op{one, call(20, failed, "", 0), call(40, committed, "", 3)},
			3, checkerKeys},
		"gap before the lost call": {[]*op{call(0, committed, "", 2), lost}, 2, checkerKeys},
		"gap of two for one call":  {[]*op{one, lost, call(40, committed, "", 4)}, 4, checkerKeys},
		"last call unanswered":     {[]*op{one, lost}, 2, ""},
		"last call failed":         {[]*op{one, call(20, failed, "", 0)}, 2, checkerKeys},
		"allocation forgotten":     {[]*op{one}, 0, checkerKeys},
		"request repeated": {[]*op{
			call(0, committed, "a", 1),
			call(20, committed, "b", 2),
			call(40, committed, "a", 1),
		}, 2, ""},
		"request answered late": {[]*op{
			call(0, unknown, "a", 0),
			call(20, committed, "b", 2),
			call(40, committed, "a", 1),
		}, 2, ""},
		"failed request took effect": {[]*op{
			call(0, failed, "a", 0),
			call(20, committed, "b", 2),
			call(40, committed, "a", 1),
		},
			2, checkerKeys},
		"request with two values": {[]*op{call(0, committed, "a", 1), call(20, committed, "a", 2)},
			1, checkerRequests},
		"retry left a gap":            {[]*op{call(0, unknown, "a", 0), call(20, committed, "a", 2)}, 2, checkerKeys},
		"two requests with one value": {[]*op{call(0, committed, "a", 1), call(5, committed, "b", 1)}, 2, checkerKeys},
	} {
		expectCheckers(t, name, history{ops: c.ops, markers: set(fill("key k #", c.final))}, c.want)
	}

	array := &op{
		outcome:     unknown,
		allocations: []allocation{{key: "a"}, {key: "b"}},
		creates:     []string{"key a 1", "key b 1"},
	}
	expectCheckers(t, "whole array", history{ops: []*op{array}, markers: set("key a 1", "key b 1")})
	expectCheckers(t, "part of an array", history{ops: []*op{array}, markers: set("key a 1")}, checkerAtomicity)
}
