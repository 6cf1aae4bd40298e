/** Starts the shard and the events model on which an engine runs, as a writer or as a follower. */
import { toCronosError } from "../../base/errors.ts";
import { finishSteps } from "../../base/steps.ts";
import { bucketIdTable } from "../../models/documents/bucket-id-table.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { namespaceIdTable } from "../../models/namespaces/paths-by-id.ts";
import type { Clock } from "../../ports/clock.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { TimerlessClock } from "../../ports/timerless-clock.ts";
import { FollowerPlaceholderLog, FollowerShard } from "../../shard/follower-shard.ts";
import { Shard } from "../../shard/shard.ts";
import { emptyView } from "../../store/base-tree.ts";
import type { EngineDependencies, FollowerEngineDependencies } from "./engine-dependencies.ts";
import { DeliveryLagStats } from "../events/delivery-lag-stats.ts";
import { warnIfClockBehind } from "./warn-if-clock-behind.ts";
import { closeEngineDependencies, createEventsModel, buildShardOptions } from "./open-parts.ts";
import { PreloadedState } from "./preloaded-state.ts";
import { StartupLeaseOverride } from "./startup-lease-override.ts";

export interface StartedShard {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly fireLag: DeliveryLagStats;
  readonly preloaded: PreloadedState;
  /** A follower's separate view of the shard for keys, ordered maps, namespaces and users. */
  readonly keysShard?: Shard;
}

/**
 * Recovers the shard, loads its large state in slices, starts the events model, and returns the result of `build`. `build` must be
 * synchronous; see StartupLeaseOverride. If any step fails, `parts` are closed.
 */
export async function startShard<T>(
  deps: EngineDependencies,
  build: (running: StartedShard) => T,
): Promise<T> {
  try {
    return await recoverAndBuild(deps, build);
  } catch (error) {
    await closeEngineDependencies(deps);
    throw error;
  }
}

async function recoverAndBuild<T>(
  deps: EngineDependencies,
  build: (running: StartedShard) => T,
): Promise<T> {
  const { metrics, clock, leading } = deps;
  warnIfClockBehind(deps);
  const started = clock.monotonic();
  const leadership = leading && new StartupLeaseOverride(leading.leadership);
  const shard = await Shard.open({ ...buildShardOptions(deps), leadership });
  metrics.observe("recovery", clock.monotonic() - started);
  try {
    deps.log.onSync((durationMs) => metrics.observe("logSync", durationMs));
    const fireLag = new DeliveryLagStats();
    const model = createEventsModel(shard, deps, fireLag);
    const preloaded = await preload(shard, clock);
    for (const table of [namespaceIdTable, bucketIdTable]) await shard.idIndexes.of(table).load();
    const startModel = await runInSlices(model.load(), clock);
    const start = (): T => {
      startModel();
      // After a takeover, jobs are waiting, so the children are published in slices as usual.
      if (leading === undefined) model.largeBatches.backlog.finishAtStart();
      return build({ shard, model, fireLag, preloaded });
    };
    return leadership === undefined ? start() : leadership.during(start);
  } catch (error) {
    // On a cluster node, close the shard, because its replica outlives this engine and goes on to
    // follow another leader.
    if (leading !== undefined) await shard.close();
    throw error;
  }
}

async function preload(shard: Shard, clock: Clock): Promise<PreloadedState> {
  // This needs no lease, because no client is served yet.
  const snapshot = shard.snapshot(true);
  try {
    return await runInSlices(PreloadedState.read(snapshot), clock);
  } finally {
    snapshot.release();
  }
}

/**
 * Opens read-only views of a follower's rows, with a clock that fires no timers, and returns the
 * result of `build`. Events and time series begin empty, and a refresh loads them in slices.
 */
export function followShard<T>(
  { rows, clock: queryClock, ...given }: FollowerEngineDependencies,
  build: (parts: EngineDependencies, running: StartedShard) => T,
): T {
  const clock = new TimerlessClock(queryClock);
  const log = new FollowerPlaceholderLog(rows);
  const release = async (): Promise<void> => {};
  const none = { release, freeBytes: async () => 0 };
  const parts = { ...given, ...none, clock, queryClock, log, isBaseLent: true };
  const shard = FollowerShard.follow(rows, clock);
  const fireLag = new DeliveryLagStats();
  const model = createEventsModel(shard, parts, fireLag);
  model.followFrom(rows.index);
  const keysShard = FollowerShard.follow(rows, clock);
  void keysShard.idIndexes.of(namespaceIdTable).load();
  const preloaded = finishSteps(PreloadedState.read(emptyView));
  const built = build(parts, { shard, model, fireLag, keysShard, preloaded });
  shard.loadModels((error) => {
    given.warn(
      `Events and time series could not be loaded for stale reads: ${toCronosError(error).message}`,
    );
  });
  return built;
}
