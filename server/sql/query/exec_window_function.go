package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// windowFunctions maps pg_proc.prosrc to the function that computes the result for one row of a partition.
var windowFunctions = map[string]func(p *windowPartition, i int) (value, error){
	"window_row_number": func(_ *windowPartition, i int) (value, error) { return pgtypes.NewInt(int64(i) + 1), nil },
	"window_rank": func(p *windowPartition, i int) (value, error) {
		return pgtypes.NewInt(int64(p.peerFrom[i]) + 1), nil
	},
	"window_dense_rank": func(p *windowPartition, i int) (value, error) {
		return pgtypes.NewInt(int64(p.group[i]) + 1), nil
	},
	"window_percent_rank": func(p *windowPartition, i int) (value, error) {
		if len(p.rows) < 2 {
			return pgtypes.NewFloat(0), nil
		}
		return pgtypes.NewFloat(float64(p.peerFrom[i]) / float64(len(p.rows)-1)), nil
	},
	"window_cume_dist": func(p *windowPartition, i int) (value, error) {
		return pgtypes.NewFloat(float64(p.peerTo[i]) / float64(len(p.rows))), nil
	},
	"window_ntile":                        ntile,
	"window_lag":                          func(p *windowPartition, i int) (value, error) { return p.neighbour(i, -1) },
	"window_lag_with_offset":              func(p *windowPartition, i int) (value, error) { return p.neighbour(i, -1) },
	"window_lag_with_offset_and_default":  func(p *windowPartition, i int) (value, error) { return p.neighbour(i, -1) },
	"window_lead":                         func(p *windowPartition, i int) (value, error) { return p.neighbour(i, 1) },
	"window_lead_with_offset":             func(p *windowPartition, i int) (value, error) { return p.neighbour(i, 1) },
	"window_lead_with_offset_and_default": func(p *windowPartition, i int) (value, error) { return p.neighbour(i, 1) },
	"window_first_value": func(p *windowPartition, i int) (value, error) {
		return p.inFrame(i, func(int) int { return 0 })
	},
	"window_last_value": func(p *windowPartition, i int) (value, error) {
		return p.inFrame(i, func(n int) int { return n - 1 })
	},
	"window_nth_value": func(p *windowPartition, i int) (value, error) {
		n, err := p.arg(i, 1)
		if err != nil || n.IsNull() {
			return value{}, err
		}
		if n.Int() < 1 {
			return value{}, sqlstate.New(sqlstate.InvalidArgumentForNthValue,
				"argument of nth_value must be greater than zero")
		}
		return p.inFrame(i, func(int) int { return int(n.Int()) - 1 })
	},
}

// evaluate computes the arguments in row i, unless FILTER skips the row: it may guard against an error in an argument.
func (p *windowPartition) evaluate(i int) (args []value, skip bool, err error) {
	p.it.show(p.rows[i])
	if p.call.filter != nil {
		if v, err := p.call.filter.eval(p.it.f); err != nil || !v.Bool() {
			return nil, true, err
		}
	}

	args = make([]value, len(p.call.args))
	for k, a := range p.call.args {
		if args[k], err = a.eval(p.it.f); err != nil {
			return nil, true, err
		}
	}

	return args, false, nil
}

// arg returns the value of argument n in row i.
func (p *windowPartition) arg(i, n int) (value, error) {
	if !p.volatile {
		return p.args[i][n], nil
	}
	p.it.show(p.rows[i])
	return p.call.args[n].eval(p.it.f)
}

// accumulate adds row i to the aggregate.
func (p *windowPartition) accumulate(i int) (err error) {
	var args []value
	var skip bool
	if p.volatile {
		args, skip, err = p.evaluate(i)
	} else {
		args = p.args[i]
		skip = p.skip[i]
	}

	if skip {
		return err
	}

	return p.acc.Add(args)
}

// inFrame returns the argument's value in the row of the frame that which selects (see nth).
func (p *windowPartition) inFrame(i int, which func(n int) int) (value, error) {
	if k := p.nth(i, which); k >= 0 {
		return p.arg(k, 0)
	}
	return value{}, nil
}

// neighbour computes lag (sign -1) and lead (sign 1), which return the argument's value in an earlier or later row.
func (p *windowPartition) neighbour(i, sign int) (value, error) {
	by := 1
	if len(p.call.args) > 1 {
		offset, err := p.arg(i, 1)
		if err != nil || offset.IsNull() {
			return value{}, err
		}
		by = int(offset.Int())
	}

	if k := i + sign*by; k >= 0 && k < len(p.rows) {
		return p.arg(k, 0)
	}
	if len(p.call.args) > 2 {
		return p.arg(i, 2)
	}

	return value{}, nil
}

// ntile divides the rows into buckets whose sizes differ by one at the most.
func ntile(p *windowPartition, i int) (_ value, err error) {
	if i == 0 {
		p.buckets, err = p.arg(0, 0)
	}
	if err != nil || p.buckets.IsNull() {
		return value{}, err
	}

	n := p.buckets.Int()
	rows := int64(len(p.rows))
	if n <= 0 {
		return value{}, sqlstate.New(sqlstate.InvalidArgumentForNtile, "argument of ntile must be greater than zero")
	}

	size := rows / n
	larger := rows % n
	if at := int64(i); at < larger*(size+1) {
		return pgtypes.NewInt(at/(size+1) + 1), nil
	} else if size > 0 {
		return pgtypes.NewInt(larger + (at-larger*(size+1))/size + 1), nil
	}

	return pgtypes.NewInt(int64(i) + 1), nil
}
