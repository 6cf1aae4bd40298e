/**
 * Runs three nodes and three NATS servers that are killed, paused, isolated, slowed down and run
 * out of disk while clients use all nodes. The clients' observations must be consistent with a
 * single database that loses nothing and never goes back in time.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { Redis } from "ioredis";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { RandomHistory } from "../isolation/random-history.ts";
import { requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { isTorture, reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { until } from "../support/until.ts";
import { EventClients } from "./cluster/event-clients.ts";
import { FaultInjector } from "./cluster/faults.ts";
import { FaultInjectionCluster } from "./cluster/fragile-cluster.ts";
import { RegisterClients } from "./cluster/register-clients.ts";
import { connectTo, outcomeOf, visitNodes } from "./cluster/visit-nodes.ts";

const clientsOfKind = 4;
const transactionsOfVisit = 30;
const offsetMsMax = 60_000;
const settleMsMax = 60_000;

type Use = (redis: Redis, random: SeededRandom) => Promise<void>;

class Run {
  readonly #world: FaultInjectionCluster;
  readonly #random: SeededRandom;
  readonly #over = new AbortController();
  readonly registers = new RegisterClients();
  readonly transactions = new RandomHistory({ mayEnd: true });
  readonly events: EventClients;
  readonly faults: FaultInjector;

  constructor(world: FaultInjectionCluster, random: SeededRandom) {
    this.#world = world;
    this.#random = random;
    this.events = new EventClients(world.offsetsMs);
    this.faults = new FaultInjector(world, random);
  }

  /** Runs clients and faults for `ms`. Rejects with the first violation that a client detects. */
  async run(ms: number): Promise<void> {
    const healing = new AbortController();
    const failing = this.faults.run(healing.signal);
    const writing = new AbortController();
    const writers = this.#write(writing.signal);
    const all = Promise.all([...writers, ...this.#handle()]);
    try {
      await Promise.race([scenarioPause(ms), all]);
      healing.abort();
      await Promise.race([failing, all]);
      writing.abort();
      await Promise.race([Promise.all(writers).then(() => this.#end()), all]);
    } finally {
      for (const ended of [healing, writing, this.#over]) ended.abort();
      await failing;
    }
    await all;
    assert.equal(this.registers.anomaly(), undefined);
    assert.equal(this.transactions.anomaly(), undefined);
  }

  #write(signal: AbortSignal): readonly Promise<void>[] {
    const { registers, transactions, events } = this;
    return Array.from({ length: clientsOfKind }, (_, n) => {
      let visits = 0;
      return [
        this.#visit(signal, (redis, random) => registers.visit(redis, random)),
        this.#visit(signal, (redis, random) => events.publish(redis, random)),
        this.#visit(signal, (redis, random) => {
          return transactions.work(redis, random, `${n}.${visits++}`, transactionsOfVisit);
        }),
      ];
    }).flat();
  }

  #handle(): readonly Promise<void>[] {
    return Array.from({ length: clientsOfKind }, () => {
      return this.#visit(this.#over.signal, (redis, random) => this.events.handle(redis, random));
    });
  }

  /** Checks that the cluster recovers by itself once all faults have healed. */
  async #end(): Promise<void> {
    const { cluster } = this.#world;
    const { ports } = await cluster.settled();
    // A retry scheduled by one node can be delayed by the clock skew of the next leader.
    const apartMs = Math.max(...this.#world.offsetsMs) - Math.min(...this.#world.offsetsMs);
    await this.events.drained(() => connectTo(ports.resp), settleMsMax + apartMs);
    // Retry, because a busy machine can cause another failover even now.
    await until(() => this.#readAll(), { timeoutMs: settleMsMax });
  }

  async #readAll(): Promise<boolean> {
    const { ports } = await this.#world.cluster.settled();
    const redis = connectTo(ports.resp);
    try {
      if (!(await this.registers.readAll(redis))) return false;
      const reading = this.transactions.readAll(redis);
      return (await outcomeOf(reading)) !== undefined;
    } finally {
      redis.disconnect();
    }
  }

  #visit(signal: AbortSignal, use: Use): Promise<void> {
    const random = new SeededRandom(this.#random.below(2 ** 31));
    const { nodes } = this.#world.cluster;
    return visitNodes({ nodes, random, signal }, (redis) => use(redis, random));
  }
}

async function torture(context: TestContext, program: string, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const areClocksWrong = random.below(2) === 0 && isTorture;
  const offsetsMs = [0, 1, 2].map(() => {
    return areClocksWrong ? random.below(2 * offsetMsMax) - offsetMsMax : 0;
  });
  const world = await FaultInjectionCluster.start(program, offsetsMs);
  const run = new Run(world, random);
  const { faults } = run;
  try {
    await run.run(rounds(8_000, 60_000));
    const rows = await world.stopAndHashRows();
    assert.deepEqual(rows, [rows[0], rows[0], rows[0]], "All nodes must have the same rows");
    const { registers, transactions, events } = run;
    const counts = { registers: registers.answered, transactions: transactions.committed };
    context.diagnostic(`seed ${seed}: ${JSON.stringify({ ...counts, ...events.counts })}`);
    context.diagnostic(faults.timeline);
  } catch (error) {
    const told = error instanceof Error ? error : new Error(String(error));
    told.message += `\n== faults\n${faults.timeline}\n${await world.logs()}`;
    throw told;
  } finally {
    await world.close();
  }
}

for (const seed of seeds(1, 20)) {
  test(`a cluster keeps its promises whatever fails, seed ${seed}`, async (t) => {
    const program = requireServer(t, "nats-server");
    if (program !== undefined) await reportSeedOnFailure(seed, () => torture(t, program, seed));
  });
}
