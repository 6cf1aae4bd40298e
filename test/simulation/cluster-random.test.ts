/**
 * Three nodes under a random program of failures and clients, on simulated time: what the cluster
 * promises holds whatever happens, and in the end all have the same rows.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { replayable, rounds, seeds } from "../support/torture.ts";
import { ClusterClients } from "./cluster-clients.ts";
import { ClusterWorld, partialNetworks } from "./cluster-world.ts";
import type { Machine } from "./cluster-world.ts";

type Heal = () => Promise<void> | void;
/** Fails one machine; what it gives heals it. */
type Failure = (machine: Machine, clients: ClusterClients) => Heal | Promise<Heal>;

const failures: readonly Failure[] = [
  (machine, clients) => {
    machine.clock.pause();
    return () => {
      machine.clock.resume();
      // What clients sent meanwhile is read before any timer runs.
      clients.read(machine);
    };
  },
  (machine) => {
    machine.isCutOff = true;
    return () => {
      machine.isCutOff = false;
    };
  },
  ...partialNetworks.map((part) => (machine: Machine) => machine.keepOnly(part)),
  // The servers of the log: nobody reaches them, or anybody else.
  (_, { world: { machines } }) => {
    for (const machine of machines) machine.isCutOff = true;
    return () => {
      for (const machine of machines) machine.isCutOff = false;
    };
  },
  (machine) => {
    machine.kill();
    return () => machine.start();
  },
  async (machine) => {
    await machine.stop();
    return () => machine.start();
  },
  // No failure, but another node leads.
  (machine) => {
    machine.node?.transfer().catch(() => undefined);
    return () => {};
  },
  (machine) => {
    machine.kill();
    machine.loseDisk();
    return () => machine.start();
  },
];
const [losesDisk] = failures.slice(-1);

interface Failed {
  readonly heal: Heal;
  /** Monotonic time. */
  readonly until: number;
}

class Program {
  readonly world: ClusterWorld;
  readonly clients: ClusterClients;
  /** At most two machines fail at a time. */
  readonly #failed = new Map<Machine, Failed>();
  /** All nodes had the same rows since a disk was lost. */
  #isRedundant = false;

  constructor(seed: number) {
    this.world = new ClusterWorld(seed);
    this.clients = new ClusterClients(this.world);
  }

  async run(): Promise<string> {
    const { world, clients } = this;
    for (const machine of world.machines) await machine.start();
    const { random, time } = world;
    for (let round = rounds(400, 1_500); round > 0; round--) {
      for (let calls = random.below(6); calls > 0; calls--) clients.act();
      await time.advance(random.below(300));
      clients.check();
      const indexes = new Set(world.machines.map(({ node }) => node?.index ?? 0));
      if (indexes.size === 1 && !indexes.has(0)) this.#isRedundant = true;
      for (const [machine, { until }] of this.#failed) {
        if (time.monotonic() > until) await this.#heal(machine);
      }
      if (this.#failed.size < 2 && random.below(25) === 0) await this.#fail();
    }
    for (const machine of this.#failed.keys()) await this.#heal(machine);
    await this.#end();
    return JSON.stringify({ ...clients.counts, log: world.log.lastSequence });
  }

  async #fail(): Promise<void> {
    const { machines, random, time, leader } = this.world;
    const any = machines[random.below(3)] as Machine;
    // The one that leads, more often than not.
    const machine = random.below(3) > 0 ? (leader ?? any) : any;
    const failure = failures[random.below(failures.length)] as Failure;
    // Nobody promises anything when all disks are lost.
    if (this.#failed.has(machine) || (failure === losesDisk && !this.#isRedundant)) return;
    if (failure === losesDisk) this.#isRedundant = false;
    const heal = await failure(machine, this.clients);
    this.#failed.set(machine, { heal, until: time.monotonic() + random.below(20_000) });
  }

  async #heal(machine: Machine): Promise<void> {
    const failed = this.#failed.get(machine);
    this.#failed.delete(machine);
    await failed?.heal();
  }

  async #end(): Promise<void> {
    const { world, clients } = this;
    await world.when(() => world.leader);
    await clients.drained();
    clients.readAll();
    await world.assertEqual();
    clients.check();
    const wrong = world.errors.filter((text) => !/ (UNAVAILABLE|FENCED) /.test(text));
    assert.deepEqual(wrong, []);
  }
}

function run(seed: number): Promise<string> {
  return new Program(seed).run();
}

test("a cluster keeps its promises whatever happens to its nodes", async (t) => {
  for (const seed of seeds(6, 200)) {
    const counts = await replayable(seed, () => run(seed));
    t.diagnostic(`seed ${seed}: ${counts}`);
  }
});

test("a seed replays the run of a cluster", async () => {
  assert.equal(await run(3), await run(3));
});
