/** An in-memory database whose rate limits use a clock that the test advances manually. */
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import { MemoryLog } from "../../src/log/memory/memory-log.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";

/** A clock with real timers whose monotonic time is set by the test. */
export class ManualMonotonicClock extends RealClock {
  ms = 0;

  override monotonic(): number {
    return this.ms;
  }
}

export async function openLimitsTestEngine(more: Partial<Parameters<typeof Engine.start>[0]> = {}) {
  const time = new ManualMonotonicClock();
  const engine = await Engine.start({
    log: new MemoryLog(),
    base: openMemoryTree(),
    clock: new RealClock(),
    queryClock: time,
    random: new RealRandom(),
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
    warn: () => {},
    release: async () => {},
    freeBytes: async () => 0,
    ...more,
  });
  return { engine, time };
}
