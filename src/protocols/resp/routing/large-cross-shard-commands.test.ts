import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { latch } from "../../../../test/support/library-database.ts";
import { closedReply } from "../../../../test/support/pipe-client.ts";
import type { PipeClient } from "../../../../test/support/pipe-client.ts";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { must } from "../../../base/assert.ts";
import { hashSlotOfLatin1 } from "../../../base/crc16.ts";
import type { Steps } from "../../../base/steps.ts";
import { SessionProxy } from "./session-proxy.ts";
import { Scheduler } from "../../../ports/scheduler.ts";
import { sleep } from "../../../ports/sleep.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import { CrossShardKeyRunner } from "../../../sharding/keys/cross-shard-key-runner.ts";
import { withMovedSlots } from "../../../sharding/placement/plan.ts";
import { TransactionBranch } from "../../../sharding/transactions/branch.ts";
import type { BranchBeginRequest } from "../../../sharding/transactions/branch-messages.ts";
import { CrossShardCoordinator } from "../../../sharding/transactions/coordinator.ts";
import { KeyLockTable } from "../../../sharding/locks/key-locks.ts";
import { PreparedTransactionStore } from "../../../sharding/transactions/prepared.ts";

/** More items than one slice handles, and more writes than a commit applies one by one. */
const COUNT = 8_500;
const numbers = Array.from({ length: COUNT }, (_, n) => String(n));

/** Shard 0 coordinates, shard 1 decides with one key, and shard 2 prepares many. */
async function start(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const keys = [b, ...numbers.map((n) => `{${c}}${n}`)];
  const mset = ["MSET", ...keys.flatMap((key) => [key, `of ${key}`])];
  return { all, a, b, c, keys, mset, client: all.connect(0) };
}

/** Awaits `during` in each pause of any request. */
function onPause(t: TestContext, during: () => Promise<unknown> | void): void {
  const { join, nextSlice } = Scheduler.prototype;
  const pause = async (resume: () => Promise<void>) => {
    await during();
    await resume();
  };
  t.mock.method(Scheduler.prototype, "nextSlice", function (this: Scheduler) {
    return pause(() => nextSlice.call(this));
  });
  t.mock.method(Scheduler.prototype, "join", function (this: Scheduler) {
    const resume = join.call(this);
    return () => pause(resume);
  });
}

test("MSET, MGET and DEL of many keys use short calls, and readers see all or nothing", async (t) => {
  const { all, b, c, keys, mset, client } = await start(t);
  const operate = t.mock.method(CrossShardCoordinator.prototype, "operate").mock;
  const staged = t.mock.method(OperationTransaction.prototype, "applyStaged").mock;
  const reads: Promise<unknown>[] = [];
  const counts: Promise<unknown>[] = [];
  onPause(t, () => {
    reads.push(all.connect(1).call(["EXISTS", b, `{${c}}0`, `{${c}}${COUNT - 1}`]));
    counts.push(all.connect(2).call(`SET {${c}}other${counts.length} 1`));
  });
  const replies = client.pipeline(mset, ["MGET", "none", ...keys], ["DEL", ...keys, b]);
  const values = keys.map((key) => `of ${key}`);
  assert.deepEqual(await all.until(replies), ["OK", [undefined, ...values], String(COUNT + 1)]);
  assert.deepEqual(new Set(await all.until(Promise.all(reads))), new Set(["0", "3"]));
  await all.until(Promise.all(counts));
  assert.deepEqual(all.keyCounts(), [0, 0, counts.length]);
  assert.ok(operate.calls.every((call) => (call.arguments[0]?.keys?.length ?? 0) <= 2_000));
  assert.equal(staged.callCount(), 4, "Each write must be staged in both of its phases");
});

for (const victim of [0, 1, 2, "client"] as const) {
  test(`an MSET of many keys is atomic if ${victim} stops in any phase`, async (t) => {
    const { all, keys, mset } = await start(t);
    let left = 0;
    let stop = (): void => {};
    onPause(t, () => void (left-- === 0 && stop()));
    for (const pauses of [1, 4, 8, 11, 13]) {
      const client = all.connect(0);
      let isStopped = false;
      left = pauses;
      stop = () => {
        isStopped = true;
        if (victim === "client") client.close();
        else all.kill(victim, "power loss");
      };
      const reply = await all.until(client.call(mset), 100);
      assert.ok(isStopped, `The command must have more than ${pauses} pauses`);
      if (victim !== "client") await all.restart(victim);
      const size = await all.until(all.connect(1).call("DBSIZE"), 100);
      assert.ok(size === String(keys.length) || (size === "0" && reply !== "OK"), `${size} keys`);
      await all.until(all.connect(1).call("FLUSHDB"));
    }
  });
}

for (const mishap of ["restart", "restart after the finish", "full disk", "none"] as const) {
  test(`a large prepared transaction keeps its expiries and counts; mishap: ${mishap}`, async (t) => {
    const { all, b, c, mset, client } = await start(t);
    const staged = t.mock.method(OperationTransaction.prototype, "applyStaged").mock;
    const { finish } = PreparedTransactionStore.prototype;
    const { mock } = t.mock.method(PreparedTransactionStore.prototype, "finish");
    mock.mockImplementationOnce(function (this: PreparedTransactionStore, ...args) {
      if (mishap === "restart") return void all.kill(2);
      if (mishap === "full disk") all.storages[2]?.disk.failNext("write", "ENOSPC");
      return finish.apply(this, args);
    } satisfies typeof finish);
    const replies = client.pipeline("MULTI", `SET ${c} 1 PX 9000`, mset, `DEL {${c}}7`, "EXEC");
    assert.deepEqual((await all.until(replies)).at(-1), ["OK", "OK", "1"]);
    if (mishap.startsWith("restart")) await all.restart(2, "power loss");
    // After a failed append, the shard refuses commands until it can write again.
    await all.time.advance(3_000);
    const found = all.connect(2).call(`MGET ${b} ${c} {${c}}7 {${c}}8`);
    assert.deepEqual(await all.until(found), [`of ${b}`, "1", undefined, `of {${c}}8`]);
    assert.deepEqual(all.keyCounts(), [0, 1, COUNT]);
    const applied = staged.calls.filter((call) => call.error === undefined).length;
    assert.equal(applied, mishap === "full disk" ? 3 : 2, "Each attempt must stage its writes");
    await all.time.advance(10_000);
    assert.deepEqual(all.keyCounts(), [0, 1, COUNT - 1]);
  });
}

for (const shard of [0, 2]) {
  test(`a command on many keys of one shard waits for their locks, from shard ${shard}`, async (t) => {
    const { all, b, keys, client } = await start(t);
    await client.pipeline("BEGIN", `SET ${b} 1`, `SET ${keys.at(-1)} 1`);
    all.processes[1]?.clock.pause();
    const committed = client.call("COMMIT");
    await all.settle();
    const replies = all.connect(shard).pipeline(["DEL", ...keys.slice(1)], `SET ${keys[1]} new`);
    await all.time.advance(100);
    assert.ok(await all.isPending(replies));
    all.processes[1]?.clock.resume();
    assert.deepEqual(await all.until(Promise.all([committed, replies])), ["OK", ["1", "OK"]]);
    assert.deepEqual(all.keyCounts(), [0, 1, 1]);
  });
}

test("a command with many arguments is forwarded in slices, and keeps its place", async (t) => {
  const { all, c, keys, client } = await start(t);
  const many = keys.slice(1);
  const id = String(await client.call("CLIENT ID"));
  const send = t.mock.method(SessionProxy.prototype, "send").mock;
  const replies = client.pipeline(`SET ${many[0]} 1`, ["EXISTS", ...many], `SET ${many[1]} 1`);
  assert.deepEqual(await all.until(replies), ["OK", "1", "OK"]);
  const wasEncoded = send.calls.map((call) => call.arguments[0].encoded !== undefined);
  assert.deepEqual(wasEncoded, [false, true, false]);
  // CLIENT UNBLOCK must reach a command that the other shard is still parsing.
  onPause(t, () => {
    // Only the other shard can still pause after the command has been sent.
    if (send.callCount() === 4) void all.connect(0).call(`CLIENT UNBLOCK ${id}`);
    return sleep(all.time, 10);
  });
  const blocked = client.call(["BLPOP", ...numbers.map((n) => `{${c}}list${n}`), "0"]);
  assert.equal(await all.until(blocked), undefined);
});

test("an MSET of many keys is atomic if their slot moves meanwhile", async (t) => {
  const { all, c, keys, mset, client } = await start(t);
  const { balancer } = all.shards(0);
  const slot = hashSlotOfLatin1(c);
  let left = 0;
  let moved: Promise<unknown> | undefined;
  let target = 0;
  onPause(t, async () => {
    if (left-- !== 0) return;
    moved = balancer.change((plan) => withMovedSlots(plan, [slot, slot], target));
    await sleep(all.time, 1_000);
  });
  for ([left, target] of [
    [1, 0],
    [8, 2],
  ] as const) {
    const reply = await all.until(client.call(mset), 100);
    await all.until(
      must(moved).then(() => balancer.whenReached()),
      100,
    );
    assert.match(String(reply), /^(OK|-TRYAGAIN)/);
    const count = await all.until(client.call(["DEL", ...keys]));
    assert.equal(count, reply === "OK" ? String(keys.length) : "0");
    assert.deepEqual(all.keyCounts(), [0, 0, 0]);
  }
});

test("the library's delete() and exists() pause in a transaction, and keep their order", async (t) => {
  const { all, keys: names, mset, client } = await start(t);
  await all.until(client.call(mset));
  const conversation = all.engine(0).converse();
  await all.until(Promise.resolve(conversation.begin()));
  const { keys } = conversation.namespace("global");
  let pauses = 0;
  onPause(t, () => void pauses++);
  assert.equal(await all.until(keys.exists(...names)), names.length);
  assert.ok(pauses > 0);
  pauses = 0;
  const [deleted] = await all.until(
    Promise.all([keys.delete(...names), keys.set(must(names.at(-1)), "later")]),
  );
  assert.deepEqual([deleted, pauses > 0], [names.length, true]);
  assert.deepEqual(all.keyCounts(), [0, 1, COUNT]);
  await all.until(conversation.commit());
  assert.deepEqual(all.keyCounts(), [0, 0, 1]);
});

test("a consistent snapshot includes a large transaction that is still prepared", async (t) => {
  const { all, keys: names, mset, client } = await start(t);
  t.mock.method(PreparedTransactionStore.prototype, "finish", () => undefined);
  assert.equal(await all.until(client.call(mset)), "OK");
  assert.deepEqual(all.keyCounts(), [0, 1, 0]);
  const coordinator = all.shards(0).coordinate(all.engine(0).openSession());
  t.after(() => coordinator.close());
  let pauses = 0;
  onPause(t, () => void pauses++);
  await all.until(coordinator.begin(false, "all"));
  assert.deepEqual([coordinator.isAligned, pauses > 0], [true, true]);
  const keys = names.slice(-3);
  const use = { shard: 2, namespace: "global", keys, isWrite: false };
  assert.equal(await all.until(coordinator.operate(use, "count", keys)), 3);
});

test("a quota refuses an MSET of many keys on all shards", async (t) => {
  const { all, mset, client } = await start(t);
  await all.engine(0).limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 10_000 });
  await all.time.advance(2_000);
  assert.match(String(await all.until(client.call(mset))), /^-.*storage/i);
  assert.deepEqual(all.keyCounts(), [0, 0, 0]);
});

test("a large transaction keeps its locks although each of its pauses is long", async (t) => {
  const { all, a, b, c, mset, client } = await start(t);
  await all.until(client.pipeline("BEGIN", `SET ${a} 1`, `SET ${b} 1`));
  await all.until(client.pipeline(...numbers.map((n) => `SET {${c}}${n} 1`)));
  onPause(t, () => sleep(all.time, 6_000));
  assert.equal(await all.until(client.call("COMMIT"), 500), "OK");
  assert.equal(await all.until(client.call(mset), 500), "OK");
  assert.deepEqual(all.keyCounts(), [1, 1, COUNT]);
});

test("commands on a large collection fetch it in parts, and pause between their steps", async (t) => {
  const { all, a, b, c, client } = await start(t);
  await all.until(client.call(["ZADD", b, ...numbers.flatMap((n) => [n, `m${n}`])]));
  await all.until(client.call(`SET {${c}}text 1`));
  let pauses = 0;
  onPause(t, () => void pauses++);
  const replies = client.pipeline(
    `ZUNIONSTORE ${c} 2 ${b} ${a}`,
    `RENAME ${c} ${a}`,
    `ZRANGESTORE ${c} ${a} 0 -2 REV`,
    `ZUNIONSTORE ${c} 2 ${b} {${c}}text`,
    `ZDIFF 2 ${b} ${c}`,
    `ZINTER 2 ${a} ${b}`,
  );
  const [stored, renamed, reversed, wrongType, ...read] = await all.until(replies);
  assert.deepEqual([stored, renamed, reversed], [String(COUNT), "OK", String(COUNT - 1)]);
  assert.match(String(wrongType), /^-WRONGTYPE/);
  assert.deepEqual(read, [["m0"], numbers.map((n) => `m${n}`)]);
  assert.deepEqual(all.keyCounts(), [1, 1, 2]);
  assert.ok(pauses > 50, `${pauses} pauses`);
});

for (const when of ["ready", "woken"] as const) {
  test(`a ${when} BLMPOP across shards pauses, and pops nothing if its client leaves`, async (t) => {
    const { all, a, b, c, client } = await start(t);
    const other = all.connect(1);
    const list = `{${b}}list`;
    const wide = numbers.slice(0, 600).map((n) => n.padEnd(8_000));
    await all.until(other.call(["RPUSH", b, ...wide]));
    const pop = async (popper: PipeClient) => {
      const fill = () => all.until(other.call(`COPY ${b} ${list}`));
      if (when === "ready") await fill();
      const popped = popper.call(`BLMPOP 0 3 ${a} ${c} ${list} LEFT COUNT 599`);
      if (when === "woken") await all.time.advance(10).then(fill);
      return all.until(popped);
    };
    const { inSlices } = CrossShardCoordinator.prototype;
    let onPausedAttempt = (): void => client.close();
    t.mock.method(
      CrossShardCoordinator.prototype,
      "inSlices",
      function (this: CrossShardCoordinator, steps: Steps<unknown>) {
        const result = inSlices.call(this, steps);
        if (result instanceof Promise) onPausedAttempt();
        return result;
      },
    );
    assert.equal(await pop(client), closedReply);
    await all.time.advance(100);
    assert.deepEqual(await all.until(other.pipeline(`LLEN ${list}`, `DEL ${list}`)), ["600", "1"]);
    onPausedAttempt = () => {};
    assert.deepEqual(await pop(all.connect(0)), [list, wide.slice(0, -1)]);
    assert.equal(await all.until(other.call(`LLEN ${list}`)), "1");
  });
}

test("an XREAD of many streams blocks without locks after it has paused", async (t) => {
  const { all, b, keys, client } = await start(t);
  const read = client.call(["XREAD", "BLOCK", "0", "STREAMS", ...keys, ...keys.map(() => "$")]);
  await all.time.advance(1_000);
  assert.equal(await all.until(all.connect(1).call(`XADD ${b} 1-1 f v`)), "1-1");
  assert.deepEqual(await all.until(read), [[b, [["1-1", ["f", "v"]]]]]);
});

test("a command that fails after a pause leaves its transaction without its writes", async (t) => {
  const { all, a, b, c, client } = await start(t);
  await all.until(client.call(["RPUSH", b, ...numbers, "not a number"]));
  const replies = client.pipeline("BEGIN", `SET ${c} old`, `SORT ${b} STORE ${c}`, `SET ${a} 1`);
  assert.match(String((await all.until(replies))[2]), /^-ERR One or more scores/);
  assert.deepEqual(await all.until(client.pipeline("COMMIT", `GET ${c}`)), ["OK", "old"]);
});

test("a shard collects, compares and encodes the names of a large lock before it needs them", async (t) => {
  const { all, mset, client } = await start(t);
  const taken = t.mock.method(KeyLockTable.prototype, "take").mock;
  const prepared = t.mock.method(PreparedTransactionStore.prototype, "add").mock;
  const { begin } = TransactionBranch.prototype;
  let isBeginning = false;
  let pauses = 0;
  t.mock.method(
    TransactionBranch.prototype,
    "begin",
    function (this: TransactionBranch, request: BranchBeginRequest) {
      isBeginning = true;
      return begin.call(this, request).finally(() => (isBeginning = false));
    },
  );
  onPause(t, () => void (isBeginning && pauses++));
  assert.equal(await all.until(client.call(mset)), "OK");
  assert.ok(pauses > 0);
  assert.ok(taken.calls.some((call) => call.arguments[1]?.size === COUNT));
  assert.equal(prepared.calls[0]?.arguments[0]?.encodedNames?.count, COUNT);
});

/** Keeps the next command across shards from working once it has its locks, until the result is called. */
function delayNextCommand(t: TestContext): () => void {
  const released = latch();
  const { complete } = CrossShardKeyRunner.prototype;
  function completeLater(this: CrossShardKeyRunner, ...args: Parameters<typeof complete>) {
    return released.opened.then(() => complete.apply(this, args));
  }
  t.mock.method(CrossShardKeyRunner.prototype, "complete", completeLater, { times: 1 });
  return () => released.open();
}

test("a small write waits for one of the commands across shards that queue for its key", async (t) => {
  const { all, a, b, client } = await start(t);
  await all.until(client.call(["ZADD", b, ...numbers.slice(0, 10).flatMap((n) => [n, n])]));
  const { mock } = t.mock.method(KeyLockTable.prototype, "take");
  const targets = ["w", "x", "y", "z"].map((name) => `{${a}}${name}`);
  const release = delayNextCommand(t);
  const stored = targets.map((key) => all.connect(0).call(`ZUNIONSTORE ${key} 1 ${b}`));
  await all.time.advance(100);
  assert.ok(mock.callCount() > targets.length);
  const added = client.call(`ZADD ${b} 0 new`);
  await all.time.advance(100);
  release();
  await all.until(added);
  const sizes = await all.until(Promise.all(stored));
  assert.deepEqual(sizes.toSorted(), ["10", "11", "11", "11"]);
});

test("commands across shards do not take turns with the slices of a write", async (t) => {
  const { all, a, b, client } = await start(t);
  await all.until(client.call(["ZADD", b, ...numbers.flatMap((n) => [n, n])]));
  const release = delayNextCommand(t);
  let ended = 0;
  const stored = ["w", "x", "y", "z"].map(async (name) => {
    await all.connect(0).call(`ZUNIONSTORE {${a}}${name} 1 ${b}`);
    ended++;
  });
  await all.time.advance(100);
  const local = client.call(`ZUNIONSTORE {${b}}copy 1 ${b}`).then(() => ended);
  await all.time.advance(100);
  release();
  const endedBefore = await all.until(local);
  await all.until(Promise.all(stored));
  assert.ok(endedBefore <= 2, `${endedBefore} commands have ended before the write`);
});

test("KEYS reads one moment of all shards, and writers do not wait for it", async (t) => {
  const { all, a, b, c, keys, mset, client } = await start(t);
  await all.until(client.pipeline(mset, ["SET", `{${a}}token`, "1"]));
  const writer = all.connect(1);
  const places = [a, c].map((tag) => `{${tag}}token`);
  const moves: unknown[] = [];
  let moving: Promise<unknown> | undefined;
  // KEYS stays in its first pause until the writes have ended.
  onPause(t, () => {
    moving ??= writer.pipeline(["RENAME", ...places], ["DEL", b]).then((it) => moves.push(...it));
    return moving;
  });
  const listed = await all.until(client.call("KEYS *"));
  assert.deepEqual([moves, listed], [["OK", "1"], [...keys, places[0]].toSorted()]);
  assert.deepEqual(await all.until(client.call("KEYS *token")), [places[1]]);
});

test("RANDOMKEY pauses among expired keys, and writers do not wait for it", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const client = all.connect(0);
  const writer = all.connect(1);
  const tag = all.keyOn(1);
  const writes = Array.from({ length: 10_000 }, (_, n) => `SET {${tag}}${n} 1 PX 1000`);
  // The pause keeps the expired keys from being removed.
  await all.until(writer.pipeline(...writes, "CLIENT PAUSE 5000 WRITE"));
  await all.time.advance(2_000);
  const written: unknown[] = [];
  let writing: Promise<unknown> | undefined;
  onPause(t, () => {
    writing ??= writer.pipeline("CLIENT UNPAUSE", `SET ${tag} 1`).then((it) => written.push(...it));
    return writing;
  });
  assert.equal(await all.until(client.call("RANDOMKEY")), undefined);
  assert.deepEqual(written, ["OK", "OK"]);
});

test("a command with few keys may use as much memory on a shard as one with many", async (t) => {
  const { all, a, b, client } = await start(t);
  const { mock } = t.mock.method(all.engine(1).shardParts.shard, "begin");
  await all.until(client.pipeline(["ZADD", a, "1", "m"], ["ZUNIONSTORE", b, "1", a]));
  assert.equal(mock.calls[0]?.arguments[0]?.bytesMax, 256 * 1024 * 1024);
});

test("after a conflict, all shards of a client's transaction expect its calls for a second", async (t) => {
  const { all, a, b, c, client } = await start(t);
  const { mock } = t.mock.method(Scheduler.prototype, "expectCall");
  const transact = async (meanwhile?: string): Promise<[unknown, number]> => {
    mock.resetCalls();
    await all.until(client.pipeline("BEGIN", `GET ${b}`, `SET ${a} 1`, `SET ${c} 1`));
    if (meanwhile !== undefined) await all.until(all.connect(1).call(meanwhile));
    const reply = await all.until(client.call("COMMIT"));
    return [String(reply).split(" ")[0], new Set(mock.calls.map((it) => it.this)).size];
  };
  assert.deepEqual(await transact(`SET ${b} 2`), ["-NOT_COMMITTED", 0]);
  assert.deepEqual(await transact(), ["OK", 3]);
  await all.time.advance(1_000);
  assert.deepEqual(await transact(), ["OK", 0]);
});

test("KEYS resolves the name of its namespace once for all shards", async (t) => {
  const { all, a, b, c, client } = await start(t);
  for (const name of ["other", "own"]) {
    const pairs = [a, b, c].flatMap((tag) => [`{${tag}}${name}`, "1"]);
    const setUp = [`NAMESPACE CREATE ${name}`, `NAMESPACE USE ${name}`, ["MSET", ...pairs]];
    await all.until(client.pipeline(...setUp));
  }
  const { begin } = CrossShardCoordinator.prototype;
  const moves = ["NAMESPACE MOVE own former", "NAMESPACE MOVE other own"];
  async function beginAfterMoves(this: CrossShardCoordinator, ...args: Parameters<typeof begin>) {
    await all.connect(0).pipeline(...moves);
    return begin.apply(this, args);
  }
  t.mock.method(CrossShardCoordinator.prototype, "begin", beginAfterMoves, { times: 1 });
  const expected = (name: string) => [a, b, c].map((tag) => `{${tag}}${name}`).toSorted();
  assert.deepEqual(await all.until(client.call("KEYS *")), expected("own"));
  assert.deepEqual(await all.until(client.call("KEYS *")), expected("other"));
});
