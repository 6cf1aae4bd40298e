/**
 * Repeatedly kills a cluster's leader with SIGKILL while clients write over RESP. Each new leader
 * must have all acknowledged writes, and all nodes must end up with the same rows.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { failoverFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import type { NatsAccount } from "../support/nats-account.ts";
import { hashNodeRows } from "../support/node-rows.ts";
import { requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { RespWriter } from "./resp-writer.ts";

const writerCount = 4;
const lifeMsMax = 1_500;

class Hunt {
  readonly #cluster: ServerCluster<NatsAccount>;
  readonly #random: SeededRandom;
  readonly #writers: readonly RespWriter[];

  constructor(cluster: ServerCluster<NatsAccount>, seed: number) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed);
    this.#writers = Array.from({ length: writerCount }, (_, n) => {
      return new RespWriter(`w${n}`, new SeededRandom(seed + n + 1));
    });
  }

  get acknowledged(): number {
    return this.#writers.reduce((sum, { ledger }) => sum + ledger.acknowledgedCount, 0);
  }

  /** Writes, kills the leader, and checks the new leader's data against the writes. */
  async round(): Promise<void> {
    const cluster = this.#cluster;
    const leader = await cluster.leader();
    const before = this.acknowledged;
    const writing = Promise.all(this.#writers.map((writer) => writer.write(leader.ports.resp)));
    await Promise.race([cluster.until(() => this.acknowledged > before), writing]);
    await Promise.race([scenarioPause(this.#random.below(lifeMsMax)), writing]);
    await leader.stop("SIGKILL");
    await writing;
    const { ports } = await cluster.leader();
    await Promise.all(this.#writers.map((writer) => writer.verify(ports.resp)));
    await leader.start();
  }
}

async function hunt(context: TestContext, program: string, seed: number): Promise<void> {
  const nats = await openNatsAccount(program);
  const cluster = await ServerCluster.start(nats, { flags: failoverFlags });
  try {
    const run = new Hunt(cluster, seed);
    const count = rounds(2, 100);
    for (let round = 1; round <= count; round++) {
      await run.round();
      if (round % 10 === 0) context.diagnostic(`${round} kills`);
    }
    context.diagnostic(`seed ${seed}, ${count} kills, ${run.acknowledged} acknowledged writes`);
    for (const node of cluster.nodes) await node.stop("SIGKILL");
    const directories = cluster.nodes.map(({ directory }) => directory);
    const rows = await hashNodeRows(cluster.nats.addresses, directories);
    assert.deepEqual(rows, [rows[0], rows[0], rows[0]]);
  } finally {
    await cluster.close();
  }
}

for (const seed of seeds(1, 1)) {
  test(`a cluster keeps acknowledged writes when its leader is killed under load, seed ${seed}`, async (t) => {
    const program = requireServer(t, "nats-server");
    if (program !== undefined) await reportSeedOnFailure(seed, () => hunt(t, program, seed));
  });
}
