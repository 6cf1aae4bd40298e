import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../test/support/torture.ts";
import { NodeClock } from "../../test/support/node-clock.ts";
import { noFaults, SimulatedStream, untilSettled } from "../../test/support/simulated-stream.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { sleep } from "../ports/sleep.ts";
import { defaultClusterTimeouts } from "./deadlines.ts";
import { LeaderLease } from "./leader-lease.ts";

const HOLD_MS = 2_000;
const FREE_MS = 2_200;

function open(stream: SimulatedStream, time: SimulatedClock, node: string): LeaderLease {
  const random = new SeededRandom(node.length * 31 + node.charCodeAt(node.length - 1));
  const connection = stream.connect({ clock: time, random, faults: noFaults });
  return new LeaderLease({ stream: connection, clock: time, random, node });
}

test("LeaderLease ends for its holder before others can take it", async () => {
  const time = new SimulatedClock();
  const stream = new SimulatedStream();
  const a = open(stream, time, "a");
  const b = open(stream, time, "b");
  assert.equal(await untilSettled(time, a.take(7)), true);
  assert.deepEqual([a.isHeld, a.claim.epoch, a.claim.node], [true, 8, "a"]);
  await untilSettled(time, b.poll());
  assert.equal(await untilSettled(time, b.take(0)), false);
  await time.advance(HOLD_MS);
  assert.equal(a.isHeld, false);
  assert.equal(await untilSettled(time, b.take(0)), false);
  await time.advance(FREE_MS - HOLD_MS);
  assert.equal(await untilSettled(time, b.take(0)), true);
  assert.equal(b.claim.epoch, 9);
  assert.equal(await untilSettled(time, a.renew()), false);
  assert.equal(a.isOurs, false);
});

test("LeaderLease lasts as long as its holder has set, whatever others have set", async () => {
  const time = new SimulatedClock();
  const stream = new SimulatedStream();
  const parts = { clock: time, random: new SeededRandom(1) };
  const connection = stream.connect({ ...parts, faults: noFaults });
  const deadlines = { ...defaultClusterTimeouts, leaseMs: 10_000 };
  const a = new LeaderLease({ ...parts, stream: connection, node: "a", deadlines });
  const b = open(stream, time, "b");
  await untilSettled(time, a.take(0));
  await untilSettled(time, b.poll());
  await time.advance(9_900);
  assert.equal(a.isHeld, true);
  await time.advance(1_000);
  assert.equal(a.isHeld, false);
  assert.equal(await untilSettled(time, b.take(0)), false);
  await time.advance(100);
  assert.equal(await untilSettled(time, b.take(0)), true);
});

test("LeaderLease is free at once after its release, and is not inherited by a new process", async () => {
  const time = new SimulatedClock();
  const stream = new SimulatedStream();
  const a = open(stream, time, "a");
  await untilSettled(time, a.take(0));
  const again = open(stream, time, "aa");
  await untilSettled(time, again.poll());
  assert.ok(again.freeForMs < 0);
  const renewing = a.renew();
  a.end();
  await untilSettled(time, renewing);
  assert.equal(a.isHeld, false, "an answer that was on its way does not bring it back");
  assert.equal(await untilSettled(time, a.renew()), false);
  await untilSettled(time, a.release());
  assert.equal(a.isHeld, false);
  await untilSettled(time, again.poll());
  assert.equal(await untilSettled(time, again.take(0)), true);
});

test("LeaderLease can be given to a node; others wait as if it had taken it", async () => {
  const time = new SimulatedClock();
  const stream = new SimulatedStream();
  const a = open(stream, time, "a");
  const b = open(stream, time, "b");
  const c = open(stream, time, "c");
  await untilSettled(time, a.take(0));
  await untilSettled(time, a.release("b"));
  await untilSettled(time, Promise.all([b.poll(), c.poll()]));
  assert.deepEqual([a.isHeld, b.isGivenToUs, c.isGivenToUs], [false, true, false]);
  assert.deepEqual([b.freeForMs >= 0, c.freeForMs < 0], [true, true]);
  await time.advance(FREE_MS);
  assert.ok(c.freeForMs >= 0);
  assert.equal(await untilSettled(time, b.take(0)), true);
  assert.equal(await untilSettled(time, c.take(0)), false);
});

test("LeaderLease waits longer for a claim of an earlier version", async () => {
  const time = new SimulatedClock();
  const stream = new SimulatedStream();
  stream.apply(1, 0, Buffer.from(JSON.stringify({ node: "old", process: "p", epoch: 3 })));
  const lease = open(stream, time, "a");
  await untilSettled(time, lease.poll());
  await time.advance(5_000);
  assert.equal(await untilSettled(time, lease.take(0)), false);
  await time.advance(500);
  assert.equal(await untilSettled(time, lease.take(0)), true);
});

test("a machine that slept does not hold the lease, although its monotonic clock stopped", async () => {
  const time = new SimulatedClock();
  const a = open(new SimulatedStream(), time, "a");
  await untilSettled(time, a.take(0));
  time.step(HOLD_MS);
  assert.equal(a.isHeld, false);
  assert.equal(await untilSettled(time, a.renew()), true);
  assert.equal(a.isHeld, true);
});

test("no two nodes hold the lease, whatever network and processes do", async () => {
  let changes = 0;
  for (const seed of seeds(6)) {
    const time = new SimulatedClock();
    const random = new SeededRandom(seed);
    const stream = new SimulatedStream();
    const faults = {
      ...noFaults,
      lostMessage: 0.1,
      lostAnswer: 0.2,
      noAnswerToRead: 0.2,
      staleRead: 0.5,
      delayMsMax: seed % 2 === 0 ? 30 : 250,
    };
    const nodes = ["a", "b", "c"].map((node) => {
      const clock = new NodeClock(time, random.below(100_000));
      const connection = stream.connect({ clock, random, faults });
      const lease = new LeaderLease({ stream: connection, clock, random, node });
      const tick = async (): Promise<void> => {
        await lease.poll().catch(() => undefined);
        if (!(await lease.renew())) await lease.take(0);
        clock.after(random.below(1_500), () => void tick());
      };
      void tick();
      return { clock, lease };
    });
    let holder: LeaderLease | undefined;
    for (let step = 0; step < 1_500; step++) {
      await time.advance(random.below(200));
      if (random.below(60) === 0) {
        const clock = nodes.find(({ lease }) => lease === holder)?.clock;
        clock?.pause();
        time.after(random.below(15_000), () => clock?.resume());
      }
      const holders = nodes.filter(({ lease }) => lease.isHeld);
      assert.ok(holders.length <= 1, `seed ${seed}: two nodes hold the lease`);
      if (holders[0] !== undefined && holders[0].lease !== holder) changes++;
      holder = holders[0]?.lease ?? holder;
    }
  }
  assert.ok(changes > 10, `the lease changed hands ${changes} times`);
});

test("LeaderLease is handed over although a renewal is still being stored", async () => {
  const parts = { clock: new SimulatedClock(), random: new SeededRandom(1) };
  const stream = new SimulatedStream().connect({ ...parts, faults: noFaults });
  const lease = new LeaderLease({ ...parts, stream, node: "a" });
  await untilSettled(parts.clock, lease.take(0));
  const publish = stream.publish.bind(stream);
  let isStoring = false;
  stream.publish = async (sequence, fence, data) => {
    // Reject the claim as if its sequence number were already taken.
    if (isStoring) return publish(1, fence, data);
    isStoring = true;
    await sleep(parts.clock, 200);
    return publish(sequence, fence, data).finally(() => (isStoring = false));
  };
  await untilSettled(parts.clock, Promise.all([lease.renew(), lease.release("b")]));
  assert.deepEqual([lease.claim.node, lease.isGiven, lease.isHeld], ["b", true, false]);
});
