import assert from "node:assert/strict";
import { test } from "node:test";
import { allCapabilities } from "../base/capabilities.ts";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { LogRetentionHandle, StoreFileChunks } from "./log-retention.ts";
import { ReplicaPeerEndpoint } from "./replica-peer-endpoint.ts";
import type { ReplicaPeerEndpointDependencies } from "./replica-peer-endpoint.ts";

function twoShards() {
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const network = new SimulatedNetwork(random);
  const held = new Set<object>();
  const node: ReplicaPeerEndpointDependencies["node"] = {
    role: "following",
    checkedRole: "following",
    epoch: 1,
    index: logIndex(9),
    holdsLease: false,
    isCatchingUp: false,
    capabilities: allCapabilities,
    storage: { isWhole: true, isFull: false },
    keepLogFor: () => {},
    flush: async () => {},
    check: { differing: [], compare: () => assert.fail("Nothing is compared") },
    transfer: (to) => Promise.reject(new CronosError("INVALID_ARGUMENT", `No node ${to}`)),
    holdLog: (after = 0) => {
      const log = { wholeFrom: after, newest: 9, release: () => void held.delete(log) };
      held.add(log);
      return log as LogRetentionHandle;
    },
  };
  const start = (
    shard: number,
    name = "a",
    more: Partial<ReplicaPeerEndpointDependencies> = {},
  ): ReplicaPeerEndpoint => {
    const peers = network.connect(`${shard}-${name}`, clock);
    return new ReplicaPeerEndpoint({ shard, name, node, peers, clock, random, ...more });
  };
  const soon = async <T>(work: Promise<T>): Promise<T> => {
    await Promise.allSettled([work, clock.advance(500)]);
    return work;
  };
  return { clock, network, held, soon, node, start, meta: start(0), other: start(1) };
}

test("ReplicaPeerEndpoint holds a log until it is released, or the requester disappears", async () => {
  const { clock, network, held, soon, meta } = twoShards();
  const log = await soon(meta.holdLog(1, 4));
  await clock.advance(100_000);
  assert.deepEqual([log.wholeFrom, log.newest, held.size], [4, 9, 1]);
  log.release();
  await clock.advance(100);
  assert.equal(held.size, 0);
  await soon(meta.holdLog(1));
  network.cutOff.add("0-a");
  await clock.advance(31_000);
  assert.equal(held.size, 0);
});

test("ReplicaPeerEndpoint forwards errors, and leaves the roster when its node stops", async () => {
  const { clock, soon, meta, other } = twoShards();
  await clock.advance(500);
  const [, replica] = meta.roster.replicas;
  assert.ok(replica !== undefined);
  await assert.rejects(soon(meta.transfer(replica, "x")), { message: "No node x" });
  other.stopping();
  await clock.advance(100);
  assert.equal(meta.roster.replicas.length, 1);
});

test("the last increment of a stopping node does not depend on other nodes", async () => {
  const { clock, network, soon, start, meta, other } = twoShards();
  start(1, "b");
  for (const own of [meta, other]) own.stopping();
  await clock.advance(500);
  assert.equal(meta.sourceOf(1), "b");
  network.cutOff.add("1-b");
  assert.equal((await soon(meta.holdLog(1, 4, "b"))).newest, 9);
});

test("ReplicaPeerEndpoint sends its store to another node, and never the beginning twice", async () => {
  const { clock, network, soon, start, meta } = twoShards();
  const pieces = [
    { kind: "file", path: "store/base.mdb" },
    { kind: "bytes", bytes: Buffer.from("a\nb") },
  ] as const;
  async function* readStore(): StoreFileChunks {
    yield* pieces;
    return { min: 3, max: 4 };
  }
  start(2, "b", { readStore });
  await clock.advance(500);
  const open = async () => must((await soon(meta.holdLog(2, 0, meta.sourceOf(2)))).readStore)();
  const whole = await open();
  const broken = await open();
  for (const expected of [...pieces, { min: 3, max: 4 }]) {
    assert.deepEqual((await soon(whole.next())).value, expected);
  }
  await soon(broken.next());
  network.cutOff.add("0-a");
  await clock.advance(31_000);
  network.cutOff.clear();
  await clock.advance(6_000);
  await assert.rejects(soon(broken.next()), /Node b was interrupted in sending shard 2/);
});

for (const obstacle of ["lag", "copy", "unchecked rows", "backup"] as const) {
  test(`ReplicaPeerEndpoint is surplus only after this obstacle is gone: ${obstacle}`, async () => {
    const { clock, soon, node, start } = twoShards();
    const leading = { ...node, role: "leading", checkedRole: "leading", holdsLease: true } as const;
    const meta = start(0, "b", { node: leading });
    const storage = (isWhole: boolean) => ({ isWhole, isFull: false });
    const index = logIndex(obstacle === "lag" ? 8 : 9);
    const next = { ...node, index, storage: storage(obstacle !== "copy") };
    const old = { ...node, storage: storage(obstacle !== "unchecked rows") };
    let calls = 0;
    start(2, "b", { node: leading });
    start(2, "c", { node: next });
    start(2, "d", { node: old, onSurplus: () => void calls++ });
    const hold = obstacle === "backup" ? await soon(meta.holdLog(2, 0, "d")) : undefined;
    meta.announce({ replicas: 2, holders: [[], [], ["b", "c"]] });
    await clock.advance(10_000);
    assert.equal(calls, 0);
    for (const each of [next, old]) Object.assign(each, node);
    hold?.release();
    await clock.advance(3_000);
    assert.equal(calls, 1);
  });
}

test("ReplicaPeerEndpoint flushes another shard's replica", async (t) => {
  const { clock, soon, node, meta } = twoShards();
  const flush = t.mock.method(node, "flush");
  await clock.advance(1_000);
  await soon(meta.flush(1));
  assert.equal(flush.mock.callCount(), 1);
});

test("a replica is announced as joining until it has checked its data", async () => {
  const { clock, node, start, meta } = twoShards();
  start(2, "a", { node: { ...node, checkedRole: "joining" } });
  await clock.advance(500);
  assert.equal(meta.roster.replicas.find(({ shard }) => shard === 2)?.role, "joining");
});
