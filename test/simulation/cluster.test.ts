/** Tests leases and takeovers among three simulated nodes, and that takeovers lose no writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { isCronosError } from "../../src/base/errors.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { decodeRecord } from "../../src/log/record.ts";
import type { SimulatedStream } from "../support/simulated-stream.ts";
import { ClusterWorld, healthyNetworkFaults } from "./cluster-world.ts";
import type { Machine } from "./cluster-world.ts";

const notLeading = (error: unknown): boolean => isCronosError(error, "UNAVAILABLE");

test("a leader that was paused does not serve stale data", async () => {
  const world = await ClusterWorld.start();
  const old = await world.when(() => world.leader);
  const { engine } = old;
  assert.ok(engine !== undefined);
  await world.until(engine.keys.set("k", "old"));
  const session = engine.openSession();
  assert.equal(String(await world.until(engine.keys.get("k"))), "old");

  old.clock.pause();
  const next = await world.when(() => world.leader);
  assert.notEqual(next, old);
  await world.until(next.engine?.keys.set("k", "new"));

  assert.notEqual(engine.notWritable(), undefined);
  // Requests sent during the pause are read before any timer fires.
  assert.throws(() => session.view(), notLeading);
  await assert.rejects(engine.keys.get("k"), notLeading);
  old.clock.resume();
  await assert.rejects(engine.keys.get("k"), notLeading);
  await assert.rejects(engine.keys.set("k", "older"), notLeading);
  await world.when(() => old.node?.role === "following");
  await world.assertEqual();
  assert.equal(String(await world.until(next.engine?.keys.get("k"))), "new");
  assert.deepEqual(world.errors, []);
});

test("a leader that was paused hands out none of the events that it had prefetched", async () => {
  const world = await ClusterWorld.start();
  const old = await world.when(() => world.leader);
  const { events } = must(old.engine);
  const topic = "t";
  const published = Array.from({ length: 100 }, (_, n) => {
    return events.publish({ topic, id: `e${n}`, payload: "x" });
  });
  await world.until(Promise.all(published));
  const loop = events.subscribe({ topic, group: "g" })[Symbol.asyncIterator]();
  // A fast consumer makes the subscription prefetch.
  const consumeAndPause = async (): Promise<void> => {
    for (let n = 0; n < 10; n++) (await loop.next()).value.ack().catch(() => {});
    old.clock.pause();
  };
  await world.until(consumeAndPause());
  assert.notEqual(await world.when(() => world.leader), old);
  const late = loop.next().catch(() => ({ value: undefined }));
  old.clock.resume();
  assert.equal((await world.until(late))?.value?.id, undefined);
});

function newestEpoch({ messages }: SimulatedStream): number {
  const { data } = must([...messages.values()].findLast(({ fence }) => fence > 0));
  const decoded = decodeRecord(data, 0, data.length);
  return decoded.kind === "record" ? decoded.record.epoch : 0;
}

const failures: readonly {
  readonly name: string;
  readonly fail: (machine: Machine) => Promise<void> | void;
  /** The maximum time until another node becomes the leader. */
  readonly msMax: number;
  readonly heal: (machine: Machine) => Promise<void> | void;
}[] = [
  {
    name: "is killed",
    fail: (machine) => machine.kill(),
    msMax: 4_000,
    heal: (machine) => machine.start(),
  },
  {
    name: "is stopped in order",
    fail: (machine) => machine.stop(),
    msMax: 1_000,
    heal: (machine) => machine.start(),
  },
  {
    name: "is cut off",
    fail: (machine) => {
      machine.isCutOff = true;
    },
    msMax: 4_000,
    heal: (machine) => {
      machine.isCutOff = false;
    },
  },
  {
    name: "loses its disk",
    fail: (machine) => {
      machine.kill();
      machine.loseDisk();
    },
    msMax: 4_000,
    heal: (machine) => machine.start(),
  },
];

for (const { name, fail, msMax, heal } of failures) {
  test(`another node leads when the leader ${name}`, async () => {
    const world = await ClusterWorld.start();
    const epochs: number[] = [];
    for (let round = 1; round <= 4; round++) {
      const old = await world.when(() => world.leader);
      for (let at = 0; at < 20; at++) {
        const key = `k${round} ${at}`;
        await world.until(old.engine?.keys.set(key, "x".repeat(100)));
      }
      await fail(old);
      const next = await world.when(() => world.leader !== old && world.leader, msMax);
      for (let each = 1; each <= round; each++) {
        assert.ok(await world.until(next.engine?.keys.get(`k${each} 19`)), "nothing is lost");
      }
      await world.until(next.engine?.keys.set(`next ${round}`, "y"));
      await heal(old);
      await world.assertEqual();
      // While all nodes are up, the log gets trimmed.
      for (let at = 0; at < 60; at++) {
        await world.until(next.engine?.keys.set(`more ${at}`, "z".repeat(200)));
        await world.time.advance(50);
      }
      epochs.push(newestEpoch(world.log));
    }
    assert.deepEqual(world.errors, []);
    assert.ok(world.log.firstSequence > 1, "the log was trimmed meanwhile");
    const grows = epochs.every((epoch, at) => epoch > (epochs[at - 1] ?? 0));
    assert.ok(grows, `each leader writes in an epoch of its own: ${epochs.join(", ")}`);
  });
}

test("the leader stays in place after a NATS election or late lease renewals", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  const outages = [
    { machines: world.machines, ms: 6_000 },
    { machines: world.machines, ms: 12_000 },
    { machines: [leader], ms: 4_000 },
  ];
  for (const { machines, ms } of outages) {
    await world.time.advance(3_000);
    for (const machine of machines) machine.hasServers = false;
    const writing = leader.engine?.keys.set("k", String(ms));
    await world.time.advance(ms);
    assert.equal(leader.node?.isServingLeader, false);
    for (const machine of machines) machine.hasServers = true;
    await world.when(() => leader.node?.isServingLeader, 1_000);
    await world.until(writing, 1_000);
  }
  assert.equal(newestEpoch(world.log), 1);
  assert.deepEqual(world.errors, []);
});

const partitions: Readonly<Record<string, (machine: Machine, isOn: boolean) => void>> = {
  "is cut off": (machine, isOn) => void (machine.isCutOff = isOn),
  "only hears the other nodes": (machine, isOn) => void (machine.hasServers = !isOn),
};

for (const [name, cut] of Object.entries(partitions)) {
  test(`a leader that ${name} fails its calls soon after another node leads`, async () => {
    const world = await ClusterWorld.start();
    const old = await world.when(() => world.leader);
    await world.time.advance(1_000);
    const { keys, events } = must(old.engine);
    const subscription = events.subscribe({ topic: "t", group: "g" });
    const taking = subscription[Symbol.asyncIterator]().next();
    await world.time.advance(500);
    cut(old, true);
    const failure = { code: "UNAVAILABLE", message: /Outcome .* is not known/ };
    const writing = assert.rejects(keys.set("k", "v"), failure);
    await world.when(() => world.leader !== old && world.leader);
    await world.until(Promise.all([writing, taking]), 2_500);
    await world.when(() => old.node?.role === "following", 100);
    assert.deepEqual(
      world.machines.filter((each) => each.refusesClients),
      [old],
    );
    cut(old, false);
    await world.when(() => !old.refusesClients, 3_000);
    await world.assertEqual();
    assert.deepEqual(world.errors, []);
  });
}

test("a follower refuses clients while it is cut off, but not after a stall", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  const follower = must(world.machines.find((machine) => machine !== leader));
  await world.time.advance(1_000);
  follower.clock.pause();
  await world.time.advance(10_000);
  follower.clock.resume();
  await world.time.advance(1);
  assert.equal(follower.refusesClients, false);
  await world.time.advance(1_000);
  follower.isCutOff = true;
  await world.when(() => follower.refusesClients, 4_500);
});

test("a leader fails its calls during a long NATS outage, and leads again afterwards", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  await world.time.advance(1_000);
  for (const machine of world.machines) machine.hasServers = false;
  await world.until(assert.rejects(must(leader.engine).keys.set("k", "v"), notLeading), 17_500);
  assert.ok(world.machines.every((machine) => !machine.refusesClients));
  for (const machine of world.machines) machine.hasServers = true;
  await world.when(() => world.leader, 2_000);
  await world.assertEqual();
  assert.deepEqual(world.errors, []);
});

test("any node can request a leadership transfer, and requests in flight complete", async () => {
  const world = await ClusterWorld.start();
  // A follower whose feed stalls at the wrong moment rightly refuses to take over.
  for (const machine of world.machines)
    machine.faults = { ...healthyNetworkFaults, stalledFeed: 0 };
  let written = 0;
  const writer = { isStopped: false };
  const write = async (engine: Engine): Promise<void> => {
    while (!writer.isStopped) {
      const value = written + 1;
      await engine.keys.set("n", String(value));
      written = value;
    }
  };
  world.onLead = (_, engine) => {
    write(engine).catch((error: unknown) => assert.ok(isCronosError(error, "CLOSED")));
  };
  for (let round = 0; round < 4; round++) {
    const old = await world.when(() => world.leader);
    await world.time.advance(2_000);
    const [asked, other] = world.machines.filter((machine) => machine !== old);
    assert.ok(asked?.node !== undefined && other !== undefined);
    // Transfer to the requesting node, to the other follower, and to the best candidate.
    const to = [asked.name, other.name, undefined][round % 3];
    const next = await world.until((round === 3 ? old : asked).node?.transfer(to));
    assert.equal(next, to ?? next);
    const before = written;
    const leader = await world.when(() => world.leader, 400);
    assert.equal(leader.name, next);
    assert.notEqual(leader, old);
    await world.when(() => written > before, 100);
    assert.ok(Number(await world.until(leader.engine?.keys.get("n"))) >= before);
    await world.when(() => old.node?.role === "following");
  }
  writer.isStopped = true;
  await world.assertEqual();
  assert.deepEqual(world.errors, []);
});

test("a transfer to an unavailable node changes nothing", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  const [asked, gone] = world.machines.filter((machine) => machine !== leader);
  await world.time.advance(1_000);
  const transfer = (to?: string): Promise<unknown> => {
    return world.until(asked?.node?.transfer(to).catch((error: unknown) => error));
  };
  assert.ok(isCronosError(await transfer("n9"), "INVALID_ARGUMENT"));
  // The leader may still consider the killed node alive.
  gone?.kill();
  assert.ok(isCronosError(await transfer(gone?.name), "UNAVAILABLE"));
  assert.equal(await transfer(leader.name), leader.name);
  assert.equal(world.leader, leader);
  assert.ok(await world.until(leader.engine?.keys.set("k", "v").then(() => true)));
});
