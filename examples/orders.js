// Caches blocks of IDs from seqd. See docs/applications.md.
// node-postgres supports neither a list of hosts nor target_session_attrs, so each error moves on to the next host.
const { Pool } = require('pg')

const shop = new Pool({ host: 'db1', database: 'shop', user: 'app' })

const nodes = ['ids1', 'ids2', 'ids3'].map((host) => new Pool({
  host, port: 5433, database: 'ids', user: 'app',
  connectionTimeoutMillis: 2000, query_timeout: 2000, idleTimeoutMillis: 0, allowExitOnIdle: true,
}).on('error', () => {})) // The pool replaces a broken idle connection.

class Sequence {
  cache = []
  node = 0

  constructor(name) {
    this.name = name
  }

  async nextval() {
    do {
      if (this.cache.length <= 500 && !this.filling) {
        this.filling = this.fill().finally(() => { this.filling = null })
        this.filling.catch(() => {}) // Only callers that find the cache empty see the error.
      }
      if (this.cache.length === 0) await this.filling
    } while (this.cache.length === 0)
    return this.cache.shift()
  }

  async fill() {
    const sql = 'SELECT first, last FROM seqd.nextval_range($1, 1000)'
    for (const deadline = Date.now() + 15000; ; this.node = (this.node + 1) % nodes.length) {
      try {
        const { rows: [block] } = await nodes[this.node].query(sql, [this.name])
        for (let id = BigInt(block.first); id <= BigInt(block.last); id++) this.cache.push(id)
        return
      } catch (e) {
        if (Date.now() > deadline) throw e
        await new Promise((resolve) => setTimeout(resolve, 100))
      }
    }
  }
}

const orders = new Sequence('orders')

async function addOrder(item) {
  await shop.query('INSERT INTO orders (id, item) VALUES ($1, $2)', [await orders.nextval(), item])
}

module.exports = { addOrder }
