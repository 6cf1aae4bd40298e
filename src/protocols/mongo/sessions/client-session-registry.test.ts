import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { mongoCodeOf } from "../../../mql/mql-error.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { ClientSessionRegistry } from "./client-session-registry.ts";

async function sessionsOf() {
  const { engine } = await memoryEngine();
  const clock = new RealClock();
  const open = (): ClientSessionRegistry =>
    new ClientSessionRegistry(clock, () => engine.openSession());
  return { open, close: () => engine.close() };
}

const codeOf = async (run: () => unknown): Promise<number | undefined> => {
  try {
    await run();
    return undefined;
  } catch (error) {
    return mongoCodeOf(error);
  }
};

test("ClientSession: a txnNumber identifies one write, and older numbers are rejected", async () => {
  const { open, close } = await sessionsOf();
  const sessions = open();
  const session = sessions.use("a");
  // Another process may have done the first write that this one sees.
  assert.equal(session.beginWrite(1n), true);
  assert.equal(session.beginWrite(2n), false);
  assert.equal(sessions.use("a").beginWrite(2n), true);
  assert.equal(await codeOf(() => session.beginWrite(1n)), 225);
  await close();
});

test("ClientSession: a commit can be retried, even after a restart", async () => {
  const { open, close } = await sessionsOf();
  const sessions = open();
  const session = sessions.use("a");
  await session.begin(1n);
  session.session.write((tx) => tx.put("Zkey", Buffer.from("x")));
  await Promise.all([session.commit(1n), session.commit(1n)]);
  await session.commit(1n);
  assert.equal(await codeOf(() => session.check(1n)), 256);
  assert.equal(await codeOf(() => session.begin(1n)), 50911);
  // Another process learns the outcome from the stored marker.
  const later = open().use("a");
  await later.commit(1n);
  assert.equal(await codeOf(() => later.commit(2n)), 251);
  sessions.close();
  await close();
});

test("ClientSession: commands of a transaction that has ended are refused", async () => {
  const { open, close } = await sessionsOf();
  const session = open().use("a");
  assert.equal(await codeOf(() => session.check(1n)), 251);
  await session.begin(1n);
  let isOver = false;
  session.onEnd(() => (isOver = true));
  session.abort();
  assert.deepEqual([isOver, session.isOpen], [true, false]);
  assert.equal(await codeOf(() => session.check(1n)), 251);
  assert.equal(await codeOf(() => session.commit(1n)), 251);
  await close();
});

test("ClientSession: a write is known as running until it has ended", async () => {
  const { open, close } = await sessionsOf();
  const session = open().use("a");
  session.beginWrite(1n);
  const first = Promise.reject(new Error("It has failed"));
  session.waitFor(first);
  assert.notEqual(session.writing, undefined);
  await session.writing;
  assert.equal(session.writing, undefined);
  session.waitFor(Promise.resolve());
  session.beginWrite(2n);
  assert.equal(session.writing, undefined);
  await close();
});
