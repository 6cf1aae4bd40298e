/**
 * Runs three simulated nodes under random failures and client load. The cluster's guarantees must
 * hold throughout, and all nodes must end up with the same rows. If the brokers also lose data,
 * acknowledged writes can be lost, and history-checker.ts checks the remaining guarantees.
 */
import assert from "node:assert/strict";
import { rounds } from "../support/torture.ts";
import { BrokerLosses } from "./broker-losses.ts";
import { ClusterClients } from "./cluster-clients.ts";
import { ClusterWorld, partialNetworks } from "./cluster-world.ts";
import type { Machine } from "./cluster-world.ts";
import { HistoryChecker } from "./history-checker.ts";

/** The time allowed for nodes to detect the last loss, rebuild, and copy their rows. */
const SETTLE_MS_MAX = 120_000;
/** The errors that nodes may log in any run. `lossErrors` are also allowed after a loss. */
const usualError = / (UNAVAILABLE|FENCED) /;
const lossErrors = [
  / CORRUPTION .* the NATS servers have lost writes/,
  / CORRUPTION Stream \S+ is corrupt at sequence/,
  // The leader may compare rows with a follower before one of them has noticed the loss.
  / CORRUPTION At record \d+, node \S+ has different rows/,
];

type Heal = () => Promise<void> | void;
/** Injects a failure into one machine and returns a function that heals it. */
type Failure = (machine: Machine, clients: ClusterClients) => Heal | Promise<Heal>;

const failures: readonly Failure[] = [
  (machine, clients) => {
    machine.clock.pause();
    return () => {
      machine.clock.resume();
      // Requests sent during the pause are read before any timer fires.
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
  // A NATS outage isolates every machine.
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
  // A planned leadership transfer, which needs no healing.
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
  /** The monotonic time at which the failure is healed. */
  readonly until: number;
}

interface LosingBrokers {
  readonly losses: BrokerLosses;
  readonly checker: HistoryChecker;
}

export class ClusterProgram {
  readonly world: ClusterWorld;
  readonly clients: ClusterClients;
  /** At most two machines fail at a time, except in a power cut of the brokers. */
  readonly #failed = new Map<Machine, Failed>();
  /** Whether all nodes have had the same rows at some point since the last disk loss. */
  #isRedundant = false;
  /** The data-loss injector and its checker, or undefined if the brokers lose nothing. */
  readonly #brokers: LosingBrokers | undefined;

  constructor(seed: number, { losesData }: { readonly losesData: boolean }) {
    this.world = new ClusterWorld(seed);
    this.clients = new ClusterClients(this.world);
    if (!losesData) return;
    const losses = new BrokerLosses(this.world, (index) => this.clients.forgetAfter(index));
    this.#brokers = { losses, checker: new HistoryChecker(this.world, losses) };
  }

  async run(): Promise<string> {
    const { world, clients } = this;
    for (const machine of world.machines) await machine.start();
    const { random, time } = world;
    for (let round = rounds(400, 1_500); round > 0; round--) {
      await this.#step();
      const indexes = new Set(world.machines.map(({ node }) => node?.index ?? 0));
      const isOneHistory = this.#brokers?.checker.isSettled ?? true;
      if (indexes.size === 1 && !indexes.has(0) && isOneHistory) this.#isRedundant = true;
      for (const [machine, { until }] of this.#failed) {
        if (time.monotonic() > until) await this.#heal(machine);
      }
      if (this.#failed.size < 2 && random.below(25) === 0) await this.#fail();
      if (this.#isLossDue(round)) await this.#loseData();
    }
    for (const machine of this.#failed.keys()) await this.#heal(machine);
    await this.#settle();
    await this.#end();
    const setAside = world.machines.flatMap((machine) => machine.setAside).length;
    const losses = this.#brokers && { ...this.#brokers.losses.counts, setAside };
    return JSON.stringify({ ...clients.counts, log: world.log.lastSequence, ...losses });
  }

  async #step(): Promise<void> {
    const { random, time } = this.world;
    for (let calls = random.below(6); calls > 0; calls--) this.clients.act();
    await time.advance(random.below(300));
    this.clients.check();
    const hasFailure = this.#failed.size > 0;
    await this.#brokers?.checker.check({ hasFailure });
    if (!hasFailure) await this.#brokers?.losses.rebuildIfStuck();
  }

  #isLossDue(roundsLeft: number): boolean {
    if (this.#brokers === undefined) return false;
    const { random, lossCount, leader, machines } = this.world;
    if (lossCount === 0 && roundsLeft === 150) return true;
    // Prefer moments when a node lags: only a node without the lost records can fork the history.
    const head = leader?.node?.index ?? 0;
    const isOneBehind = machines.some(({ node, disk }) => {
      return (node?.index ?? disk.rows.appliedIndex) + 20 < head;
    });
    return random.below(isOneBehind ? 50 : 400) === 0;
  }

  async #loseData(): Promise<void> {
    const { machines, random, time } = this.world;
    const losses = this.#brokers?.losses;
    this.#isRedundant = false;
    if (random.below(4) === 0) losses?.loseLog();
    else losses?.fork();
    if (random.below(2) === 0) return;
    // The power loss also kills nodes. They lose their unflushed records, so they may lead again.
    for (const machine of machines) {
      if (this.#failed.has(machine) || random.below(3) === 0) continue;
      machine.kill();
      const until = time.monotonic() + random.below(8_000);
      this.#failed.set(machine, { heal: () => machine.start(), until });
    }
  }

  /** Waits for recovery under load, because a leader only detects a loss when it writes. */
  async #settle(): Promise<void> {
    if (this.#brokers === undefined) return;
    const { losses, checker } = this.#brokers;
    const { time, machines, errors } = this.world;
    const until = time.monotonic() + SETTLE_MS_MAX;
    const { index } = losses.versions.head;
    const isWritten = () => losses.versions.head.index !== index && this.world.leader !== undefined;
    while (!checker.isSettled || !isWritten()) {
      const roles = machines.map(({ node }) => `${node?.role} at ${node?.index}`).join(", ");
      const problem = `The nodes stay ${roles}: ${errors.slice(-3).join("; ")}`;
      assert.ok(time.monotonic() < until, problem);
      await this.#step();
    }
  }

  async #fail(): Promise<void> {
    const { machines, random, time, leader } = this.world;
    const any = machines[random.below(3)] as Machine;
    // Pick the leader most of the time.
    const machine = random.below(3) > 0 ? (leader ?? any) : any;
    const failure = failures[random.below(failures.length)] as Failure;
    // Never destroy the only disk that has the data, because no guarantee covers that.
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
    await this.#brokers?.checker.check({ hasFailure: false });
    const allowed = [usualError, ...(world.lossCount > 0 ? lossErrors : [])];
    const wrong = world.errors.filter((text) => !allowed.some((error) => error.test(text)));
    assert.deepEqual(wrong, []);
  }
}
