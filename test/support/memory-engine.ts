/** An in-memory engine whose log can be delayed or made to fail. It uses real time by default. */
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { MemoryLog } from "../../src/log/memory/memory-log.ts";
import type { Clock } from "../../src/ports/clock.ts";
import type { Random } from "../../src/ports/random.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";

export async function memoryEngine(
  clock: Clock = new RealClock(),
  warn: (message: string) => void = () => {},
  metrics = noMetrics,
  random: Random = new RealRandom(),
) {
  const log = new MemoryLog();
  const engine = await Engine.start({
    log,
    clock,
    base: openMemoryTree(),
    random,
    settings: resolveEngineSettings({}),
    metrics,
    warn,
    release: async () => {},
    freeBytes: async () => 0,
  });
  return { engine, log };
}
