// A shop with two bugs. Its tests pass as long as every table counts from 1.

async function addCustomer(db, name) {
  const { rows } = await db.query("INSERT INTO customers (name) VALUES ($1) RETURNING *", [name]);
  return rows[0];
}

async function addOrder(db, customer, item) {
  const { rows } = await db.query("INSERT INTO orders (customer_id, item) VALUES ($1, $2) RETURNING *", [customer.id, item]);
  return rows[0];
}

async function buyerOf(db, order) {
  // Bug: this should be order.customer_id.
  const { rows } = await db.query("SELECT * FROM customers WHERE id = $1", [order.id]);
  return rows[0];
}

async function orderAt(db, path) {
  // Bug: a JavaScript number cannot hold every bigint. The ID should remain a string.
  const id = Number(path.split("/").at(-1));
  const { rows } = await db.query("SELECT * FROM orders WHERE id = $1", [id]);
  return rows[0];
}

module.exports = { addCustomer, addOrder, buyerOf, orderAt };
