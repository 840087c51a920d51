package plpgsql

import (
	"fmt"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// Approximate sizes in bytes, for the memory account.
const (
	bytesPerCell  = 64
	bytesPerLevel = 1024 // Go stack for one level of nested statements
)

// frame is one call of a Program.
type frame struct {
	s       spi.Session
	program *Program
	call    *spi.Call
	cells   []cell // values of the variables
	memory  budget.Account

	rowCount uint64
	jump     *scope          // target of the EXIT or CONTINUE in progress
	result   typed           // value of RETURN
	caught   *sqlstate.Error // error that the innermost running handler has caught

	// The remaining fields describe the current activity for the CONTEXT of a message.
	line     int
	activity string // the kind of the statement, or a constant such as initializing
	running  *query // SQL that is running; it stays set if the SQL fails
	reported error  // the propagating error, once it has this frame's context
}

// typed is a value with its type. The type is never modified.
type typed struct {
	value pgtypes.Value
	typ   *spi.Type
}

// cell is the state of a variable. The type of a record is that of its current row.
type cell struct {
	typed
	bytes int // memory that is charged for the value
}

// Run executes the program. A set-returning function passes its rows to call.Emit and returns NULL.
func (p *Program) Run(s spi.Session, call *spi.Call) (pgtypes.Value, error) {
	if p.isTrigger() && call.Trigger == nil {
		return pgtypes.Null(), errNotTrigger()
	}

	f := &frame{s: s, program: p, call: call, activity: entering}
	f.memory.Reset(s.Budget())
	defer f.memory.Close()

	s.Stack().Push(f)
	defer s.Stack().Pop()

	result, err := f.run()
	if err != nil {
		return pgtypes.Null(), f.report(err)
	}

	return result, nil
}

func (f *frame) run() (pgtypes.Value, error) {
	if err := f.begin(); err != nil {
		return pgtypes.Null(), err
	}

	flow, err := f.statement(f.program.body)
	if err != nil {
		return pgtypes.Null(), err
	}

	f.line = 0
	f.activity = ""
	return f.returned(flow == flowReturn)
}

// begin creates the variables and assigns the arguments.
func (f *frame) begin() error {
	p := f.program
	if err := f.memory.Take(bytesPerCell*len(p.variables) + bytesPerLevel*p.depth); err != nil {
		return err
	}

	f.cells = make([]cell, len(p.variables))
	for i, v := range p.variables {
		f.cells[i].typ = &v.typ
	}

	for i, v := range p.inputs {
		if err := f.store(v, typed{f.call.Args[i], shapeOf(f.call.Args[i], &v.typ)}); err != nil {
			return err
		}
	}

	f.setFound(false)
	if p.isTrigger() {
		f.setTrigger(f.call.Trigger)
	}

	return nil
}

// triggerEvents lists the values of TG_OP.
var triggerEvents = map[engine.TriggerType]string{
	engine.TriggerInsert:   "INSERT",
	engine.TriggerUpdate:   "UPDATE",
	engine.TriggerDelete:   "DELETE",
	engine.TriggerTruncate: "TRUNCATE",
}

// setTrigger assigns the variables that triggerVariables lists.
func (f *frame) setTrigger(t *spi.TriggerData) {
	when := "AFTER"
	level := "STATEMENT"
	arguments := pgtypes.Null()
	if t.Trigger.Type&engine.TriggerBefore != 0 {
		when = "BEFORE"
	}
	if t.Trigger.Type&engine.TriggerRow != 0 {
		level = "ROW"
	}

	text := pgtypes.NewText
	if n := len(t.Trigger.Args); n > 0 { // The subscripts of TG_ARGV start at 0.
		list := &pgtypes.Array{Elem: pgtypes.Text, Dims: []pgtypes.Dim{{Len: int32(n)}}}
		for _, argument := range t.Trigger.Args {
			list.Elems = append(list.Elems, text(argument))
		}
		arguments = pgtypes.NewArray(list)
	}

	for i, value := range [...]pgtypes.Value{
		t.New, t.Old, text(t.Trigger.Name), text(when), text(level), text(triggerEvents[t.Event]),
		pgtypes.NewInt(int64(t.Table.OID)),
		text(t.Table.Name), text(t.Table.Name), text(t.Schema), pgtypes.NewInt(int64(len(t.Trigger.Args))), arguments,
	} {
		c := &f.cells[f.program.trigger[i].index]
		c.value = value
		if isRow(c.typ) {
			c.typ = &t.Row
		}
	}
}

func (f *frame) setFound(found bool) { f.cells[f.program.found.index].value = pgtypes.NewBool(found) }

// statements executes a list of statements until one of them changes the flow.
func (f *frame) statements(list []statement) (flow, error) {
	for _, s := range list {
		if flow, err := f.statement(s); flow != flowNext || err != nil {
			return flow, err
		}
	}
	return flowNext, nil
}

func (f *frame) statement(s statement) (flow flow, err error) {
	line := f.line
	activity := f.activity
	f.line, f.activity = s.origin().line, s.origin().kind
	if err = f.s.Interrupted(); err == nil {
		flow, err = s.exec(f)
	}
	if err != nil {
		err = f.report(err)
	}

	f.line = line
	f.activity = activity
	return flow, err
}

// report adds the frame's current activity to the context of an error, unless an inner statement has done so.
func (f *frame) report(err error) error {
	if err != f.reported {
		f.reported = spi.WithContext(err, f.Context())
	}
	f.running = nil
	return f.reported
}

// Activities outside of any statement.
const (
	initializing = "during statement block local variable initialization"
	casting      = "while casting return value to function's return type"
	exiting      = "during function exit"
	entering     = "while storing call arguments into local variables"
)

// Context implements spi.Frame.
func (f *frame) Context() string {
	context := "PL/pgSQL function " + f.program.signature
	switch {
	case f.activity == initializing:
		context += fmt.Sprintf(" line %d %s", f.line, f.activity)
	case f.line > 0:
		context += fmt.Sprintf(" line %d at %s", f.line, f.activity)
	case f.activity != "":
		context += " " + f.activity
	}

	if f.running != nil {
		context = f.running.context() + "\n" + context
	}

	return context
}
