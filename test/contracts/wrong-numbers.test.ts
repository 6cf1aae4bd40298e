/**
 * A number that open() rejects must also be rejected over connect(). Protocol Buffers would
 * otherwise round it, wrap it, or treat it as an unset field.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../src/index.ts";
import type { EventsApi, Subscription } from "../../src/index.ts";
import { serveDatabase } from "../support/grpc-database.ts";

const numbers = [Number.NaN, 1.5, -2, -1, 0, 2 ** 43 + 1, Number.POSITIVE_INFINITY];
const topic = "t";
const cron = "0 0 1 1 *";
let made = 0;

type Call = (events: EventsApi, wrong: object) => unknown;

/** The functions, each with its numeric fields. */
const calls: Readonly<Record<string, readonly [fields: string, call: Call]>> = {
  listPending: ["limit from to", (events, wrong) => events.listPending({ topic, ...wrong })],
  listDeadLetters: ["limit", (events, wrong) => events.listDeadLetters({ topic, ...wrong })],
  subscribe: [
    "partition from credits",
    (events, wrong) => firstOf(events.subscribe({ topic, ...wrong })),
  ],
  replay: [
    "partition from to startOffset count speed",
    async (events, wrong) => {
      for await (const _ of events.replay({ topic, ...wrong })) break;
    },
  ],
  schedule: [
    "startAt endAt jitterMs priority",
    (events, wrong) => events.schedule({ topic: "s", name: "n", cron, payload: "x", ...wrong }),
  ],
  previewSchedule: ["count from", (events, wrong) => events.previewSchedule({ cron }, wrong)],
  configureTopic: [
    "partitions retentionMs retentionBytes dedupTtlMs maxAttempts ackTimeoutMs retryBackoffMs deadLetterRetentionMs",
    (events, wrong) => events.configureTopic(`new-${made++}`, wrong),
  ],
  seekGroup: [
    "offset time",
    (events, wrong) => events.seekGroup("g", topic, { position: wrong as { offset: number } }),
  ],
  runRetention: ["partition", (events, wrong) => events.runRetention({ topic, ...wrong })],
};

async function firstOf(subscription: Subscription): Promise<void> {
  await subscription[Symbol.asyncIterator]()
    .next()
    .finally(() => subscription.close());
}

test("invalid numbers have the same result with open() and connect()", async (t) => {
  const embedded = await open(":memory:");
  t.after(() => embedded.close());
  const both = [embedded.events, (await serveDatabase(t)).events];
  for (const events of both) {
    await events.configureTopic(topic, { partitions: 1 });
    await events.publish({ topic, id: "a", at: 1, payload: "x" });
    await events.createGroup("g", topic);
  }
  for (const [name, [fields, call]] of Object.entries(calls)) {
    for (const [field, value] of fields.split(" ").flatMap((f) => numbers.map((n) => [f, n]))) {
      const outcomes = both.map(async (events) => call(events, { [String(field)]: value }));
      const [here, there] = (await Promise.allSettled(outcomes)).map((outcome) => {
        return outcome.status === "fulfilled" ? "done" : outcome.reason.code;
      });
      assert.equal(there, here, `${name}() with ${field} ${value}`);
    }
  }
});
