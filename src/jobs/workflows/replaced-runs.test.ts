/** Tests publishes with `replace` whose id belongs to a stored run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { dayMs, openLibrary } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

const topic = "workflow.mail";
const replace = { replace: true } as const;

function eventOf(id: string, input: string, delayMs = 0) {
  return { topic, id, payload: JSON.stringify(input), in: delayMs };
}

async function openMailer(t: TestContext) {
  const db = await openLibrary(t);
  const sent: string[] = [];
  const mail = defineWorkflow(
    "mail",
    async (flow, to: string) => {
      await flow.step("send", () => void sent.push(to));
      await flow.sleep("rest", 10_000);
    },
    { key: (to) => to, perKey: { runs: 1 } },
  );
  return { db, sent, mail };
}

type Database = Awaited<ReturnType<typeof openLibrary>>;

const event = eventOf("a", "new", 2000);
const publishes: Record<string, (db: Database) => Promise<unknown>> = {
  "a publish": (db) => db.events.publish(event, replace),
  "a debounced publish": (db) => db.events.publish(event, { replace: "unless-running" }),
  "a sync transaction": (db) => db.transact((tx) => tx.events.publish(event, replace)),
  "an async transaction": (db) =>
    db.transact(async (tx) => void (await tx.events.publish(event, replace))),
  "a drafted transaction": async (db) => {
    const others = Array.from({ length: 2000 }, (_, at) => eventOf(`other${at}`, "x", dayMs));
    await db.events.publishBatch(others);
    await db.transact(async (tx) => {
      await Promise.all([...others, event].map((each) => tx.events.publish(each, replace)));
    });
  },
};

for (const [name, publish] of Object.entries(publishes)) {
  test(`${name} replaces the input and the start of a run that has not begun`, async (t) => {
    const { db, sent, mail } = await openMailer(t);
    db.workflows.work(mail);
    await db.workflows.start(mail, "a", "old", { in: 60_000 });
    await publish(db);
    await db.clock.advance(1000);
    assert.equal(sent.length, 0);
    await db.clock.advance(2000);
    assert.deepEqual(sent, ["new"]);
  });
}

test("a run with a replaced input frees its slot, and waits for one of its new key", async (t) => {
  const { db, sent, mail } = await openMailer(t);
  await db.workflows.start(mail, "a", "ann");
  await db.workflows.start(mail, "b", "ann");
  await db.workflows.start(mail, "c", "bob");
  const { duplicate } = await db.events.publish(eventOf("a", "bob"), replace);
  db.workflows.work(mail);
  await db.clock.advance(1000);
  assert.deepEqual([duplicate, sent.toSorted()], [false, ["ann", "bob"]]);
  await db.clock.advance(30_000);
  assert.deepEqual(sent.toSorted(), ["ann", "bob", "bob"]);
});

test("a replacement is a duplicate if its run has begun, and has not expired by its time", async (t) => {
  const { db, sent, mail } = await openMailer(t);
  db.workflows.work(mail);
  const isDuplicate = async (input: string, delayMs = 0) => {
    const options = { replace: "unless-running" } as const;
    const { duplicate } = await db.events.publish(eventOf("a", input, delayMs), options);
    await db.clock.advance(6000);
    return duplicate;
  };
  assert.equal(await isDuplicate("first"), false);
  assert.equal(await isDuplicate("begun"), true);
  assert.equal(await isDuplicate("ended"), true);
  const { published, duplicates } = await db.events.publishBatch([eventOf("a", "x")], replace);
  assert.deepEqual([published, duplicates], [0, 1]);
  assert.equal(await isDuplicate("expired", 8 * dayMs), false);
  await db.clock.advance(9 * dayMs);
  assert.deepEqual(sent, ["first", "expired"]);
});

test("a replacement with keepTime leaves a queued run waiting only for its slot", async (t) => {
  const { db, sent, mail } = await openMailer(t);
  db.workflows.work(mail);
  await db.workflows.start(mail, "a", "ann");
  await db.workflows.start(mail, "b", "ann");
  await db.clock.advance(100);
  await db.events.publish(eventOf("b", "bob"), { replace: true, keepTime: true });
  await db.clock.advance(11_000);
  assert.deepEqual(sent, ["ann", "bob"]);
});
