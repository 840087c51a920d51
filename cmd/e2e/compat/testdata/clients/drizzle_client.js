// Drizzle: drizzle-kit's generate, migrate, push and pull, then queries, transactions and resets with drizzle-orm.
// A command of drizzle-kit takes seconds to start, so the steps that have a function in its API use that instead.
const assert = require('assert'), fs = require('fs'), os = require('os'), path = require('path'), { spawnSync } = require('child_process')
const { sql, eq, count } = require('drizzle-orm'), { drizzle } = require('drizzle-orm/node-postgres')
const { migrate } = require('drizzle-orm/node-postgres/migrator')
const { generateDrizzleJson, generateMigration, pushSchema } = require('drizzle-kit/api')
const section = (name) => console.log('#', name)
const show = (value) => console.log(JSON.stringify(value))

const schema = (columns, tables) => `
const { pgTable, pgSequence, pgEnum, serial, integer, bigint, text, varchar, jsonb, timestamp, index, check } = require('drizzle-orm/pg-core')
const { sql } = require('drizzle-orm')
exports.numbers = pgSequence('numbers', { startWith: 100, increment: 10 })
exports.state = pgEnum('state', ['draft', 'sold'])
exports.authors = pgTable('authors', { id: serial().primaryKey(), name: varchar({ length: 30 }).notNull().unique() })
exports.books = pgTable('books', {
  id: bigint({ mode: 'number' }).primaryKey().generatedAlwaysAsIdentity({ startWith: 5 }),
  number: integer().default(sql\`nextval('numbers'::regclass)\`),
  author: integer().notNull().references(() => exports.authors.id, { onDelete: 'cascade' }),
  title: text().notNull(), state: exports.state().default('draft'), ${columns}
}, (t) => [index('by_title').on(t.title.desc()), check('named', sql\`title <> ''\`)])
${tables}`

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'drizzle-'))
process.on('exit', () => fs.rmSync(dir, { recursive: true }))
process.chdir(dir)
fs.symlinkSync(process.env.NODE_PATH, 'node_modules')

function writeSchema(file, ...parts) {
  fs.writeFileSync(file, schema(...parts))
  return require(path.join(dir, file))
}

// kit runs a command, and prints its output without the progress display and the random name of a migration.
function kit(line, config) {
  const { PGHOST, PGPORT, PGUSER, PGDATABASE } = process.env
  const dbCredentials = { url: `postgres://${PGUSER}@${PGHOST}:${PGPORT}/${PGDATABASE}` }
  fs.writeFileSync('drizzle.config.json', JSON.stringify({ dialect: 'postgresql', schema: './schema.js', dbCredentials, ...config }))
  const { status, stdout, stderr } = spawnSync(process.execPath, ['node_modules/drizzle-kit/bin.cjs', ...line.split(' ')], { encoding: 'utf8' })
  assert(status === 0 && stderr === '', stdout + stderr) // A failed push also exits with 0.
  console.log('$', line)
  console.log(stdout.replaceAll(dir, 'DIR').replace(/^.*(Pulling schema|fetching|fetched|migration file).*\n/gm, ''))
}

// quietly hides the progress display of an API function.
async function quietly(work) {
  const write = process.stdout.write
  process.stdout.write = () => true
  try { return await work() } finally { process.stdout.write = write }
}

async function main() {
  const db = drizzle({ connection: {} })
  const query = async (text) => (await db.execute(text)).rows
  const failure = (work) => work.then(() => console.log('no error'), ({ message, cause }) => console.log(cause?.code, cause?.message ?? message))

  section('generate and migrate')
  const first = writeSchema('first.js', '', "exports.old = pgTable('old', { id: serial().primaryKey() })")
  const statements = await generateMigration(generateDrizzleJson({}), generateDrizzleJson(first))
  fs.mkdirSync('drizzle/meta', { recursive: true })
  fs.writeFileSync('drizzle/first.sql', statements.join('--> statement-breakpoint\n'))
  fs.writeFileSync('drizzle/meta/_journal.json', JSON.stringify({ entries: [{ tag: 'first', when: 1, breakpoints: true }] }))
  for (let i = 0; i < 2; i++) await migrate(db, { migrationsFolder: 'drizzle' })
  show(await query('SELECT * FROM drizzle.__drizzle_migrations'))

  section('push, with a filter for the tables of seqd_keys')
  const second = writeSchema('schema.js', 'extra: jsonb().default({}), at: timestamp({ withTimezone: true }).defaultNow()', '')
  await query('CREATE EXTENSION seqd_keys')
  kit('push --verbose', { tablesFilter: ['!sequence_keys', '!sequence_requests'] })

  section('push again, with seqd_keys in another schema')
  await query('DROP EXTENSION seqd_keys; CREATE SCHEMA keys; CREATE EXTENSION seqd_keys SCHEMA keys')
  assert.deepEqual((await quietly(() => pushSchema(second, db))).statementsToExecute, [])

  section('pull')
  kit('pull', { out: 'pulled' })
  // The tables are read concurrently, so their order varies, and so does that of the imports.
  console.log(fs.readFileSync('pulled/schema.ts', 'utf8').split('\n\n').slice(1).map((part) => part.trim()).sort().join('\n'))

  section('rows')
  const { authors, books } = second
  const add = async (on, name) => {
    const [author] = await on.insert(authors).values({ name }).returning()
    show(await on.insert(books).values([{ author: author.id, title: 'Life' }, { author: author.id, title: 'Birds', extra: { pages: 7 } }])
      .returning({ id: books.id, number: books.number, author: books.author, state: books.state, extra: books.extra }))
  }
  await add(db, 'Ann')
  await failure(add(db, 'Ann'))
  await failure(db.insert(books).values({ author: 999, title: 'By nobody' }))
  show(await db.insert(authors).values({ name: 'Ann' }).onConflictDoUpdate({ target: authors.name, set: { name: 'Anna' } }).returning())
  show(await drizzle(db.$client, { schema: { authors } }).query.authors.findMany())

  section('transactions')
  const counts = (on) => on.select({ name: authors.name, n: count() }).from(authors).leftJoin(books, eq(books.author, authors.id)).groupBy(authors.name).orderBy(authors.name)
  await failure(db.transaction(async (tx) => {
    await add(tx, 'Bob')
    await failure(tx.transaction(async (nested) => { await add(nested, 'Cid'); nested.rollback() }))
    show(await counts(tx))
    tx.rollback()
  }, { isolationLevel: 'repeatable read' }))
  show(await counts(db))

  section('reset')
  await db.execute(sql`TRUNCATE ${authors} RESTART IDENTITY CASCADE`)
  await add(db, 'Ann')
  await db.$client.end()
}
main().catch((e) => { console.log(e); process.exit(1) })
