import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { LoopbackEvents } from "../../../test/support/loopback-events.ts";
import { isCronosError } from "../../base/errors.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { listenGrpc } from "../../protocols/grpc/listen.ts";
import type { BenchOptions, BenchProfile } from "./bench-options.ts";
import { resolveBenchOptions, benchProfiles } from "./bench-options.ts";
import { isBenchFreeOfErrors } from "./bench-result.ts";
import { runBench } from "./run-bench.ts";

async function serve(t: TestContext) {
  const events = new LoopbackEvents();
  const listener = await listenGrpc({
    engine: { events, encoded: events },
    address: "127.0.0.1:0",
    clock: new RealClock(),
  });
  t.after(async () => {
    events.stop();
    await listener.close();
  });
  return { events, address: listener.address };
}

const small: Partial<BenchOptions> = { durationMs: 200, delayMs: 100, publishers: 3 };
const silent = { progress: () => undefined };

/**
 * A busy machine sends few events in a short time, so limit the run by count instead of duration.
 */
const counts: Readonly<Record<BenchProfile, number>> = {
  harness: 3000,
  single: 300,
  stream: 300,
  drain: 3000,
  lag: 3000,
  idle: 4,
};

for (const profile of Object.keys(benchProfiles) as BenchProfile[]) {
  test(`runBench receives all it published: ${profile}`, async (t) => {
    const { address } = await serve(t);
    const options = resolveBenchOptions(profile, { ...small, events: counts[profile], address });
    const result = await runBench(options, silent);
    assert.ok(isBenchFreeOfErrors(result), JSON.stringify(result));
    assert.equal(result.published.events, counts[profile]);
    assert.equal(result.delivered.acknowledged, result.published.events);
    const perCall = result.published.events / options.batch;
    assert.equal(result.published.calls, perCall);
  });
}

// The lower bound depends on the machine's speed, so only pacer.test.ts checks it.
test("runBench is not faster than its rate", async (t) => {
  const { address } = await serve(t);
  const options = resolveBenchOptions("lag", { ...small, rate: 5_000, events: 1_500, address });
  const { events, ms } = (await runBench(options, silent)).published;
  assert.equal(events, 1_500);
  assert.ok(ms >= 250, `${ms} ms`);
});

test("runBench counts duplicate events and events from other publishers", async (t) => {
  const { address, events } = await serve(t);
  const deliver = events.subscribeEncoded.bind(events);
  events.subscribeEncoded = (options, subscriber) =>
    deliver(options, {
      ended: (reason) => subscriber.ended(reason),
      deliver: (delivery) => {
        const [first] = delivery.events;
        const foreign = first && { ...first, bytes: Buffer.from("0a0178", "hex") };
        const twice = foreign ? [foreign, first, ...delivery.events] : delivery.events;
        return subscriber.deliver({ ...delivery, events: twice });
      },
    });
  const options = resolveBenchOptions("harness", { ...small, events: 300, publishers: 1, address });
  const result = await runBench(options, silent);
  assert.ok(result.duplicates > 0 && result.duplicates === result.foreign);
  assert.equal(result.lost, 0);
});

test("runBench rejects when there is no server", async () => {
  const run = runBench(resolveBenchOptions("harness", { address: "127.0.0.1:1" }), silent);
  await assert.rejects(run, (error) => isCronosError(error, "UNAVAILABLE"));
});
