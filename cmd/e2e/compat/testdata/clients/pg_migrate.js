// node-pg-migrate: its runner and its shorthands, up and down, with rows.
const fs = require('fs'), os = require('os'), path = require('path')
const section = (name) => console.log('#', name)
const MIGRATIONS = {
  '1_authors.js': `
exports.up = (pgm) => {
  pgm.createTable('authors', { id: 'id', name: { type: 'varchar(30)', notNull: true, unique: true }, added: { type: 'timestamp', notNull: true, default: '2020-01-01' } })
  pgm.sql("INSERT INTO authors (name) VALUES ('Ann'), ('Bob')")
}
exports.down = (pgm) => pgm.dropTable('authors')`,
  '2_books.js': `
exports.up = (pgm) => {
  pgm.createSequence('numbers', { start: 100, increment: 10 })
  pgm.createTable('books', {
    id: { type: 'bigint', primaryKey: true, sequenceGenerated: { precedence: 'BY DEFAULT' } },
    number: { type: 'int', default: pgm.func("nextval('numbers')") },
    author_id: { type: 'int', references: 'authors', onDelete: 'CASCADE', notNull: true },
    title: { type: 'text', notNull: true }, extra: { type: 'jsonb', default: '{}' },
  }, { comment: 'what they wrote' })
  pgm.createIndex('books', ['author_id', { name: 'title', sort: 'DESC' }], { unique: true })
  pgm.sql("INSERT INTO books (author_id, title) SELECT id, 'Life of ' || name FROM authors ORDER BY id")
}
exports.down = (pgm) => { pgm.dropTable('books'); pgm.dropSequence('numbers') }`,
  '2a_tags.js': `
exports.up = (pgm) => {
  pgm.createTable('tags', { word: { type: 'text', primaryKey: true } })
  pgm.addColumn('tags', { weight: 'int' })
  pgm.createIndex('tags', 'weight')
}`,
  '3_change.js': `
exports.shorthands = { price: { type: 'numeric(8,2)', notNull: true, default: 5 } }
exports.up = async (pgm) => {
  pgm.addColumns('books', { price: 'price', pages: { type: 'int' } })
  pgm.addConstraint('books', 'dear', { check: 'price > 1' })
  pgm.renameColumn('books', 'title', 'name')
  pgm.alterColumn('authors', 'name', { type: 'text' })
  const { rows } = await pgm.db.query('SELECT count(*)::int AS n FROM authors')
  pgm.sql('UPDATE books SET pages = {n}', { n: rows[0].n })
  pgm.alterSequence('numbers', { increment: 1 })
}
exports.down = (pgm) => {
  pgm.alterSequence('numbers', { increment: 10 })
  pgm.alterColumn('authors', 'name', { type: 'varchar(30)' })
  pgm.renameColumn('books', 'name', 'title')
  pgm.dropConstraint('books', 'dear')
  pgm.dropColumns('books', ['price', 'pages'])
}`,
  '4_breaks.js': `
exports.up = (pgm) => { pgm.addColumn('books', { lost: 'int' }); pgm.sql("INSERT INTO authors (name) VALUES ('Ann')") }`,
}

async function main() {
  const { runner } = await import(path.join(process.env.NODE_PATH, 'node-pg-migrate/dist/bundle/index.js'))
  const { Client } = require('pg')
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'migrations-'))
  for (const [name, text] of Object.entries(MIGRATIONS)) fs.writeFileSync(path.join(dir, name), text)
  const db = new Client()
  await db.connect()
  const state = async () => {
    const { rows } = await db.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")
    for (const { tablename: t } of rows) {
      const { rows } = await db.query(`SELECT * FROM ${t} ORDER BY 1`)
      console.log(' ', t, JSON.stringify(t === 'pgmigrations' ? rows.map((r) => r.name) : rows))
    }
    console.log(' ', JSON.stringify((await db.query('SELECT sequencename, last_value FROM pg_sequences ORDER BY 1')).rows))
  }
  const migrate = async (options) => {
    const log = (s) => console.log(String(s).replace(dir, 'DIR'))
    const done = await runner({ databaseUrl: {}, dir, migrationsTable: 'pgmigrations', logger: { debug: log, info: log, warn: log, error: log }, ...options })
    console.log(JSON.stringify(done.map((m) => m.name)))
    await state()
  }
  const failure = async (f) => { try { await f() } catch (e) { console.log(e.code, e.message, e.detail, e.constraint) } }
  section('up')
  await migrate({ direction: 'up', count: 1 })
  await migrate({ direction: 'up', count: 3, singleTransaction: false })
  section('a migration that fails')
  await failure(() => migrate({ direction: 'up' }))
  await state()
  section('down')
  await migrate({ direction: 'down', count: 1 })
  await migrate({ direction: 'up', count: 1 })
  await migrate({ direction: 'down', count: 4 })
  await db.end()
  fs.rmSync(dir, { recursive: true })
}
main().catch((e) => { console.log(e); process.exit(1) })
