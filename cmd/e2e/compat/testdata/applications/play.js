// Inserts with the node-postgres program of docs/applications.md, three at a time.
require('pg').types.setTypeParser(20, Number) // Many applications round a bigint like this.
Date.now = () => 0 // No deadline may depend on the wall clock.
const { orders, addOrder } = require(process.cwd() + '/orders.js')

async function add(name) {
  for (let i = 0; i < 6; i++) {
    await addOrder(i % 3 === 1 ? 'refused' : name).catch((e) => console.log(e.message))
  }
}

async function main() {
  await Promise.all(Array.from({ length: 3 }, () => add('node-postgres')))
  console.log('done')
  const sequences = {}
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    const [item, name] = line.split(' ')
    sequences[name] ??= new orders.constructor(name)
    orders.nextval = () => sequences[name].nextval()
    await addOrder(item).catch((e) => console.log(e.message))
    console.log('done')
  }
}

main().then(() => process.exit())
