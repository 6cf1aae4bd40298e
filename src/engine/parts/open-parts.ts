/**
 * Builds the shard options and the events model from EngineDependencies, and closes those parts.
 */
import { toCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { EventsModel } from "../../models/events/events-model.ts";
import { GROUP_BLOCK_CACHE_BYTES } from "../../models/events/groups/group-block-cache.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ShardOptions } from "../../shard/shard-options.ts";
import { allSettledOrThrow } from "../common/all-settled-or-throw.ts";
import { sizeInBudget } from "../common/memory-budget.ts";
import { createPlacementReader, readShardIdentity } from "../layout/rows.ts";
import type { EngineDependencies } from "./engine-dependencies.ts";
import type { DeliveryLagStats } from "../events/delivery-lag-stats.ts";
import { createEventsModelListener } from "../events/model-listener.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";
import { nominalBytes, topicDefaults } from "../common/settings.ts";

/**
 * Limits the data that a new cluster leader must rescan at startup, during which all clients wait.
 */
const UNREACHED_BYTES_MAX = 8 * 1024 * 1024;

export async function closeEngineDependencies(deps: EngineDependencies): Promise<void> {
  const { log, base, leading, isBaseLent = leading !== undefined, marks, release } = deps;
  marks?.close();
  await allSettledOrThrow([log.close(), isBaseLent ? undefined : base.close()]).finally(release);
}

/**
 * Appends an empty record with the current time, because a simulated clock resumes at the time of
 * the last record. The shard must be closed. A failure only causes a warning, as no data is lost.
 */
export async function storeClosingTime(
  { log, clock, warn }: EngineDependencies,
  points: { readonly isMillisecondInUse: boolean },
): Promise<void> {
  // The default times that points have taken in this millisecond are known only in memory. After
  // reopening in the same millisecond, new points would replace them.
  const time = clock.now() + Number(points.isMillisecondInUse);
  if (time <= log.headTime) return;
  try {
    await log.append({ index: logIndex(log.head + 1), time, epoch: log.headEpoch, chunks: [] });
  } catch (error) {
    warn(`The simulated time was not stored: ${toCronosError(error).message}`);
  }
}

export function buildShardOptions(deps: EngineDependencies): ShardOptions {
  const { log, base, clock, disk, settings, metrics, warn } = deps;
  let flushError: string | undefined;
  const rare = new WarningThrottle(deps);
  return {
    log,
    base,
    clock,
    disk,
    epoch: epoch(log.headEpoch),
    othersNeedFrom: deps.logNeededFrom,
    ...deps.leading,
    groupCommit: settings.fsyncMode !== "every_event",
    memtableBytesMax: settings.memtableBytes,
    nominalMemtableBytes: nominalBytes(settings, "memtableBytes"),
    pressure: deps.pressure,
    logKeptBytes: settings.logKeptBytes,
    onCommit: (durationMs, operations) => metrics.observe("commit", durationMs, operations),
    onFlush: (durationMs) => {
      metrics.observe("memtableFlush", durationMs);
      metrics.count("memtableFlushes");
      flushError = undefined;
    },
    onFlushError: ({ message }) => {
      // The flush is retried every second, so each distinct error is logged only once.
      if (message !== flushError) warn(`Memtable could not be written to disk: ${message}`);
      flushError = message;
    },
    onTrimError: ({ message }) => {
      rare.warn("trim", `Old records could not be removed from the log yet: ${message}`);
    },
    onRefused: () => metrics.count("writesRefused"),
    onSnapshotEnded: ({ message }) => {
      metrics.count("snapshotsEnded");
      rare.warn("snapshots", message);
    },
    onStateChange: (cause) => {
      if (cause === undefined) warn("Database is writable again");
      else warn(`Database is read-only: ${cause.message}`);
    },
  };
}

export function createEventsModel(
  shard: Shard,
  deps: EngineDependencies,
  fireLag: DeliveryLagStats,
): EventsModel {
  const { settings, clock, random, marks, leading } = deps;
  const isMeta = () => (readShardIdentity(shard.tip)?.shard ?? META_SHARD) === META_SHARD;
  const placementIn = createPlacementReader();
  return new EventsModel({
    shard,
    clock,
    random,
    listener: createEventsModelListener(deps, fireLag),
    topicDefaults: topicDefaults(settings),
    tickMs: settings.tickMs,
    wheelSize: settings.wheelSize,
    blockCacheBytes: sizeInBudget(GROUP_BLOCK_CACHE_BYTES, settings),
    creditsMax: settings.maxCredits,
    marks,
    capabilities: leading?.capabilities,
    nodeSilentMs: leading?.nodeSilentMs,
    unreachedBytesMax: leading && UNREACHED_BYTES_MAX,
    isMeta,
    isOnlyShard: () => isMeta() && placementIn(shard.tip).shards.length === 1,
  });
}
