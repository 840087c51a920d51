package chaos

import "fmt"

const (
	blockWorkload = "block by setval"
	peekWorkload  = "peek"
)

// blockSequences are the sequences that clients move with setval. Only the first can move without a commit.
var blockSequences = []string{"blocks", "blocks_cached"}

// blockQueries take a block, given a sequence and a size, and return the last value.
var blockQueries = []string{
	"SELECT setval('%s', nextval('%[1]s') + %d - 1)",
	"SELECT take_block('%s', %d)",
}

// planBlocks adds clients that take blocks with setval, peek, and call nextval on the same sequences. They do not
// pause between these statements, so that they often meet within one.
func (r *round) planBlocks(victim int) {
	r.setup = append(r.setup, "CREATE SEQUENCE blocks", "CREATE SEQUENCE blocks_cached CACHE 20",
		`CREATE FUNCTION take_block(s regclass, n int) RETURNS bigint LANGUAGE plpgsql AS $$
		DECLARE
			first bigint := nextval(s);
		BEGIN
			RETURN setval(s, first + n - 1);
		END $$`)

	for node := range nodes {
		r.background(node, func(c *client) {
			for range 3 {
				c.useBlockSequence(immediately)
			}
		})
		if node != victim {
			r.aimAround(node, (*client).useBlockSequence)
		}
	}

	r.aimAround(victim, (*client).takeBlock)
}

func (c *client) useBlockSequence(before func(*txn)) {
	pick(c.rand, []func(func(*txn)){c.takeBlock, c.peek, c.nextBesideBlocks})(before)
}

// takeBlock claims no block after a warning, which says that other sessions may have received its values.
func (c *client) takeBlock(before func(*txn)) {
	t := c.start(blockWorkload)
	defer t.finish()

	s := pick(c.rand, blockSequences)
	size := pick(c.rand, []int64{2, 30, 5000})
	before(t)

	if t.decide(fmt.Sprintf(pick(c.rand, blockQueries), s, size)) && !c.moved {
		t.block = &block{s, t.number() - size + 1, t.number()}
	}
}

// peek gives a value back. It must not move the sequence back over the values of other clients.
func (c *client) peek(before func(*txn)) {
	t := c.start(peekWorkload)
	defer t.finish()

	before(t)
	t.decide(fmt.Sprintf("SELECT setval('%s', nextval('%[1]s'), false)", pick(c.rand, blockSequences)))
}

func (c *client) nextBesideBlocks(before func(*txn)) {
	t := c.start("next beside blocks")
	defer t.finish()

	s := pick(c.rand, blockSequences)
	before(t)

	if t.decide("SELECT nextval('" + s + "')") {
		t.values = []value{{s, t.number()}}
	}
}
