// Inserts with the node-postgres program of docs/applications.md, three at a time.
const { addOrder } = require(process.cwd() + '/page.js')

async function add(name) {
  for (let i = 0; i < 6; i++) {
    await addOrder(i % 3 === 1 ? 'refused' : name).catch((e) => console.log(e.message))
  }
}

Promise.all(Array.from({ length: 3 }, () => add('node-postgres'))).then(() => process.exit())
