import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { sleep } from "../../../ports/sleep.ts";
import { CrossShardKeyRunner } from "../../../sharding/keys/cross-shard-key-runner.ts";
import { FetchedRowsView } from "../../../sharding/keys/fetched-rows.ts";
import { TransactionBranch } from "../../../sharding/transactions/branch.ts";

const JOBS = 900;
const fill = `for n = 1, ${JOBS} do
  redis.call('hset', 'job' .. n, 'data', ('x'):rep(1100), 'parent', n) redis.call('zadd', 'done', n, n)
end`;
/** Removes the jobs as BullMQ does, and returns the sum of a field that read-ahead does not reach. */
const trim = `local sum = 0
for _, id in ipairs(redis.call('zrange', 'done', 0, -1)) do
  local job = 'job' .. id
  sum = sum + (redis.call('hmget', job, 'parent', 'other')[1] or 0)
  redis.call('del', job, job .. 'a', job .. 'b', job .. 'c', job .. 'd', job .. 'e')
end
redis.call('incrby', 'sum', sum)
redis.call('del', 'done')
return sum`;
const SUM = (JOBS * (JOBS + 1)) / 2;

/** Starts shards with jobs. Each fetched row counts a hundredfold, so that the script is large. */
async function startWithJobs(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3 });
  await all.until(all.connect(0).call(["EVAL", fill, "0"]));
  const { add } = FetchedRowsView.prototype;
  t.mock.method(FetchedRowsView.prototype, "add", function (this: FetchedRowsView, ...args) {
    const before = this.foundRows;
    add.apply(this, args);
    this.foundRows += 99 * (this.foundRows - before);
  } satisfies typeof add);
  return all;
}

/** Awaits `before` ahead of each call of an asynchronous method. */
function precede<Name extends string>(
  t: TestContext,
  [prototype, name]: readonly [Record<Name, (...args: never[]) => Promise<unknown>>, Name],
  before: (self: unknown) => Promise<unknown> | void,
): void {
  const original = prototype[name];
  t.after(() => void (prototype[name] = original));
  prototype[name] = async function (this: unknown, ...args: never[]) {
    await before(this);
    return original.apply(this, args);
  };
}

test("a script on very many keys locks all keys, in few round trips, also in MULTI", async (t) => {
  const all = await startWithJobs(t);
  const { mock } = t.mock.method(CrossShardKeyRunner.prototype, "fetch");
  let written: Promise<unknown> | undefined;
  precede(t, [CrossShardKeyRunner.prototype, "flush"], async () => {
    written = all.connect(2).call("INCR unrelated");
    assert.equal(await all.isPending(written), true);
  });
  const replies = all.connect(1).pipeline("MULTI", ["EVAL", trim, "0"], "EXEC");
  assert.equal(String((await all.until(replies)).at(-1)), String(SUM));
  assert.ok(mock.callCount() < 60, `${mock.callCount()} round trips`);
  assert.equal(await written, "1");
  assert.deepEqual(await all.until(all.connect(0).pipeline("GET sum", "DBSIZE")), [`${SUM}`, "2"]);
});

test("a script on very many keys is undone everywhere if a shard dies before the commit", async (t) => {
  const all = await startWithJobs(t);
  let prepares = 0;
  precede(t, [TransactionBranch.prototype, "prepare"], async () => {
    if (++prepares === 2) all.kill(0);
  });
  const counts = all.keyCounts();
  const reply = all.connect(1).call(["EVAL", trim, "1", all.keyOn(1)]);
  assert.match(String(await all.until(reply)), /^-/);
  await all.restart(0);
  assert.equal(await all.until(all.connect(2).call("DBSIZE")), String(JOBS + 1));
  assert.deepEqual(all.keyCounts(), counts);
});

test("shards wait for a script that is slow, but not for a short one that falls silent", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = all.keys();
  const source = "for _, key in ipairs(KEYS) do redis.call('incr', key) end return 1";
  const run = () => all.until(all.connect(1).call(["EVAL", source, "3", ...keys]), 500);
  let fetchMs = 0;
  let prepares = 0;
  precede(t, [CrossShardKeyRunner.prototype, "fetch"], () => sleep(all.time, fetchMs));
  precede(t, [CrossShardKeyRunner.prototype, "flush"], () => sleep(all.time, 70_000));
  precede(t, [TransactionBranch.prototype, "prepare"], () => sleep(all.time, 20_000 * prepares++));
  assert.match(String(await run()), /held its keys for too long/);
  fetchMs = 1_000;
  assert.equal(await run(), "1");
  assert.deepEqual(await all.until(all.connect(0).call(["MGET", ...keys])), ["1", "1", "1"]);
});
