import assert from "node:assert/strict";
import { test } from "node:test";
import { Metadata, status } from "@grpc/grpc-js";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { CronosError } from "../base/errors.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { errorFromStatus, toServiceError } from "../protocols/grpc/messages/grpc-status.ts";
import { InFlightCallTracker } from "./in-flight-call-tracker.ts";
import { PublishCallBatcher } from "./publish-call-batcher.ts";

const later = 4e12;

function job(id: string, topic = "jobs", at = later) {
  return { topic, id, at, payload: id };
}

/**
 * Creates a merger that records its calls. A request is one byte, and each PublishEach fails with
 * `refusal`.
 */
function merging(refusal?: Error) {
  const pending = new InFlightCallTracker();
  const clock = new SimulatedClock();
  const sent: string[] = [];
  const call = async (_service: string, rpc: string, request: Buffer) => {
    sent.push(`${rpc} ${[...request].join()}`);
    if (rpc === "Publish") return { offset: request[0] };
    if (refusal !== undefined) throw refusal;
    return { results: [...request].map((offset) => ({ offset })) };
  };
  const merger = new PublishCallBatcher(
    { call: call as never, hold: (f) => pending.hold(f) },
    clock,
  );
  const publish = (topics: readonly string[]) => {
    const all = topics.map((topic, at) => merger.publish(topic, Buffer.of(at)));
    return Promise.all(all.map(async (each) => (await each).offset));
  };
  return { publish, sent, clock };
}

test("the publishes of a tick become one call per topic, and the first publish does not wait", async () => {
  const { publish, sent } = merging();
  const done = publish(["a", "a", "b", "a", "c", "b"]);
  assert.deepEqual(sent, ["Publish 0"]);
  assert.deepEqual(await done, [0, 1, 2, 3, 4, 5]);
  assert.deepEqual(sent, ["Publish 0", "PublishEach 1,3", "PublishEach 2,5", "Publish 4"]);
});

test("a merged call has at most 250 events", async () => {
  const { publish, sent } = merging();
  await publish(Array.from({ length: 600 }, () => "a"));
  assert.deepEqual(
    sent.map((line) => line.split(",").length),
    [1, 250, 250, 99],
  );
});

test("an older server gets single calls, and merging is retried after a minute", async () => {
  const failure = { code: status.UNIMPLEMENTED, details: "", metadata: new Metadata() };
  const { publish, sent, clock } = merging(errorFromStatus(toServiceError(failure)));
  const singles = ["Publish 0", "Publish 1", "Publish 2"];
  const tried = singles.toSpliced(1, 0, "PublishEach 1,2");
  for (const [waitMs, expected] of [
    [0, tried],
    [59_000, singles],
    [1_000, tried],
  ] as const) {
    await clock.advance(waitMs);
    assert.deepEqual(await publish(["a", "a", "a"]), [0, 1, 2]);
    assert.deepEqual(sent.splice(0), expected);
  }
});

test("a refused batch is sent again as single calls, but not to a lost server", async () => {
  const refused = merging(new CronosError("LIMIT_EXCEEDED", "Too many"));
  assert.deepEqual(await refused.publish(["a", "a", "a"]), [0, 1, 2]);
  const lost = merging(new CronosError("UNAVAILABLE", "No connection"));
  await assert.rejects(lost.publish(["a", "a", "a"]), { code: "UNAVAILABLE" });
  assert.deepEqual(lost.sent, ["Publish 0", "PublishEach 1,2"]);
});

test("a batch that the user may not publish is not sent again", async () => {
  const denied = merging(new CronosError("PERMISSION_DENIED", "Not this topic"));
  await assert.rejects(denied.publish(["a", "a", "a"]), { code: "PERMISSION_DENIED" });
  assert.deepEqual(denied.sent, ["Publish 0", "PublishEach 1,2"]);
});

test("concurrent publishes have the same results and errors as in an embedded database", async (t) => {
  const { events } = await serveDatabase(t);
  const { database: local } = await serveDatabase(t);
  const jobs = [
    ...Array.from({ length: 40 }, (_, at) => job(`id-${at % 30}`, `t${at % 3}`, later + at)),
    job(""),
    job("a", "no such topic!"),
    { ...job("b"), priority: 100 },
    { ...job("c"), priority: 3 },
    job("c"),
  ];
  const outcomes = (api: typeof events) => {
    const outcome = (each: (typeof jobs)[number]) => {
      return api.publish(each).catch(({ code, message }) => ({ code, message }));
    };
    return Promise.all(jobs.map(outcome));
  };
  assert.deepEqual(await outcomes(events), await outcomes(local.events));
});

test("a later call does not overtake publishes that wait to be merged", async (t) => {
  const { events } = await serveDatabase(t);
  const ids = ["a", "b", "c"];
  const published = Promise.all(ids.map((id) => events.publish(job(id))));
  assert.equal(await events.cancel({ topic: "jobs", ids }), 3);
  await published;
});

test("close() waits for publishes that wait to be merged", async (t) => {
  const { remote, database } = await serveDatabase(t);
  const published = Promise.all(["a", "b", "c"].map((id) => remote.events.publish(job(id))));
  await remote.close();
  assert.equal((await database.events.listPending({ topic: "jobs" })).items.length, 3);
  await published;
});
