/** The production code on a database in memory, whose clock moves only with advance(). */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "cronosdb";
import { configure, startWorkers } from "./app.ts";
import { cardUpdated, dunning } from "./dunning.ts";
import { exportNotes } from "./export.ts";
import { day } from "./model.ts";
import type { Note, User } from "./model.ts";
import { services } from "./services.ts";
import { signUp, subscribe } from "./trial.ts";
import { changePlan } from "./webhooks.ts";

/** Starts the application with one user, Ann, whose card is declined. */
async function start(t: TestContext) {
  const mail = t.mock.method(services, "mail", async (_to: string, _text: string) => {}).mock;
  const charge = t.mock.method(services, "charge", async () => false).mock;
  const post = t.mock.method(services, "post", async () => new Response()).mock;

  const db = await open(":memory:", { warn: (message) => t.diagnostic(message) });
  t.after(() => db.close());
  await configure(db);
  startWorkers(db);
  await signUp(db, "ann");

  const plan = async () => (await db.bucket<User>("users").findOne({ _id: "ann" }))?.plan;
  const mailsTo = (user: string) => {
    return mail.calls.flatMap(({ arguments: [to, text] }) => (to === user ? [text] : []));
  };
  return { db, charge, post, plan, mailsTo };
}

test("a trial ends on the free plan after 14 days", async (t) => {
  const { db, plan, mailsTo } = await start(t);
  await db.clock.advance(14 * day - 1);
  assert.deepEqual(mailsTo("ann"), ["Welcome", "Three days left"]);
  assert.equal(await plan(), "trial");
  await db.clock.advance(1);
  assert.equal(await plan(), "free");
});

test("an account is suspended after four declined payments", async (t) => {
  const { db, charge, plan } = await start(t);
  await subscribe(db, "ann");
  await db.clock.advance(9 * day);
  assert.equal(charge.callCount(), 4);
  assert.equal(await plan(), "suspended");
});

test("a new card is charged at once", async (t) => {
  const { db, charge, plan, mailsTo } = await start(t);
  await subscribe(db, "ann");
  await db.clock.advance(day / 2);
  charge.mockImplementation(async () => true);
  await cardUpdated(db, "ann");
  assert.equal(await db.workflows.handle(dunning, "ann").result(), "paid");
  assert.deepEqual(mailsTo("ann"), ["Welcome", "Payment failed"]);
  assert.equal(await plan(), "pro");
});

test("a failing endpoint keeps its order, and delays no other customer", async (t) => {
  const { db, post } = await start(t);
  const failures = [500, 429];
  const received: string[] = [];
  post.mockImplementation(async (user: string, { body }: RequestInit) => {
    const status = (user === "ann" && failures.shift()) || 200;
    if (status === 200) received.push(`${user} ${JSON.parse(String(body)).plan}`);
    return new Response(null, { status, headers: { "retry-after": "90" } });
  });
  await signUp(db, "bob");
  await db.transact(async (tx) => {
    await changePlan(tx, "ann", "pro");
    await changePlan(tx, "ann", "free");
    await changePlan(tx, "bob", "pro");
  });
  await db.clock.advance(90_000);
  assert.deepEqual(received, ["bob pro"]);
  await db.clock.advance(5000);
  assert.deepEqual(received, ["bob pro", "ann pro", "ann free"]);
});

test("the nightly report adds up the notes of all users", async (t) => {
  const { db, mailsTo } = await start(t);
  await signUp(db, "bob");
  for (const user of ["ann", "ann", "bob"]) {
    await db.bucket<Note>("notes").insert({ user, text: "Tea" });
  }
  await db.clock.advance(day);
  assert.deepEqual(mailsTo("team"), ["3 notes, 2 of 2 users counted"]);
});

test("the caller of an export gets its result or its error", async (t) => {
  const { db } = await start(t);
  await db.bucket<Note>("notes").insert({ user: "ann", text: "Tea" });
  assert.deepEqual(await exportNotes(db, "ann"), ["Tea"]);
  await assert.rejects(exportNotes(db, "nobody"), /No user nobody/);
});
