import assert from "node:assert/strict";
import { test } from "node:test";
import { asOneStep } from "../../base/steps.ts";
import { RecentThreadTime } from "../../shard/recent-thread-time.ts";
import { LongCommitError } from "../../shard/sliced-operations.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { SlicedCalls } from "./sliced-calls.ts";
import type { SlicedCallsOptions } from "./sliced-calls.ts";

/** Returns the time after which a commit of these calls is undone, or undefined if it is not. */
function msUntilSliced(count: number, msOf: (at: number) => number, other?: Promise<void>) {
  let now = 0;
  const sliced = { isAvailable: true, ended: other, unsliced: new RecentThreadTime() };
  const model = { sliced, largeBatches: { backlog: {} } };
  const options = { model, clock: { monotonic: () => now } };
  const calls = new SlicedCalls<number>(options as unknown as SlicedCallsOptions);
  for (let at = 0; at < count; at++) calls.add(() => asOneStep(() => (now += msOf(at))));
  try {
    for (let at = 0; at < count; at++) calls.apply({ writtenBytes: 0 } as Transaction, at);
    return undefined;
  } catch (error) {
    if (!(error instanceof LongCommitError)) throw error;
    return Math.round(now);
  }
}

test("a commit is sliced as soon as its first calls predict that it is long", () => {
  assert.equal(
    msUntilSliced(3_000, () => 0.25),
    16,
  );
  assert.equal(
    msUntilSliced(3_000, () => 0.25, Promise.resolve()),
    4,
  );
});

test("few calls, one slow call or a few groups predict no long commit", () => {
  assert.equal(
    msUntilSliced(150, () => 0.25),
    undefined,
  );
  assert.equal(
    msUntilSliced(150, (at) => (at === 3 ? 500 : 0.25)),
    undefined,
  );
  assert.equal(
    msUntilSliced(30_000, (at) => (at < 200 && at % 10 === 0 ? 2 : 0)),
    undefined,
  );
});

test("a commit of over twice the limit is sliced after a fifth of the limit", () => {
  assert.equal(
    msUntilSliced(1_000, () => 0.125),
    10,
  );
  assert.equal(
    msUntilSliced(780, () => 0.125),
    undefined,
  );
});
