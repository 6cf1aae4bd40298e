import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../base/errors.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { AckMessage, AckStream } from "./remote-acks.ts";
import { RemoteEventDelivery } from "./remote-event-delivery.ts";

const away = new CronosError("UNAVAILABLE", "Connection dropped");
const unknown = new CronosError("NOT_FOUND", "Delivery is not known");
const settled = new CronosError("NOT_FOUND", "It is settled", { details: { isSettled: true } });

/** Creates an event whose server responds with these errors, and then with success. */
function newEvent(answers: readonly (CronosError | undefined)[], isReturning = true) {
  const clock = new SimulatedClock();
  const sent: AckMessage[] = [];
  const acks: Pick<AckStream, "send"> = {
    async send(_id, message) {
      const error = answers[sent.length];
      sent.push(message);
      if (error !== undefined) throw error;
    },
  };
  const stored = {
    topic: "t",
    id: "a",
    at: 1,
    payload: Buffer.from("p"),
    meta: {},
    createdAt: 1,
    partition: 0,
    offset: 0,
  };
  const lease = { attempt: 1, ackTimeoutMs: 30_000 };
  const delivery = { event: stored, deliveryId: "d", ...lease, resumeId: "" };
  const lost: unknown[] = [];
  const listener = { onAnswered: () => {}, onSettled: () => {}, onLost: () => lost.push(delivery) };
  const receivedAt = clock.monotonic();
  const group = { hasEnded: false };
  const parts = { acks: acks as AckStream, clock, ...listener, isReturning, receivedAt, group };
  return { event: new RemoteEventDelivery(delivery, parts), sent, clock, lost, group };
}

test("an acknowledgement is sent again until the server is back", async () => {
  const { event, sent, clock } = newEvent([away, away, away]);
  const acked = event.ack();
  assert.equal(event.isAnswered, true);
  await clock.advance(10_000);
  await acked;
  assert.deepEqual(
    sent,
    Array.from({ length: 4 }, () => ({ isAck: true })),
  );
});

test("a resent acknowledgement succeeds if only the first response was lost", async () => {
  const { event, clock } = newEvent([away, settled]);
  const acked = event.ack();
  await clock.advance(1000);
  await acked;
  await assert.rejects(newEvent([settled]).event.ack(), settled);
});

test("a resent acknowledgement fails if the server has stored neither attempt", async () => {
  const { event, clock } = newEvent([away, unknown]);
  const refused = assert.rejects(event.ack(), unknown);
  await clock.advance(1000);
  await refused;
});

test("the acknowledgements of a private subscription are not resent after a lost connection", async () => {
  const { event, sent } = newEvent([away], false);
  await assert.rejects(event.ack(), away);
  assert.equal(sent.length, 1);
});

test("an event that outlives its private group needs no acknowledgement", async () => {
  // The acknowledgement was in flight to the lost server, or to the next server.
  for (const error of [away, unknown]) {
    const { event, sent, clock, group } = newEvent([error]);
    const acked = event.ack();
    group.hasEnded = true;
    await clock.advance(10_000);
    await acked;
    await event.extend();
    assert.equal(sent.length, 1);
  }
});

test("hold() extends the event for as long as it is held", async () => {
  const { event, sent, clock, lost } = newEvent([undefined, undefined, undefined, unknown]);
  const release = event.hold();
  await clock.advance(35_000);
  assert.equal(sent.length, 3);
  assert.equal(lost.length, 0);
  await clock.advance(10_000);
  assert.equal(lost.length, 1, "The server does not know it any more");
  release();
  await clock.advance(60_000);
  assert.equal(sent.length, 4);
});

test("an event that was buffered for long is not fresh, and holdsLease() asks the server", async () => {
  for (const [answer, expected] of [
    [undefined, true],
    [unknown, false],
    [away, false],
  ] as const) {
    const { event, clock } = newEvent([answer]);
    assert.equal(event.isFresh, true);
    await clock.advance(8000);
    assert.equal(event.isFresh, false);
    assert.equal(await event.holdsLease(), expected);
  }
});

test("invalid arguments are rejected before anything is sent", async () => {
  const { event, sent } = newEvent([]);
  const refused = { code: "INVALID_ARGUMENT" };
  await assert.rejects(event.postpone(-1), refused);
  await assert.rejects(event.nack("", { delayMs: 0.5 }), refused);
  await assert.rejects(event.extend(Number.NaN), refused);
  assert.equal(sent.length, 0);
});
