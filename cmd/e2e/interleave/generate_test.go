package interleave

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// class groups the kinds of statements.
type class int

const (
	allocating class = iota
	keyed
	altering    // It changes a parameter or an option.
	positioning // It moves a counter forward.
	rewinding   // It can move a counter back, which hides other faults.
	cataloging  // It changes another property, or creates or drops an object.
	keyAdmin
	sessional
	leasing
	starting // It starts a transaction or a savepoint.
	ending   // It ends one.
	classes
)

// generator produces one kind of statement. It adds nothing if the kind does not apply.
type generator struct {
	kind   string
	class  class
	weight float64
	build  func(*builder)
}

var generators = slices.Concat(valueStatements, keyStatements, alterStatements,
	catalogStatements, tableStatements, leaseStatements)

func generatorOf(kind string) *generator {
	return &generators[slices.IndexFunc(generators, func(g generator) bool { return g.kind == kind })]
}

// profile holds the probabilities of one run. Each run omits many kinds of statements and favors a few, because a fault
// that needs five particular statements in a row would hardly ever occur in a uniform mix.
type profile struct {
	weights   []float64 // Of the generators.
	creators  []creator
	sequences int  // Number of the newest sequences that statements use.
	hold      bool // The cluster starts with a hold.
	// Probabilities for each turn: of another session, a pause inside the request, and another leader.
	switches, pauses, transfers float64
	// Probabilities for each request: of BEGIN, SAVEPOINT, COMMIT, a new session, and a new sequence.
	begins, savepoints, ends, reconnects, creations float64
	// Probabilities after a change: of the same kind of change, of the session's first temporary table, and of
	// builder.try.
	repeats, temporaries, trials float64
}

func (r *run) newProfile() profile {
	p := profile{
		sequences:   pick(r, 1, 2, 2, 3),
		hold:        r.chance(0.1),
		switches:    pick(r, 0.1, 0.3, 0.7),
		pauses:      pick(r, 0.05, 0.3, 0.6),
		transfers:   pick(r, 0, 0, 0.01),
		begins:      pick(r, 0.1, 0.4, 0.8),
		savepoints:  pick(r, 0.03, 0.2, 0.4),
		ends:        pick(r, 0.08, 0.2),
		reconnects:  pick(r, 0, 0.02),
		creations:   pick(r, 0, 0.03, 0.1),
		repeats:     pick(r, 0, 0.2, 0.5),
		temporaries: pick(r, 0, 0.6),
		trials:      pick(r, 0, 0.1, 0.3),
		creators:    []creator{pick(r, creators...), pick(r, creators...)},
	}

	var factors [classes]float64
	for c := range factors {
		factors[c] = pick(r, 0, 0.3, 1, 3)
	}

	factors[allocating] = pick(r, 1.0, 2)
	factors[rewinding] = pick(r, 0, 0, 0.5)
	for _, g := range generators {
		p.weights = append(p.weights, g.weight*factors[g.class]*pick(r, 0.0, 0, 1, 1, 4))
	}

	if r.chance(0.6) {
		p.narrow(r)
	}

	p.weights[0]++ // Every run calls nextval.
	return p
}

// narrow keeps the allocations, and replaces all other statements with a few kinds.
func (p *profile) narrow(r *run) {
	var total float64
	for i, g := range generators {
		if g.class > keyed {
			p.weights[i] = 0
		}
		total += p.weights[i]
	}

	for range 3 + r.random.IntN(4) {
		class := pick(r, altering, altering, altering, positioning, cataloging, cataloging, keyAdmin, sessional)
		p.weights[r.weighted(func(i int) float64 {
			if generators[i].class != class {
				return 0
			}
			return generators[i].weight
		})] += (1 + total) / 2
	}
}

// weighted returns the index of a random generator.
func (r *run) weighted(weight func(int) float64) (chosen int) {
	var total float64
	for i := range generators {
		if w := weight(i); w > 0 {
			total += w
			if r.chance(w / total) {
				chosen = i
			}
		}
	}

	return chosen
}

// builder collects the statements of a request.
type builder struct {
	*run
	c     *client
	o     *object // The sequence to use.
	name  string  // Its name.
	kind  string
	steps []step
	alone bool // The statement must be sent by itself, as a simple query.
}

// add adds a statement about the builder's sequence. The effect may be nil.
func (g *builder) add(sql string, effect func(*effect)) {
	g.global(sql, effect)
	g.steps[len(g.steps)-1].objects = []*object{g.o}
}

// global adds a statement that can affect any sequence.
func (g *builder) global(sql string, effect func(*effect)) {
	query := strings.HasPrefix(sql, "SELECT") || strings.Contains(sql, " RETURNING ")
	g.steps = append(g.steps, step{kind: g.kind, sql: sql, query: query, effect: effect})
}

// use selects the sequence for the following statements.
func (g *builder) use(o *object) { g.o, g.name = o, g.c.likely(o, "name") }

// visible returns the sequences that probably exist for a client.
func (r *run) visible(c *client) (list []*object) {
	for _, o := range r.objects {
		if c.likely(o, "exists") != "" && (o.owner == nil || o.owner == c) {
			list = append(list, o)
		}
	}
	return list
}

// next returns a random request.
func (r *run) next(c *client) *request {
	// Only a session's first temporary object creates its schema, so a session that has one is soon replaced.
	if (c.temporary && c.conn.TxStatus() == 'I' && c.previous != ending && r.chance(0.8)) ||
		(r.turn < turns && r.chance(r.profile.reconnects)) {
		r.reconnect(c)
	}

	g := &builder{run: r, c: c}
	if o := c.created; o != nil {
		c.created = nil
		g.maybeLoadPosition(o)
	} else if c.conn.TxStatus() == 'I' && r.chance(r.profile.creations) {
		g.kind = "CREATE SEQUENCE"
		g.alone = true
		create(g)
		c.created = g.o
	}

	if len(g.steps) == 0 && (c.previous != ending || c.conn.TxStatus() == 'E' || r.turn >= turns || r.chance(0.5)) {
		g.control()
	}
	if len(g.steps) > 0 {
		return &request{form: simple, steps: g.steps}
	}
	if len(c.log) > 0 && r.chance(r.profile.trials) && g.try() {
		return &request{form: caught, steps: g.steps}
	}

	return g.request()
}

// try adds another change of the last kind and an allocation, for a subtransaction that is then rolled back. Anything
// that the session keeps from them is a fault.
func (g *builder) try() bool {
	c := g.c
	if c.change == nil || !slices.Contains(g.visible(c), c.focus) {
		return false
	}

	g.use(c.focus)
	for _, next := range []*generator{c.change, generatorOf("nextval")} {
		g.kind = next.kind
		next.build(g)
	}

	c.previous = ending
	if g.alone {
		g.steps = nil
		g.alone = false
	}

	return len(g.steps) > 0
}

// request returns one or more random statements in a random form.
func (g *builder) request() *request {
	r := g.run
	c := g.c
	for len(g.steps) == 0 {
		g.generate()
	}

	q := &request{form: pick(r, simple, simple, simple, simple, simple, simple, prepared, prepared, block, caught)}
	for !g.alone && q.form != prepared && (q.form != simple || r.chance(0.1)) && r.chance(0.6) {
		more := &builder{run: r, c: c}
		more.generate()
		if !more.alone {
			g.steps = append(g.steps, more.steps...)
		}
	}

	q.steps = g.steps
	if g.alone || (q.form == prepared && len(q.steps) > 1) {
		q.form = simple
	}

	return q
}

// remedies has the kinds of statements that end a suspension, for each missing part.
var remedies = map[string][]string{
	"secret":   {"secret", "secret", "secret", "RESET secret"},
	"keys":     {"resume"},
	"position": {"resume"},
}

// generate adds one random kind of statement. A change is often followed by an allocation, which shows its effect, or
// by another change of the same kind. A kind becomes rare for a sequence on which it fails.
func (g *builder) generate() {
	c, p, visible := g.c, &g.profile, g.visible(g.c)
	if len(visible) == 0 || (len(visible) < p.sequences && g.chance(0.2)) {
		g.kind = "CREATE SEQUENCE"
		create(g)
		return
	}

	visible = visible[max(0, len(visible)-p.sequences):]
	if !slices.Contains(visible, c.focus) || g.chance(0.1) {
		c.focus = pick(g.run, visible...)
	}

	g.use(c.focus)
	allocate := (c.previous > keyed && c.previous != starting && g.chance(0.4)) ||
		(c.previous == ending && g.chance(0.7))
	chosen := &generators[g.weighted(func(i int) float64 {
		if allocate && generators[i].class > keyed {
			return 0
		}
		if c.previous == starting && generators[i].class <= keyed {
			return p.weights[i] / float64(4+20*g.o.failures[generators[i].kind])
		}
		return p.weights[i] / float64(1+5*g.o.failures[generators[i].kind])
	})]

	missing := c.likely(g.o, "missing")
	if remedies[missing] != nil && g.chance(0.3) && (missing != "keys" || g.chance(0.2)) {
		chosen = generatorOf(pick(g.run, remedies[missing]...))
	} else if g.otherImports() && g.chance(0.5) {
		chosen = generatorOf("load beside a skip")
	} else if !c.temporary && c.previous == altering && g.chance(p.temporaries) {
		chosen = generatorOf("CREATE TEMPORARY TABLE")
	} else if !allocate && c.change != nil && g.o.failures[c.change.kind] == 0 && g.chance(p.repeats) {
		chosen = c.change
	}

	g.kind = chosen.kind
	c.previous = chosen.class
	if chosen.class > keyed && chosen.class != sessional {
		c.change = chosen
	}

	chosen.build(g)
}

var controlKinds = []string{"BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE", "ROLLBACK TO"}

// control adds a statement that starts or ends a transaction or a savepoint, or adds nothing.
func (g *builder) control() {
	c := g.c
	p := &g.profile
	add := func(kind, rest string, effect func(*effect)) {
		g.kind = kind
		c.previous = ending
		if kind == "BEGIN" || kind == "SAVEPOINT" {
			c.previous = starting
		}
		g.global(kind+rest, effect)
	}

	status := c.conn.TxStatus()
	depth := len(c.savepoints)
	over := g.turn >= turns
	level := max(0, depth-pick(g.run, 1, 1, 1, 2))
	switch name := fmt.Sprint(" p", level); {
	case status == 'I':
		if g.chance(p.begins) && !over {
			add("BEGIN", pick(g.run, "", "", "", "", "", "", " ISOLATION LEVEL REPEATABLE READ",
				" ISOLATION LEVEL SERIALIZABLE"), nil)
		}
	case depth > 0 && (status == 'E' || (c.previous < starting && g.chance(0.3))):
		add("ROLLBACK TO", name, func(e *effect) {
			c.rollBack(c.savepoints[level], e.n)
			c.savepoints = c.savepoints[:level+1]
		})
	case status == 'E' || g.chance(p.ends/4):
		add("ROLLBACK", "", func(e *effect) { c.rollBack(0, e.n) })
	case over || (g.chance(p.ends) && len(c.log) > 0):
		add("COMMIT", "", nil)
	case depth > 0 && g.chance(0.03):
		add("RELEASE", name, func(*effect) { c.savepoints = c.savepoints[:level] })
	case c.previous < starting && g.chance(p.savepoints):
		add("SAVEPOINT", fmt.Sprint(" p", depth), func(*effect) { c.savepoints = append(c.savepoints, len(c.log)) })
	}
}

// maybeLoadPosition sometimes makes a new sequence the target of a data-only dump.
func (g *builder) maybeLoadPosition(o *object) {
	if o.committed["exists"] != "" && (g.chance(0.2) || (o.family == shuffled && g.chance(0.6))) {
		g.kind = "setval of a dump"
		g.use(o)
		loadPosition(g)
	}
}

// setUp creates the roles and the first sequences.
func (r *run) setUp() {
	c := r.clients[0]
	g := &builder{run: r, c: c, kind: "setup"}
	for _, role := range slices.Concat(owners, grantees) {
		g.global("CREATE ROLE "+role, nil)
	}

	g.global("CREATE SCHEMA app", nil)
	g.global("CREATE TABLE anchor (id bigint)", nil)
	createExtension(g)
	r.must(r.exec(c, g.steps...))

	for range r.profile.sequences {
		g = &builder{run: r, c: c, kind: "CREATE SEQUENCE", alone: true}
		create(g)
		r.must(r.exec(c, g.steps...))
		g.steps = nil
		g.maybeLoadPosition(g.o)
		if len(g.steps) > 0 {
			_ = r.exec(c, g.steps...) // The model checks the error.
		}
	}
}

// sweep empties the caches of all sessions and uses every key, which shows whether the last statements have done harm.
func (r *run) sweep() {
	each := func(c *client, build func(*builder), o *object) {
		g := &builder{run: r, c: c, kind: "sweep"}
		g.use(o)
		build(g)
		if len(g.steps) > 0 {
			_ = r.exec(c, g.steps...) // The model checks the error.
		}
	}

	each(r.clients[0], createExtension, r.database)
	each(r.clients[0], listLeases, r.database)

	for _, c := range r.clients {
		for _, o := range r.visible(c) {
			each(c, func(g *builder) { series(g, 12) }, o)
		}
	}

	for _, o := range r.visible(r.clients[0]) {
		imported := slices.Sorted(maps.Keys(o.imported))
		each(r.clients[0], func(g *builder) { nextvals(g, append(slices.Concat(o.keys, imported), g.newKey())) }, o)
	}
}
