import assert from "node:assert/strict";
import { once } from "node:events";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { serveFakeEvents } from "../../../../test/support/grpc-fixture.ts";
import { until } from "../../../../test/support/until.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { respondInOrder } from "./ordered-responses.ts";

test("respondInOrder responds in request order, whatever the order of completion", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const random = new SeededRandom(7);
  events.settleEncoded = async (deliveryId) => {
    for (let turns = random.below(20); turns > 0; turns--) await new Promise(setImmediate);
    return Number(deliveryId);
  };
  const stream = caller.stream("EventService", "Ack");
  const answers: number[] = [];
  stream.on("data", (answer: { committed_offset: number }) => {
    answers.push(answer.committed_offset);
  });
  for (let id = 0; id < 1000; id++) stream.write({ delivery_id: `${id}`, success: true });
  stream.end();
  await once(stream, "end");
  assert.deepEqual(answers, [...Array(1000).keys()]);
});

test("respondInOrder stops reading while too many requests are in flight", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const waiting: (() => void)[] = [];
  let most = 0;
  events.publishBatchEncoded = () =>
    new Promise((resolve) => {
      const receipt = { published: 1, duplicates: 0, errors: [], firstOffset: 0, lastOffset: 0 };
      waiting.push(() => resolve(receipt));
      most = Math.max(most, waiting.length);
    });
  const stream = caller.stream("EventService", "PublishStream");
  let answered = 0;
  stream.on("data", (message: { receipts: object[] }) => (answered += message.receipts.length));
  for (let id = 0; id < 5000; id++) stream.write({ request_id: id });
  stream.end();
  const ended = once(stream, "end");
  await until(() => waiting.length >= 1024);
  for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate);
  assert.equal(most, 1024);
  await until(() => {
    waiting.splice(0).forEach((resolve) => resolve());
    return stream.readableEnded;
  });
  await ended;
  assert.equal(answered, 5000);
  assert.ok(most <= 1024, String(most));
});

test("respondInOrder drops the responses of a cancelled call", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const waiting: (() => void)[] = [];
  events.settleEncoded = () => new Promise((resolve) => waiting.push(() => resolve(1)));
  const stream = caller.stream("EventService", "Ack");
  stream.on("error", () => undefined);
  stream.write({ delivery_id: "d", success: true });
  await until(() => waiting.length > 0);
  stream.cancel();
  await caller.roundTrip();
  waiting.splice(0).forEach((resolve) => resolve());
  await caller.roundTrip();
  // The server still responds.
  events.settleEncoded = async () => 1;
  const next = caller.stream("EventService", "Ack");
  next.write({ delivery_id: "d", success: true });
  await once(next, "data");
  next.cancel();
  next.on("error", () => undefined);
});

test("respondInOrder spreads a burst of requests over turns of the event loop", async () => {
  const call = new Duplex({ objectMode: true, read: () => {}, write: (_, __, done) => done() });
  for (let count = 0; count < 3000; count++) call.push(Buffer.from("request"));
  call.push(null);
  let served = 0;
  respondInOrder(call as never, {
    live: new LongLivedCallRegistry(),
    requestsMax: 4096,
    bytesMax: 1 << 20,
    serve: async (request) => (served++, request),
    messages: (answers) => answers,
  });
  const counts = [0];
  await until(() => counts.push(served) && call.writableFinished, { everyTurn: true });
  assert.equal(served, 3000);
  assert.equal(Math.max(...counts.map((count, turn) => count - (counts[turn - 1] ?? 0))), 512);
});
