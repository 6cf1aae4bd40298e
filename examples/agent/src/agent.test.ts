/** The production workflow on a database in memory, whose clock moves only with advance(). */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "cronosdb";
import { APPROVAL_MS, defineAgent } from "./agent.ts";
import type { Model } from "./agent.ts";
import { addSampleOrder } from "./tools.ts";
import type { Order } from "./tools.ts";

/** Asks for a refund, and answers with the tool's result. */
const refunder: Model = async ({ messages, onText }) => {
  const result = messages.find(({ role }) => role === "tool");
  if (result === undefined) return { tool: "refund", input: "17" };
  onText(result.text);
  return undefined;
};

/** Starts a run, and lets a minute pass. */
async function start(t: TestContext, model: Model) {
  const db = await open(":memory:");
  t.after(() => db.close());
  await addSampleOrder(db);
  const agent = defineAgent(model);
  db.workflows.work(agent);
  const handle = await db.workflows.start(agent, "chat", "Please refund order 17");
  await db.clock.advance(60_000);

  const decide = (answer: boolean) => db.workflows.signal(agent, "chat", "approval-1", answer);
  const isRefunded = async () =>
    (await db.bucket<Order>("orders").findOne({ _id: "17" }))?.isRefunded;
  return { db, handle, decide, isRefunded };
}

test("a refund waits for its approval, and the model is asked once per turn", async (t) => {
  const model = t.mock.fn(refunder);
  const { handle, decide, isRefunded } = await start(t, model);
  assert.equal(await isRefunded(), false);
  await decide(true);
  assert.equal(await handle.result(), "Order 17 is refunded.");
  assert.equal(await isRefunded(), true);
  assert.equal(model.mock.callCount(), 2);
});

test("a rejected call does not run", async (t) => {
  const { handle, decide, isRefunded } = await start(t, refunder);
  await decide(false);
  assert.equal(await handle.result(), "The request was not approved.");
  assert.equal(await isRefunded(), false);
});

test("a call that nobody approves within a day does not run", async (t) => {
  const { db, handle, isRefunded } = await start(t, refunder);
  await db.clock.advance(APPROVAL_MS);
  assert.equal(await handle.result(), "The request was not approved.");
  assert.equal(await isRefunded(), false);
});

test("a model that fails is asked again, and its output has a higher attempt", async (t) => {
  let calls = 0;
  const { handle } = await start(t, async ({ onText }) => {
    onText("Hello");
    if (++calls === 1) throw new Error("The model is overloaded");
    return undefined;
  });
  const attempts: number[] = [];
  for await (const { attempt } of handle.stream()) attempts.push(attempt);
  assert.deepEqual(attempts, [1, 2]);
  assert.equal(await handle.result(), "Hello");
});
