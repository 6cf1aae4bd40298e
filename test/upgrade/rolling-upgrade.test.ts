/** Upgrades a sharded cluster under load from a real build of release 0.2.0, node by node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { requestShardAction } from "../../src/cli/cluster/remote-shards.ts";
import { connect } from "../../src/index.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { DocumentBank } from "../support/document-bank.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { buildReleasedProgram } from "../support/released-program.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { twoShardFlags, waitForStableShards } from "../support/settled-shards.ts";
import { testSeed } from "../support/torture.ts";
import { until } from "../support/until.ts";
import { TransferBank } from "../torture/cluster/transfer-bank.ts";

const STEPS_PER_PHASE = 8;
const PAUSE_MS = 100;
/** These keys are on different shards. */
const lists = ["a", "b"] as const;
const pushToBoth = "for _, key in ipairs(KEYS) do redis.call('LPUSH', key, ARGV[1]) end";

/** Writes keys and lists through one node. Only a restart or a handover may make a write fail. */
class KeyWriter {
  readonly redis: Redis;
  readonly #name: string;
  readonly #acknowledged: string[] = [];
  #count = 0;

  constructor({ name, ports }: NodeProcess) {
    this.#name = name;
    this.redis = new Redis(ports.resp, "127.0.0.1", { maxRetriesPerRequest: 0 }).on(
      "error",
      () => {},
    );
  }

  async write(): Promise<boolean> {
    const { redis } = this;
    const value = `${this.#name}-${this.#count++}`;
    try {
      await redis.set(value, value);
      if (this.#count % 2 === 0) await redis.eval(pushToBoth, 2, ...lists, value);
      else for (const list of lists) await redis.lpush(list, value);
      this.#acknowledged.push(value);
      return true;
    } catch (error) {
      assert.match(String(error), /MaxRetriesPerRequestError|TRYAGAIN/);
      return false;
    }
  }

  async check(): Promise<void> {
    const expected = this.#acknowledged;
    assert.deepEqual(await this.redis.mget(expected), expected);
    for (const list of lists) {
      const values = await this.redis.lrange(list, 0, -1);
      assert.deepEqual(values.filter((value) => expected.includes(value)).toReversed(), expected);
    }
  }
}

/** Repeats each step. A step that returns false does not count as progress. */
function startLoad(steps: readonly (() => Promise<unknown>)[]) {
  const state = { isOver: false };
  const loops = steps.map((step) => ({ step, done: 0 }));
  const running = Promise.all(
    loops.map(async (loop) => {
      for (; !state.isOver; await scenarioPause(PAUSE_MS))
        if ((await loop.step()) !== false) loop.done++;
    }),
  );
  running.catch(() => (state.isOver = true));
  return {
    async progress(): Promise<void> {
      for (const loop of loops) loop.done = 0;
      await until(() => state.isOver || loops.every(({ done }) => done >= STEPS_PER_PHASE));
      if (state.isOver) await running;
    },
    async stop(): Promise<void> {
      state.isOver = true;
      await running;
    },
  };
}

async function moveLeaders(leaders: readonly NodeProcess[]): Promise<void> {
  for (const [shard, node] of leaders.entries()) {
    const leads = async () =>
      (await waitForStableShards(node, 1)).shards[shard]?.leader === node.name;
    if (!(await leads()))
      await requestShardAction(node.url(""), "move", { shard, node: node.name });
    await until(leads);
  }
}

test("a rolling upgrade from 0.2.0 refuses no command and loses no write", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const released = await buildReleasedProgram("6e47689f");
  const cluster = await ServerCluster.start(await openNatsAccount(program), {
    count: 2,
    flags: [...twoShardFlags, ...longLeaseFlags],
    hasMongo: true,
    optionsOf: async () => ({ program: released }),
  });
  const closers: (() => unknown)[] = [];
  t.after(() => Promise.all(closers.map((close) => close())).finally(() => cluster.close()));
  const { nodes } = cluster;
  const first = must(nodes[0]);
  const second = must(nodes[1]);
  await waitForStableShards(first, 1);
  const db = await connect(nodes.map(({ ready }) => ready.grpc));
  const jobs = new TransferBank(db, new SeededRandom(testSeed));
  const documents = new DocumentBank(nodes);
  const writers = nodes.map((node) => new KeyWriter(node));
  closers.push(
    db.close,
    () => documents.close(),
    () => writers.forEach(({ redis }) => redis.disconnect()),
  );
  await jobs.open();
  await documents.create(first, 1);
  jobs.work(db);

  const load = startLoad([
    () => jobs.transfer().then(() => jobs.checkTotal()),
    () => documents.transfer(),
    ...writers.map((writer) => () => writer.write()),
  ]);
  try {
    await load.progress();
    await first.upgrade();
    // Each release leads the meta shard while the other one leads shard 1.
    for (const leaders of [nodes, nodes.toReversed()]) {
      await moveLeaders(leaders);
      await load.progress();
    }
    await second.upgrade();
    await moveLeaders(nodes);
    await load.progress();
  } finally {
    await load.stop();
  }
  await Promise.all([
    jobs.checkBalances(),
    documents.audit(),
    ...writers.map((each) => each.check()),
  ]);
  // This setting is refused while any node lacks the capability "keyCaches".
  assert.equal(await writers[0]?.redis.config("SET", "maxmemory", "100mb"), "OK");
  assert.deepEqual(
    nodes.flatMap(({ log }) => log.match(/.*"level":[56]0.*/g) ?? []),
    [],
  );
});
