package report

// column is a table column that shows one metric, such as throughput, for each server and workload.
type column struct {
	header string
	about  string // explanation for the legend; "" if the header is self-explanatory
	text   func(*cell) string
	has    func(*cell) bool // reports whether the metric was measured for the given server and workload
}

// group is a set of related columns. On a narrow terminal, each group is a separate table.
type group struct {
	title   string
	columns []column
}

func numeric(header, about string, show func(float64) string, of func(*cell) float64) column {
	return column{header, about,
		func(c *cell) string { return show(of(c)) },
		func(c *cell) bool { return known(of(c)) }}
}

func ratioColumn(about string, of func(*cell) baselineRatio) column {
	return column{"ratio", about,
		func(c *cell) string {
			r := of(c)
			if off := r.uncertainty(); off > 0 {
				return ratio(r.ratio) + " ±" + percent(off)
			}
			if known(r.ratio) && !known(r.low) && c.target > 0 {
				return ratio(r.ratio) + "?"
			}
			return ratio(r.ratio)
		},
		func(c *cell) bool { return known(of(c).ratio) }}
}

func quantile(header string, q float64) column {
	return column{header, "", func(c *cell) string {
		if c.latency.TotalCount() == 0 {
			return unmeasured
		}
		if q == 1 {
			return duration(c.latency.Slowest())
		}
		return duration(c.latency.Quantile(q))
	}, func(c *cell) bool { return c.latency.TotalCount() > 0 }}
}

// groups returns all groups of table columns. Ratios are relative to the first server.
func (v *page) groups() []group {
	first := v.firstName()
	targets := len(v.Targets)
	rate := []column{
		numeric(v.unit()+"/s", "median throughput over all rounds", whole, func(c *cell) float64 {
			return c.rate.median
		}),
		numeric("±", "largest deviation of any round's throughput from the median", percent, func(c *cell) float64 {
			return c.rate.spread()
		}),
	}
	if targets > 1 {
		rate = append(rate, ratioColumn("throughput relative to "+first+
			", compared round by round, with its margin of error (95% confidence), or ? if there were too few rounds to trust it",
			func(c *cell) baselineRatio { return c.ratio }))
	}

	cost := []column{
		numeric("CPU s/M", "server CPU seconds per million "+v.unit(), digits, func(c *cell) float64 { return c.cpu }),
	}
	if targets > 1 {
		cost = append(cost, ratioColumn("CPU time relative to "+first,
			func(c *cell) baselineRatio { return c.cpuRatio }))
	}

	cost = append(cost,
		numeric("log/1k", "log records (Raft entries in seqd, WAL records in PostgreSQL) per 1000 "+v.unit(),
			digits, func(c *cell) float64 { return c.records }),
		numeric("sync/1k", "log flushes (fsync) per 1000 "+v.unit(), digits, func(c *cell) float64 { return c.syncs }),
	)

	return []group{
		{"Throughput", rate},
		{"Server cost", cost},
		{"Statement latency", []column{
			quantile("p50", 0.5), quantile("p90", 0.9), quantile("p99", 0.99),
			quantile("p99.9", 0.999), quantile("max", 1)}},
		{"Lost values, ordering and errors", []column{
			numeric("lost/1k", "cached values lost to disconnects and DISCARD ALL, per 1000 values received",
				digits, func(c *cell) float64 { return c.lost }),
			numeric("/end", "values lost per disconnect", digits, func(c *cell) float64 { return c.perEnd }),
			numeric("/DISCARD", "values lost per DISCARD ALL", digits, func(c *cell) float64 { return c.perDiscard }),
			numeric("/kill", "values lost when the server was killed (kill -9) under this load",
				digits, func(c *cell) float64 { return c.perKill }),
			numeric("unordered", "percentage of values returned out of order (a larger value had already been returned when the request was sent)",
				percent, func(c *cell) float64 { return c.outOfOrder }),
			{"errors", "", func(c *cell) string { return whole(float64(c.failures)) },
				func(*cell) bool { return true }},
		}},
	}
}

// withoutEmptyColumns returns a copy of the column groups without the columns that would be empty in every row.
func withoutEmptyColumns(list []group, cells []cell) []group {
	var out []group
	for _, g := range list {
		var columns []column
		for _, col := range g.columns {
			for i := range cells {
				if col.has(&cells[i]) {
					columns = append(columns, col)
					break
				}
			}
		}

		if len(columns) > 0 {
			out = append(out, group{g.title, columns})
		}
	}

	return out
}
