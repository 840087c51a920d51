package query

// sharedKey makes a sort key available to the targets that are computed after sorting.
type sharedKey struct{ target, slot int }

// reserveSortKeys gives a slot to each volatile sort key that late targets may share. PostgreSQL never shares a
// subquery.
func (s *scope) reserveSortKeys(q *query) {
	if q.late == nil {
		return
	}

	subquery := func(e expr) bool {
		_, ok := e.(*sublinkExpr)
		return ok
	}
	for i, compared := range q.compared() {
		if e := q.targets[i]; compared && isVolatile(e) && !returnsSet(e) && !anyExpr(e, subquery) {
			q.shared = append(q.shared, sharedKey{i, s.newSlots(1)})
		}
	}
}

// shareSortKeys makes late targets read a volatile sort key wherever they contain an equal expression, because
// PostgreSQL does not evaluate it again (fix_upper_expr). It follows constant folding, so views keep their text.
func (a *analyzer) shareSortKeys(q *query) (err error) {
	if q.shared == nil {
		return nil
	}

	var replace func(e *expr)
	replace = func(e *expr) {
		if _, aggregate := (*e).(*aggExpr); aggregate || *e == nil || err != nil { // Aggregates run before the sort.
			return
		}

		for _, key := range q.shared {
			var same bool
			if same, err = a.same(q.targets[key.target], *e); err != nil {
				return
			} else if same {
				*e = &columnExpr{t: (*e).typ(), mod: (*e).typmod(), at: (*e).pos(), slot: key.slot}
				return
			}
		}

		visitChildren(*e, replace)
	}

	for i, late := range q.late {
		if late {
			replace(&q.targets[i])
		}
	}

	return err
}
