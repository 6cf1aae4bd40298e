/** A dead letter records its handler's stack trace, and the worker logs that the event died. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../../src/index.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { until } from "../support/until.ts";

async function embedded(t: TestContext) {
  const warnings: string[] = [];
  const db = await open(":memory:", { warn: (message) => void warnings.push(message) });
  t.after(() => db.close());
  return { db, clock: db.clock, warnings };
}

async function remote(t: TestContext) {
  const warnings: string[] = [];
  t.mock.method(process, "emitWarning", (message: string) => void warnings.push(message));
  const { remote: db, clock } = await serveDatabase(t);
  return { db, clock, warnings };
}

const event = { topic: "t", id: "a", at: 1, payload: "x" };

function sendMail(): never {
  throw new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED") });
}

for (const opened of [embedded, remote]) {
  test(`a dead letter has the last stack, and is logged: ${opened.name}`, async (t) => {
    const { db, clock, warnings } = await opened(t);
    const { events } = db;
    await events.configureTopic("t", { partitions: 1, maxAttempts: 2, retryBackoffMs: 1 });
    await events.publish(event);
    const worker = events.work({ topic: "t" }, sendMail);
    await until(async () => (await events.eventState("t", "a")) === "retrying");
    await clock.advance(100);
    await until(() => warnings.length === 2);
    await worker.close();
    assert.match(warnings[0] ?? "", /^Event t\/a, attempt 1: TypeError: fetch failed\n/);
    assert.match(warnings[1] ?? "", /^Event t\/a became a dead letter after attempt 2: TypeError/);

    const [letter] = (await events.listDeadLetters({ topic: "t" })).items;
    assert.ok(letter !== undefined);
    const { lastError, stack = "" } = letter;
    assert.equal(lastError, "TypeError: fetch failed, caused by Error: connect ECONNREFUSED");
    assert.match(stack, /^TypeError: fetch failed\n +at \S*sendMail /);
    assert.match(stack, /\nCaused by Error: connect ECONNREFUSED\n +at \S*sendMail /);
    assert.equal(String(Buffer.from(letter.payload)), "x");
    // A dead letter can be published as it is.
    await events.publish({ ...letter, id: "again" });
  });

  test(`nack() stores a bounded stack, until the next failure: ${opened.name}`, async (t) => {
    const { events } = (await opened(t)).db;
    await events.configureTopic("t", { partitions: 1, maxAttempts: 1 });
    await events.publish(event);
    const stacks = ["x".repeat(5_000_000), undefined];
    const stored: (string | undefined)[] = [];
    for await (const delivery of events.subscribe({ topic: "t", group: "g", from: "earliest" })) {
      await delivery.nack("broken", { stack: stacks[stored.length] });
      stored.push((await events.listDeadLetters({ topic: "t" })).items[0]?.stack);
      if (stored.length === stacks.length) break;
      await events.redriveDeadLetters({ topic: "t" });
    }
    assert.deepEqual(stored, ["x".repeat(8192), undefined]);
  });

  test(`nack() in a transaction stores its stack: ${opened.name}`, async (t) => {
    const { db } = await opened(t);
    await db.events.configureTopic("t", { partitions: 1, maxAttempts: 1 });
    await db.events.publish(event);
    for await (const taken of db.events.subscribe({ topic: "t", group: "g", from: "earliest" })) {
      await db.transact((tx) => tx.events.nack(taken, "broken", { stack: "at here" }));
      break;
    }
    const { items } = await db.events.listDeadLetters({ topic: "t" });
    assert.deepEqual(
      items.map(({ stack }) => stack),
      ["at here"],
    );
  });
}
