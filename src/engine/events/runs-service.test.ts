import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterCapabilities } from "../../base/capabilities.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { MemoryLog } from "../../log/memory/memory-log.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { openReplica } from "../../shard/replica.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../store/memory/memory-tree.ts";
import { Engine } from "../engine.ts";
import { noMetrics } from "../common/metrics.ts";
import { resolveEngineSettings } from "../common/settings.ts";

test("no run is stored while a node runs an earlier release", async (t) => {
  const base = openMemoryTree(new MemoryTreeStorage());
  const leadership = { isHeld: true };
  let older: string | undefined = "n2";
  const replica = openReplica(base, 64_000);
  const engine = await Engine.start({
    log: new MemoryLog(),
    base,
    leading: {
      epoch: epoch(1),
      replica,
      leadership,
      othersNeedFrom: () => logIndex(1),
      capabilities: clusterCapabilities(() => older),
    },
    clock: new SimulatedClock(),
    random: new SeededRandom(1),
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
    warn: assert.fail,
    release: async () => {},
    freeBytes: async () => 0,
  });
  t.after(() => engine.close());
  const run = { topic: "workflow.w", id: "a" };
  const start = () => engine.events.startRun({ ...run, input: "1" });
  await assert.rejects(start(), { kind: "retry", message: /node n2 runs an earlier release/ });
  assert.equal(await engine.events.getRun(run), undefined);
  older = undefined;
  assert.equal(await start(), true);
});
