import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeClock } from "../../test/support/node-clock.ts";
import { noFaults, SimulatedStream, untilSettled } from "../../test/support/simulated-stream.ts";
import type { StreamFaults } from "../../test/support/simulated-stream.ts";
import { seeds } from "../../test/support/torture.ts";
import type { Clock } from "../ports/clock.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { sleep } from "../ports/sleep.ts";
import { LeaderLease } from "./leader-lease.ts";
import type { LeaseRenewal, BackgroundLeaseRenewer } from "./lease-claim.ts";
import { STALLED_LEASE_RENEWAL_MS_MAX, StallWatchdog } from "./stall-watchdog.ts";

/** A node whose two threads can be paused separately. It takes the lease whenever it can. */
class Node {
  readonly main: NodeClock;
  readonly thread: NodeClock;
  readonly lease: LeaderLease;
  readonly watch: StallWatchdog;
  isBusy = true;
  connections = 0;
  reported = 0;

  constructor(world: World, node: string) {
    const { time, stream, random, faults } = world;
    this.main = new NodeClock(time);
    this.thread = new NodeClock(time);
    const connect = (clock: Clock) => stream.connect({ clock, random, faults });
    let newest: LeaseRenewal | undefined;
    const watch = new StallWatchdog({
      clock: this.thread,
      processorMs: () => (this.isBusy ? time.monotonic() : 0),
      connect: async () => {
        this.connections++;
        const close = async () => void this.connections--;
        return { leases: connect(this.thread), repeatHeartbeat: () => this.reported++, close };
      },
      onRenewed: (renewal) => (newest = renewal),
    });
    this.watch = watch;
    const standIn: BackgroundLeaseRenewer = {
      beat: (held) => this.thread.after(random.below(50), () => watch.beat(held)),
      renewed: () => ([newest, (newest = undefined)] as const)[0],
    };
    const clock = this.main;
    this.lease = new LeaderLease({ stream: connect(clock), clock, random, node, standIn });
  }

  async run(): Promise<never> {
    const { lease } = this;
    for (;;) {
      const step = lease.isHeld ? lease.renew() : lease.poll().then(() => lease.take(0));
      await Promise.all([step.catch(() => undefined), sleep(this.main, 400)]);
    }
  }
}

class World {
  readonly time = new SimulatedClock();
  readonly stream = new SimulatedStream();
  readonly random: SeededRandom;
  readonly faults: StreamFaults;

  constructor(seed = 1, faults = noFaults) {
    this.random = new SeededRandom(seed);
    this.faults = faults;
  }

  /** Creates the nodes, of which the first holds the lease. */
  async start(): Promise<[Node, Node]> {
    const a = new Node(this, "a");
    const b = new Node(this, "b");
    await untilSettled(this.time, a.lease.take(0));
    for (const node of [a, b]) void node.run();
    await this.time.advance(1_000);
    return [a, b];
  }
}

test("a leader whose event loop is blocked holds the lease when it continues", async () => {
  const world = new World();
  const [a] = await world.start();
  assert.equal(a.reported, 0);
  a.main.pause();
  await world.time.advance(STALLED_LEASE_RENEWAL_MS_MAX - 1_000);
  assert.equal(a.lease.isHeld, true);
  assert.ok(a.reported > 60);
  a.main.resume();
  await world.time.advance(5_000);
  assert.deepEqual([a.lease.isHeld, a.lease.claim.epoch, a.connections], [true, 1, 0]);
});

test("a blocked leader keeps the lease for as long as its work signals that it is running", async () => {
  const world = new World();
  const [a, b] = await world.start();
  a.main.pause();
  for (let signals = 0; signals < 3; signals++) {
    await world.time.advance(STALLED_LEASE_RENEWAL_MS_MAX - 1_000);
    assert.deepEqual([a.lease.isHeld, b.lease.isHeld], [true, false]);
    a.watch.busy();
  }
  await world.time.advance(STALLED_LEASE_RENEWAL_MS_MAX + 3_000);
  assert.deepEqual([a.lease.isHeld, b.lease.isHeld], [false, true]);
});

const stalls: [string, number, (node: Node) => void][] = [
  ["loops for ever", STALLED_LEASE_RENEWAL_MS_MAX + 3_000, () => {}],
  ["waits without using the processor", 3_000, (node) => (node.isBusy = false)],
  ["is frozen", 3_000, (node) => node.thread.pause()],
  ["has ended its lease", 3_000, (node) => node.lease.end()],
];

for (const [name, takeoverMs, begin] of stalls) {
  test(`a blocked leader that ${name} is replaced`, async () => {
    const world = new World();
    const [a, b] = await world.start();
    begin(a);
    a.main.pause();
    await world.time.advance(takeoverMs);
    assert.deepEqual([a.lease.isHeld, b.lease.isHeld], [false, true]);
    a.thread.resume();
    await world.time.advance(1_000);
    assert.deepEqual([a.lease.isHeld, b.lease.isHeld], [false, true]);
  });
}

for (const seed of seeds(5)) {
  test(`with renewal threads, two nodes never hold the lease at once, seed ${seed}`, async () => {
    const faults = { ...noFaults, lostMessage: 0.1, lostAnswer: 0.1, staleRead: 0.1 };
    const world = new World(seed, { ...faults, delayMsMax: 100 });
    const nodes = await world.start();
    const clocks = nodes.flatMap(({ main, thread }) => [main, thread]);
    for (let step = 0; step < 2_000; step++) {
      const clock = clocks[world.random.below(100)];
      if (clock?.isPaused) clock.resume();
      else clock?.pause();
      await world.time.advance(50);
      assert.ok(!nodes.every(({ lease }) => lease.isHeld), `At step ${step}`);
    }
  });
}
