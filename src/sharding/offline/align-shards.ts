/**
 * Brings the shards of a stopped node to a consistent state. Their processes stopped following
 * their logs at different times, so a cross-shard transaction or a move may be only partly applied.
 *
 *   find a cut ──> erase the old cut ──> apply each log up to it ──> record it in the file `node`
 *
 * The *cut* is a position in each log that a crash of a single server could have left
 * (backup/causal-cut.ts). Every step can be repeated, and a node can start after any of them.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { createRowCopyProgressFile } from "../../cluster/copy-progress-file.ts";
import { isSameStreamCreationTime, nodeStateFile } from "../../cluster/node-file.ts";
import type { ShutdownPosition } from "../../cluster/node-file.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { findCausalCut } from "../../engine/backup/causal-cut.ts";
import { StreamLogTimestampReader } from "../../engine/backup/stream-log-timestamp-reader.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import {
  applyClusterLogUpTo,
  missingShardError,
  incompleteCopyError,
  logMismatchError,
  nodeBehindTrimmedLogError,
} from "../../engine/open/leave-cluster.ts";
import type {
  ApplyLogDependencies,
  DetachOptions,
  DetachConnection,
} from "../../engine/open/leave-cluster.ts";
import { storedShardCount } from "../../engine/layout/rows.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { StoppedShard } from "./stopped-shards.ts";

/** The timeout for closing the NATS connections, in case a NATS server hangs. */
const CLOSE_MS_MAX = 250;

export interface AlignShardsDependencies extends Pick<
  DetachOptions,
  "disk" | "clock" | "memtableBytesMax"
> {
  readonly connect: (shard: number) => Promise<DetachConnection>;
  /**
   * The total timeout for reading from the NATS servers. If it is omitted, the wait lasts as long
   * as they make progress.
   */
  readonly patienceMs?: number | undefined;
}

type InTime = NonNullable<ApplyLogDependencies["inTime"]>;
type Connected = StoppedShard & DetachConnection;

/**
 * Applies the shards' logs up to mutually consistent positions, and returns the position of each.
 * Throws UNAVAILABLE or INVALID_ARGUMENT.
 */
export async function alignShardsToConsistentCut(
  shards: readonly StoppedShard[],
  deps: AlignShardsDependencies,
): Promise<ShutdownPosition[]> {
  const { disk, clock, connect } = deps;
  for (const { path } of shards) {
    if ((await createRowCopyProgressFile(disk, path).read()) !== undefined)
      throw incompleteCopyError(path);
  }
  const inTime = deadline(deps);
  const connecting = shards.map(async (each, shard) => ({ ...(await connect(shard)), ...each }));
  try {
    const connected = await inTime(Promise.all(connecting));
    const cut = await inTime(findCut(connected, deps));
    return await reachCut(connected, cut, { ...deps, inTime });
  } finally {
    const closing = connecting.map(async (each) => (await each).close());
    await awaitWithTimeout(clock, CLOSE_MS_MAX, Promise.allSettled(closing));
  }
}

/**
 * Finds mutually consistent positions in the shards' logs (the cut) without writing anything, so
 * that a failure here preserves a previously recorded cut.
 */
async function findCut(
  shards: readonly Connected[],
  { clock }: AlignShardsDependencies,
): Promise<number[]> {
  const logs = shards.map(({ path, base, state, log, logMadeAt }) => {
    const isOwn =
      state === undefined
        ? base.appliedIndex === 0
        : isSameStreamCreationTime(logMadeAt, state.log);
    if (!isOwn) throw logMismatchError(path);
    const newestKnownIndex = Math.max(base.appliedIndex, state?.stopped?.newest ?? 0);
    return new StreamLogTimestampReader(log, clock, async () => newestKnownIndex);
  });
  const cut = await findCausalCut(logs, clock);
  for (const [shard, { path, base }] of shards.entries()) {
    if (must(logs[shard]).first > base.appliedIndex + 1) throw nodeBehindTrimmedLogError(path);
  }
  return cut;
}

async function reachCut(
  shards: readonly Connected[],
  cut: readonly number[],
  deps: AlignShardsDependencies & { readonly inTime: InTime },
): Promise<ShutdownPosition[]> {
  const { disk } = deps;
  const meta = must(shards[META_SHARD]);
  // Erase the previously recorded log positions first. After an interrupted flush, a store would
  // still seem to match them: it reports its old position, but has files with newer data.
  await nodeStateFile(disk, meta.path).write({ log: meta.logMadeAt });
  const reaching = shards.map(async ({ path, base, log, logMadeAt }, shard) => {
    const stopped = await applyClusterLogUpTo(path, must(cut[shard]), {
      ...deps,
      base,
      stream: log,
    });
    await nodeStateFile(disk, path).write({ log: logMadeAt, stopped });
    return stopped;
  });
  // Wait for all shards even if one fails, because no store may be closed while it is being
  // written.
  const all = await allSettledOrThrow(reaching);
  if (storedShardCount(meta.base) > shards.length)
    throw missingShardError(meta.path, shards.length);
  await nodeStateFile(disk, meta.path).write({
    log: meta.logMadeAt,
    stopped: must(all[META_SHARD]),
    cut,
  });
  return all;
}

function deadline({ clock, patienceMs }: AlignShardsDependencies): InTime {
  if (patienceMs === undefined) return (answer) => answer;
  const end = clock.monotonic() + patienceMs;
  return async (answer) => {
    const leftMs = end - clock.monotonic();
    const came = await awaitWithTimeout(
      clock,
      Math.max(leftMs, 0),
      answer.then((value) => ({ value })),
    );
    if (came !== undefined && leftMs > 0) return came.value;
    const text = `The logs of the cluster were not read within ${patienceMs} ms`;
    throw new CronosError("UNAVAILABLE", text);
  };
}
