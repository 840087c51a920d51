// Caches blocks of IDs from seqd, and survives the failure of a node. See docs/applications.md.
// Each ID is a BigInt, because a Number is exact only up to 2^53. To put an ID in JSON, convert it to a string.
const { Pool } = require('pg')

const shop = new Pool({ host: 'db1', database: 'shop', user: 'app' })
  .on('error', () => {}) // A pool replaces a broken idle connection, but without a listener the process would exit.

// node-postgres supports neither a list of hosts nor target_session_attrs, so each error moves on to the next host.
const nodes = ['ids1', 'ids2', 'ids3'].map((host) => new Pool({
  host, port: 5433, database: 'ids', user: 'app',
  connectionTimeoutMillis: 2000, query_timeout: 2000, idleTimeoutMillis: 0, allowExitOnIdle: true,
  types: { getTypeParser: () => BigInt }, // The application may have set a parser that rounds.
}).on('error', () => {}))
let current = 0

// A retry cannot fix these errors, such as a missing sequence or password.
const PERMANENT = /^(0A|22|28|3D|3F|42|532|54|55)|password/

// Runs a statement that is safe to repeat, and returns its row of integers. Retries for up to 15 seconds.
async function query(sql, ...args) {
  for (let node = current, deadline = performance.now() + 15000; ; node = (node + 1) % nodes.length) {
    try {
      const { rows: [row] } = await nodes[node].query(sql, args)
      current = node
      return row
    } catch (e) {
      if (PERMANENT.test(e.code ?? e.message)) throw e
      if (performance.now() > deadline) throw new Error('seqd is unavailable', { cause: e })
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
  }
}

// Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
const BLOCK = `SELECT first, last FROM seqd.nextval_range((
  SELECT seqrelid FROM pg_sequence WHERE seqrelid = $1::regclass AND seqincrement = 1
  AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)`

class Sequence {
  cache = []
  uncached = false // The sequence has no blocks, so each ID needs a call.

  constructor(name) {
    this.name = name
  }

  async nextval() {
    for (;;) {
      if (this.cache.length <= 500 && !this.filling && !this.uncached) {
        this.filling = this.fill().finally(() => { this.filling = null })
        this.filling.catch(() => {}) // Only callers that find the cache empty see an error.
      }
      if (this.cache.length > 0) return this.cache.shift()
      if (this.uncached) return (await query('SELECT nextval($1)', this.name)).nextval
      await this.filling
    }
  }

  async fill() {
    const { first, last } = await query(BLOCK, this.name)
    if (first === null) this.uncached = true
    else for (let id = first; id <= last; id++) this.cache.push(id)
  }
}

const orders = new Sequence('orders')

async function addOrder(item) {
  await shop.query('INSERT INTO orders (id, item) VALUES ($1, $2)', [await orders.nextval(), item])
}

module.exports = { orders, addOrder }
