/** Runs several on-disk shards in one process, connected by an in-process network. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { shardDirectory } from "../../src/engine/layout/directories.ts";
import { open as openEngine } from "../../src/engine/open/open.ts";
import { InProcessNetwork } from "../../src/ports/in-process-network.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { ShardingRuntime } from "../../src/sharding/sharding-runtime.ts";

/** Starts three shards as a server does, calls `work`, and shuts the shards down cleanly. */
export async function runShards(
  path: string,
  work: (meta: Engine, shards: ShardingRuntime, engines: readonly Engine[]) => Promise<void>,
): Promise<void> {
  const clock = new RealClock();
  const network = new InProcessNetwork(clock);
  const alive = clock.keepAlive();
  const engines: Engine[] = [];
  const all: ShardingRuntime[] = [];
  for (const own of [0, 1, 2]) {
    const engine = await openEngine(shardDirectory(path, own), { isShard: true });
    engines.push(engine);
    all.push(
      new ShardingRuntime(engine, { own, network, addressOf: String, onFault: assert.ifError }),
    );
    await all[own]?.start();
  }
  try {
    await work(must(engines[0]), must(all[0]), engines);
    for (const shards of all) await shards.reportLogEnd();
  } finally {
    await Promise.all(engines.map((engine) => engine.close()));
    alive.cancel();
  }
}
