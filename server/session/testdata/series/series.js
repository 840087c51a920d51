// Usage: series.js HOST PORT REPEATS SQL...
const { Client } = require('pg')

async function main(host, port, repeats, ...statements) {
  const client = new Client({ host, port, user: 'postgres', database: 'postgres' })
  await client.connect()

  for (const sql of statements) {
    for (let i = 0; i < repeats; i++) {
      await client.query(sql, ['s', 100])
    }
  }

  await client.end()
}

main(...process.argv.slice(2))
