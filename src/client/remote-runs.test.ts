import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { AckStream } from "./remote-acks.ts";

const topic = "workflow.w";
const run = { topic, id: "a" };
const start = { ...run, input: "1" };

test("a remote worker streams output, and sends no ack after its run has ended", async (t) => {
  const { events } = (await serveDatabase(t)).remote;
  const sent = t.mock.method(AckStream.prototype, "send");
  await events.startRun(start);
  const first = events.readOutput(run, { waitMs: Infinity });
  const worker = events.work({ topic }, async ({ deliveryId }) => {
    const claimed = await events.claimRun({ topic, deliveryId });
    assert.ok(claimed.status === "claimed");
    await events.writeOutput({ topic, deliveryId, chunks: ["7"] });
    await first;
    await events.saveRun({ topic, deliveryId, revision: claimed.revision, end: {} });
  });
  assert.equal((await first).chunks[0]?.chunk, "7");
  const last = await events.readOutput({ ...run, after: 1 }, { waitMs: Infinity });
  assert.deepEqual(last, { chunks: [], isFinished: true });
  await worker.close();
  assert.ok(sent.mock.calls.every((call) => !("isAck" in call.arguments[1])));
});

test("a transaction runs again if a command's reply is not the expected one", async (t) => {
  const { remote } = await serveDatabase(t);
  let tries = 0;
  await remote.transact(async (tx) => {
    await tx.events.changeRun({ operation: "startRun", request: start, expected: ++tries > 1 });
  });
  assert.equal(tries, 2);
});

test("a delivery id is not valid in another namespace", async (t) => {
  const { remote } = await serveDatabase(t);
  await remote.namespaces.create("other");
  const other = remote.namespace("other").events;
  for (const events of [remote.events, other]) await events.startRun(start);
  for await (const { deliveryId } of remote.events.subscribe({ topic, group: "workers" })) {
    await assert.rejects(other.claimRun({ topic, deliveryId }), { code: "NOT_FOUND" });
    break;
  }
});

test("requests with fields that contradict each other or are too large are refused", async (t) => {
  const { events } = await serveDatabase(t);
  const save = { topic, deliveryId: "d", revision: 1 };
  const step = { name: "s", kind: "step", state: "waiting", start } as const;
  await assert.rejects(events.startRun({ ...start, at: 1, in: 1 }), /either "at" or "in"/);
  await assert.rejects(events.saveRun({ ...save, wait: {}, end: {} }), /at most one of/);
  await assert.rejects(events.saveRun({ ...save, steps: [step] }), /steps\[0\].kind "step"/);
  await assert.rejects(events.startRun({ ...run, input: "é".repeat(600_000) }), {
    code: "TOO_LARGE",
  });
});
