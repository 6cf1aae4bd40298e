/**
 * Brings the shards of a stopped node to one moment. Their processes have stopped following at
 * different ones, so a transaction over shards, or a move, may be there in part.
 *
 *   find a cut ──> forget the old one ──> apply each log up to it ──> record it in the file `node`
 *
 * The cut is a state that a crash of a single server could have left (backup/causal-cut.ts). All
 * steps can be done again, and a node that is started goes on from wherever they ended.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { copyPlaceFile } from "../../cluster/copy-place-file.ts";
import { isSameLog, nodeFile } from "../../cluster/node-file.ts";
import type { StoppedAt } from "../../cluster/node-file.ts";
import { META } from "../../cluster/slot-map.ts";
import { causalCut } from "../../engine/backup/causal-cut.ts";
import { GrowingStream } from "../../engine/backup/growing-stream.ts";
import { allEnded } from "../../engine/common/all-ended.ts";
import {
  applyLog,
  lacksShard,
  notWhole,
  otherLog,
  tooOld,
} from "../../engine/open/leave-cluster.ts";
import type { ApplyParts, DetachOptions, OwnConnection } from "../../engine/open/leave-cluster.ts";
import { storedShards } from "../../engine/layout/rows.ts";
import { within } from "../../ports/sleep.ts";
import type { StoppedShard } from "./stopped-shards.ts";

/** A connection to a server that hangs is not waited for. */
const CLOSE_MS_MAX = 250;

export interface AlignParts extends Pick<DetachOptions, "disk" | "clock" | "memtableBytesMax"> {
  readonly connect: (shard: number) => Promise<OwnConnection>;
  /** How long the servers are waited for in all; absent: as long as they make progress. */
  readonly patienceMs?: number | undefined;
}

type InTime = NonNullable<ApplyParts["inTime"]>;
type Connected = StoppedShard & OwnConnection;

/** Resolves with where each shard is then. Throws UNAVAILABLE, INVALID_ARGUMENT. */
export async function alignShards(
  shards: readonly StoppedShard[],
  parts: AlignParts,
): Promise<StoppedAt[]> {
  const { disk, clock, connect } = parts;
  for (const { path } of shards) {
    if ((await copyPlaceFile(disk, path).read()) !== undefined) throw notWhole(path);
  }
  const inTime = deadline(parts);
  const connecting = shards.map(async (each, shard) => ({ ...(await connect(shard)), ...each }));
  try {
    const connected = await inTime(Promise.all(connecting));
    const cut = await inTime(findCut(connected, parts));
    return await reachCut(connected, cut, { ...parts, inTime });
  } finally {
    const closing = connecting.map(async (each) => (await each).close());
    await within(clock, CLOSE_MS_MAX, Promise.allSettled(closing));
  }
}

/** Changes nothing: what is refused here leaves a cut that was recorded before. */
async function findCut(shards: readonly Connected[], { clock }: AlignParts): Promise<number[]> {
  const logs = shards.map(({ path, base, state, log, logMadeAt }) => {
    const isOwn = state === undefined ? base.appliedIndex === 0 : isSameLog(logMadeAt, state.log);
    if (!isOwn) throw otherLog(path);
    const heard = Math.max(base.appliedIndex, state?.stopped?.newest ?? 0);
    return new GrowingStream(log, clock, async () => heard);
  });
  const cut = await causalCut(logs, clock);
  for (const [shard, { path, base }] of shards.entries()) {
    if (must(logs[shard]).first > base.appliedIndex + 1) throw tooOld(path);
  }
  return cut;
}

async function reachCut(
  shards: readonly Connected[],
  cut: readonly number[],
  parts: AlignParts & { readonly inTime: InTime },
): Promise<StoppedAt[]> {
  const { disk } = parts;
  const meta = must(shards[META]);
  // A flush that is cut short leaves a store that seems to be where it was, but has newer runs.
  await nodeFile(disk, meta.path).write({ log: meta.logMadeAt });
  const reaching = shards.map(async ({ path, base, log, logMadeAt }, shard) => {
    const stopped = await applyLog(path, must(cut[shard]), { ...parts, base, stream: log });
    await nodeFile(disk, path).write({ log: logMadeAt, stopped });
    return stopped;
  });
  // No store may be closed while it is written to.
  const all = await allEnded(reaching);
  if (storedShards(meta.base) > shards.length) throw lacksShard(meta.path, shards.length);
  await nodeFile(disk, meta.path).write({ log: meta.logMadeAt, stopped: must(all[META]), cut });
  return all;
}

function deadline({ clock, patienceMs }: AlignParts): InTime {
  if (patienceMs === undefined) return (answer) => answer;
  const end = clock.monotonic() + patienceMs;
  return async (answer) => {
    const leftMs = end - clock.monotonic();
    const came = await within(
      clock,
      Math.max(leftMs, 0),
      answer.then((value) => ({ value })),
    );
    if (came !== undefined && leftMs > 0) return came.value;
    const text = `The logs of the cluster were not read within ${patienceMs} ms`;
    throw new CronosError("UNAVAILABLE", text);
  };
}
