import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { HeldLog } from "./log-holds.ts";
import { ReplicaProcess } from "./replica-process.ts";
import type { ReplicaParts } from "./replica-process.ts";

function twoShards() {
  const [clock, random] = [new SimulatedClock(), new SeededRandom(1)];
  const network = new SimulatedNetwork(random);
  const held = new Set<object>();
  const node: ReplicaParts["node"] = {
    role: "following",
    epoch: 1,
    index: logIndex(9),
    holdsLease: false,
    check: { differing: [], compare: () => assert.fail("Nothing is compared") },
    transfer: (to) => Promise.reject(new CronosError("INVALID_ARGUMENT", `No node ${to}`)),
    holdLog: (after = 0) => {
      const log = { wholeFrom: after, newest: 9, release: () => void held.delete(log) };
      held.add(log);
      return log as HeldLog;
    },
  };
  const start = (shard: number): ReplicaProcess => {
    const peers = network.connect(`${shard}-a`, clock);
    return new ReplicaProcess({ shard, name: "a", node, peers, clock, random });
  };
  const soon = async <T>(work: Promise<T>): Promise<T> => {
    await Promise.allSettled([work, clock.advance(500)]);
    return work;
  };
  return { clock, network, held, soon, meta: start(0), other: start(1) };
}

test("ReplicaProcess holds a log until it is released, or the asker is gone", async () => {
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

test("ReplicaProcess passes refusals on, and leaves the roster when its node stops", async () => {
  const { clock, soon, meta, other } = twoShards();
  await clock.advance(500);
  const [, replica] = meta.roster.replicas;
  assert.ok(replica !== undefined);
  await assert.rejects(soon(meta.transfer(replica, "x")), { message: "No node x" });
  other.stopping();
  await clock.advance(100);
  assert.equal(meta.roster.replicas.length, 1);
});
