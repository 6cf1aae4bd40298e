import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex } from "../../base/ids.ts";
import { MemoryLog } from "../../log/memory/memory-log.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { openReplica } from "../../shard/replica.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../store/memory/memory-tree.ts";
import { Engine } from "../engine.ts";
import { noMetrics } from "../common/metrics.ts";
import { resolveEngineSettings } from "../common/settings.ts";

test("Engine.start() succeeds with an overdue lease, but replies only after its renewal", async () => {
  const base = openMemoryTree(new MemoryTreeStorage());
  const leadership = { isHeld: false };
  const replica = openReplica(base, 64_000);
  const engine = await Engine.start({
    log: new MemoryLog(),
    base,
    leading: { epoch: epoch(1), replica, leadership, othersNeedFrom: () => logIndex(1) },
    clock: new SimulatedClock(),
    random: new SeededRandom(1),
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
    warn: assert.fail,
    release: async () => {},
    freeBytes: async () => 0,
  });
  await assert.rejects(engine.keys.get("k"), { code: "UNAVAILABLE" });
  await assert.rejects(engine.keys.set("k", "v"), { code: "UNAVAILABLE" });
  leadership.isHeld = true;
  await engine.keys.set("k", "v");
  assert.equal(String(await engine.keys.get("k")), "v");
  await engine.close();
});
