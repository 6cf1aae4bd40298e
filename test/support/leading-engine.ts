/** Starts an engine in memory as the leader of a cluster that has no other running node. */
import assert from "node:assert/strict";
import { epoch, logIndex } from "../../src/base/ids.ts";
import { MemoryLog } from "../../src/log/memory/memory-log.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { openReplica } from "../../src/shard/replica.ts";
import { openMemoryTree } from "../../src/store/memory/memory-tree.ts";
import { Engine } from "../../src/engine/engine.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";

type StartOptions = Parameters<typeof Engine.start>[0];
type Leading = NonNullable<StartOptions["leading"]>;

interface LeadingEngineOptions
  extends
    Partial<Pick<StartOptions, "log" | "clock">>,
    Partial<Pick<Leading, "leadership" | "capabilities">> {
  readonly memtableBytes: number;
  readonly freeBytes?: number;
}

export function startLeadingEngine(options: LeadingEngineOptions): Promise<Engine> {
  const { log = new MemoryLog(), clock = new SimulatedClock(), ...rest } = options;
  const { memtableBytes, freeBytes = 0, leadership = { isHeld: true }, ...leading } = rest;
  const base = openMemoryTree();
  const replica = openReplica(base, memtableBytes);
  return Engine.start({
    log,
    base,
    clock,
    leading: {
      ...leading,
      epoch: epoch(1),
      replica,
      leadership,
      othersNeedFrom: () => logIndex(1),
    },
    random: new SeededRandom(1),
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
    warn: assert.fail,
    release: async () => {},
    freeBytes: async () => freeBytes,
  });
}
