// These tests pass on PostgreSQL. To make both fail, run:
//
//   npm install pg
//   seqd run --ids large --init schema.sql -- node --test
const assert = require("node:assert");
const { after, before, beforeEach, test } = require("node:test");
const { Client } = require("pg");
const shop = require("./shop.js");

const db = new Client({ connectionString: process.env.DATABASE_URL });
let order;

before(() => db.connect());
after(() => db.end());
beforeEach(async () => {
  await db.query("TRUNCATE customers, orders RESTART IDENTITY");
  order = await shop.addOrder(db, await shop.addCustomer(db, "first customer"), "tea");
});

test("an order has a buyer", async () => {
  assert.equal((await shop.buyerOf(db, order))?.name, "first customer");
});

test("a link leads to its order", async () => {
  assert.equal((await shop.orderAt(db, `/orders/${order.id}`))?.item, "tea");
});
