import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../base/errors.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { dataOperations } from "../protocols/grpc/services/data-operations.ts";
import { isReadOnlyCall, CallRetryState } from "./retries.ts";
import type { FailoverChannel } from "./failover-channel.ts";

test("isReadOnlyCall() identifies the read-only data operations", () => {
  for (const [operation, { operation: row }] of dataOperations) {
    const isKnown = isReadOnlyCall("Call", { operation });
    // A wait for a result or output is repeated by remote-result.ts, with the time that is left.
    const isLongPoll = operation === "events.result" || operation === "events.readOutput";
    assert.equal(isKnown, !row.writes([]) && !isLongPoll, operation);
  }
});

const calls = [
  ["EventService", "GetEvent", true],
  ["EventService", "ListPending", true],
  ["EventService", "Cancel", false],
  ["EventService", "Publish", false],
  ["DataService", "WatchMap", false],
  ["DataService", "WriteSeries", false],
  ["TopicService", "ConfigureTopic", false],
] as const;

for (const [service, name, expected] of calls) {
  test(`isReadOnlyCall() of ${service}.${name}`, () => {
    assert.equal(isReadOnlyCall(name, {}), expected);
  });
}

test("CallRetryState counts the time that the first attempt waited for a connection", async () => {
  const clock = new SimulatedClock();
  const channel = { waitForFailover: async () => {} } as FailoverChannel;
  const retries = new CallRetryState({ channel, clock, retryMs: 30_000 });
  const calledAt = clock.monotonic();
  const answers: boolean[] = [];
  for (let count = 0; count < 3; count++) {
    await clock.advance(10_000);
    answers.push(
      await retries.waitForRetry(new CronosError("UNAVAILABLE", "No connection"), calledAt),
    );
  }
  assert.deepEqual(answers, [true, true, false]);
});
