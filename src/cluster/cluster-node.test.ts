import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStateFile } from "../../test/support/memory-state-file.ts";
import { NodeClock } from "../../test/support/node-clock.ts";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import { noFaults, SimulatedStream, untilSettled } from "../../test/support/simulated-stream.ts";
import { bytes, formatRows } from "../../test/support/test-shard.ts";
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { sleep } from "../ports/sleep.ts";
import { Shard } from "../shard/shard.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { catchUpWithLeader } from "./catch-up.ts";
import { ClusterNode } from "./cluster-node.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import type { NodeRole } from "./cluster-view.ts";

const clock = new SimulatedClock();

class World {
  readonly log = new SimulatedStream();
  readonly leases = new SimulatedStream();
  readonly random = new SeededRandom(1);
  readonly network = new SimulatedNetwork(this.random);
  readonly roles: string[] = [];
  shard: Shard | undefined;

  start(name: string, options: Partial<ClusterNodeOptions> = {}): Promise<ClusterNode> {
    const calm = { clock: options.clock ?? clock, random: this.random, faults: noFaults };
    return ClusterNode.start({
      name,
      clock,
      random: this.random,
      log: this.log.connect(calm),
      leases: this.leases.connect(calm),
      peers: this.network.connect(name, calm.clock),
      base: openMemoryTree(new MemoryTreeStorage()),
      copyPlace: memoryStateFile(),
      historyFile: memoryStateFile(),
      setAside: async () => "aside",
      memtableBytesMax: 10_000,
      lead: async (log, parts) => {
        const { base } = parts.replica;
        const own = { log, base, clock, groupCommit: true, memtableBytesMax: 10_000 };
        const shard = await Shard.open({ ...own, ...parts });
        this.shard = shard;
        return {
          close: async () => {
            await shard.close();
            await log.close();
          },
        };
      },
      onRole: (role: NodeRole) => void this.roles.push(`${name} ${role}`),
      ...options,
    });
  }
}

test("ClusterNode replicates the leader's writes, and reports its progress", async () => {
  const world = new World();
  const first = await world.start("a");
  await clock.advance(2_000);
  assert.equal(first.isServingLeader, true);
  const second = await world.start("b");
  const written = world.shard?.execute((tx) => tx.put("k", bytes("1")));
  await untilSettled(clock, written ?? Promise.reject(new Error("Nobody leads")));
  await clock.advance(3_000);
  assert.deepEqual([second.role, second.leader, second.recordsBehind], ["following", "a", 0]);
  const view = second.snapshot();
  assert.equal(view && formatRows(view), "k=1");
  view?.release();
  await untilSettled(clock, first.close());
  await clock.advance(4_000);
  assert.equal(second.isServingLeader, true);
  const changes = "a taking over, a leading, a stopped, b taking over, b leading";
  assert.equal(world.roles.join(", "), changes);
  await untilSettled(clock, second.close());
});

test("ClusterNode.retire() hands over, and the node follows without leading again", async () => {
  const world = new World();
  const first = await world.start("a");
  await clock.advance(2_000);
  const second = await world.start("b");
  await clock.advance(1_000);
  assert.equal(await untilSettled(clock, first.retire()), true);
  assert.equal(first.leader, "b");
  await clock.advance(300);
  assert.deepEqual([first.role, second.isServingLeader], ["following", true]);
  assert.equal(await first.retire(), false);
  await assert.rejects(untilSettled(clock, second.transfer("a")), /Node a is stopping/);
  await untilSettled(clock, second.close());
  await clock.advance(10_000);
  assert.equal(first.role, "following");
  await untilSettled(clock, first.close());
});

/** Starts a node, and returns a function for the silence that the node reports to its database. */
async function startReportingSilence(world: World, name: string) {
  let nodeSilentMs: (() => number | undefined) | undefined;
  const node = await world.start(name, {
    lead: async (log, parts) => {
      ({ nodeSilentMs } = parts);
      return log;
    },
  });
  return { node, silentMs: () => must(nodeSilentMs)() };
}

for (const startsAt of ["before", "after"]) {
  test(`a node that starts ${startsAt} the leader freezes reports its silence`, async () => {
    const world = new World();
    const own = new NodeClock(clock);
    await world.start("a", { clock: own, lead: async (log) => log });
    await clock.advance(2_000);
    if (startsAt === "after") own.kill();
    const { node, silentMs } = await startReportingSilence(world, "b");
    await clock.advance(startsAt === "after" ? 0 : 1_000);
    own.kill();
    await clock.advance(5_000);
    assert.equal(node.isServingLeader, true);
    assert.equal(Math.round(must(silentMs()) / 1_000), 5);
    await untilSettled(clock, node.close());
  });
}

test("a leader reports a follower's silence until it returns, and none after a handover", async () => {
  const world = new World();
  const own = new NodeClock(clock);
  const first = await world.start("a", { clock: own, lead: async (log) => log });
  await clock.advance(2_000);
  const { node, silentMs } = await startReportingSilence(world, "b");
  await clock.advance(1_000);
  await untilSettled(clock, first.transfer("b"));
  await clock.advance(2_000);
  assert.equal(silentMs(), undefined);
  own.pause();
  await clock.advance(8_000);
  assert.equal(Math.round(must(silentMs()) / 1_000), 8);
  own.resume();
  await clock.advance(1_000);
  assert.equal(silentMs(), undefined);
  await Promise.all([first, node].map((each) => untilSettled(clock, each.close())));
});

test("a node that cannot lead leaves the lease to other nodes", async () => {
  const world = new World();
  const errors: string[] = [];
  const lead = async (): Promise<never> => {
    // Whatever its code, this error must not be mistaken for a problem with the log.
    throw new CronosError("OUT_OF_RANGE", "Model cannot be built");
  };
  const broken = await world.start("a", { lead, onError: ({ code }) => void errors.push(code) });
  const other = await world.start("b");
  await clock.advance(30_000);
  assert.deepEqual([broken.role, other.isServingLeader], ["following", true]);
  assert.ok(!world.roles.includes("a joining"));
  assert.ok(errors.includes("OUT_OF_RANGE"));
  await Promise.all([broken, other].map((node) => untilSettled(clock, node.close())));
});

test("a node that has just failed to take over rejects a handover with that reason", async () => {
  const world = new World();
  const lead = (): Promise<never> => Promise.reject(new CronosError("UNAVAILABLE", "No answer"));
  const broken = await world.start("a", { lead });
  await clock.advance(1_000);
  const other = await world.start("b");
  await clock.advance(5_000);
  const told = new RegExp(
    "Node a cannot become the leader now: it has just failed to take over, " +
      "and may try again in \\d s",
  );
  await assert.rejects(untilSettled(clock, other.transfer("a")), told);
  await Promise.all([broken, other].map((node) => untilSettled(clock, node.close())));
});

/** A node whose takeovers stall for longer than the lease, and fail because of that. */
function stallingNode(world: World, stalls: number): Promise<ClusterNode> {
  const own = new NodeClock(clock);
  const lead: ClusterNodeOptions["lead"] = async (log) => {
    if (stalls-- <= 0) return log;
    own.pause();
    await sleep(clock, 3_000);
    own.resume();
    throw new CronosError("UNAVAILABLE", "This node does not lead the database now");
  };
  return world.start("a", { clock: own, lead });
}

test("a node whose lease ran out during its takeover accepts a hand-over", async () => {
  const world = new World();
  const stalled = await stallingNode(world, 1);
  await clock.advance(100);
  const other = await world.start("b");
  await clock.advance(5_000);
  assert.deepEqual([stalled.role, other.isServingLeader], ["following", true]);
  assert.equal(await untilSettled(clock, other.transfer("a")), "a");
  await Promise.all([stalled, other].map((node) => untilSettled(clock, node.close())));
});

test("a node whose lease runs out during every takeover backs off", async () => {
  const world = new World();
  const stalled = await stallingNode(world, Infinity);
  await clock.advance(15_000);
  const cycle = ["a taking over", "a following"];
  assert.deepEqual(world.roles, [...cycle, ...cycle]);
  await untilSettled(clock, stalled.close());
});

for (const [timeoutMs, outcome] of [
  [1_000, "UNAVAILABLE"],
  [5_000, "b"],
] as const) {
  test(`transfer() to a node that stalls for 2.2 s, with timeoutMs ${timeoutMs}`, async () => {
    const world = new World();
    const deadlines = { leaseMs: 2_000, timeoutMs };
    const leader = await world.start("a", { deadlines });
    await clock.advance(2_000);
    const own = new NodeClock(clock);
    const follower = await world.start("b", { clock: own, deadlines });
    await clock.advance(1_000);
    own.pause();
    clock.after(2_200, () => own.resume());
    const transfer = leader.transfer("b").catch((error: unknown) => toCronosError(error).code);
    assert.equal(await untilSettled(clock, transfer), outcome);
    await Promise.all([leader, follower].map((node) => untilSettled(clock, node.close())));
  });
}

test("catchUpWithLeader() asks the leader although the follower has missed its renewals", async () => {
  const world = new World();
  const leader = await world.start("a");
  await clock.advance(2_000);
  const own = new NodeClock(clock);
  const follower = await world.start("b", { clock: own });
  await clock.advance(1_000);
  own.pause();
  await untilSettled(
    clock,
    must(world.shard).execute((tx) => tx.put("login", bytes("1"))),
  );
  await clock.advance(3_000);
  assert.equal(follower.leader, undefined);
  const parts = { peers: world.network.connect("asker", clock), clock, timeoutMs: 1_000 };
  assert.equal(await untilSettled(clock, catchUpWithLeader(follower, parts)), false);
  const catching = catchUpWithLeader(follower, parts);
  own.resume();
  assert.equal(await untilSettled(clock, catching), true);
  assert.equal(follower.index, leader.index);
  await Promise.all([leader, follower].map((node) => untilSettled(clock, node.close())));
});

for (const holder of ["leader", "follower"]) {
  test(`ClusterNode.holdLog() on the ${holder} keeps the log until it is released`, async () => {
    const world = new World();
    const leader = await world.start("a");
    await clock.advance(2_000);
    const follower = await world.start("b");
    const write = async (): Promise<number> => {
      for (let count = 0; count < 8; count++) {
        const written = must(world.shard).execute((tx) => tx.put("k", bytes("1".repeat(11_000))));
        await untilSettled(clock, written);
        await clock.advance(500);
      }
      return world.log.firstSequence;
    };
    assert.ok((await write()) > 1, "The log is trimmed");
    const held = (holder === "leader" ? leader : follower).holdLog();
    assert.equal(held.newest, leader.index);
    const first = await write();
    assert.equal(await write(), first);
    held.release();
    assert.ok((await write()) > first);
    await Promise.all([leader, follower].map((node) => untilSettled(clock, node.close())));
  });
}
