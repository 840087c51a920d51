// Appended to the Node.js program of docs/applications.md. Prints its IDs.
async function pace() {
  await orders.nextval().then((id) => console.log(`id node-postgres ${id}`), (e) => console.log(e.message))
  setTimeout(pace, process.env.INTERVAL_MS)
}

pace()
