/** Runs a read on several shards of a bucket, so that it sees each document exactly once. */
import { must } from "../../base/assert.ts";
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { InterruptibleOperationTracker } from "../../engine/sessions/interruptions.ts";
import { isDividedByNonIdKey } from "../../models/documents/placement.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import type { DocumentCallName, DocumentResultOf } from "./document-shard-dependencies.ts";
import { RemoteCursor } from "./remote-cursor.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import { isSnapshotLostError } from "./bucket-snapshot-registry.ts";

/** The maximum number of attempts. An attempt fails if a shard restarts or hangs. */
const TRIES_MAX = 10;

export interface MultiShardCall<Name extends DocumentCallName> {
  readonly shards: readonly number[];
  readonly call: BucketShardCall<Name>;
}

/**
 * Returns whether a read needs coordinated snapshots. It does not in a transaction, which already
 * has snapshots, or if the shard key is _id, which never changes.
 */
export function needsCoordinatedSnapshots(
  { host }: BucketCallRouter,
  { context, bucket }: RoutedBucketContext,
): boolean {
  if (context.transaction !== undefined || !isDividedByNonIdKey(bucket)) return false;
  return host.uniqueIds?.isSupported(bucket) === true;
}

/**
 * Reads from several shards so that each document is seen exactly once. Returns the results in the
 * order of the shards.
 */
export function readShardsAtSnapshot<Name extends DocumentCallName>(
  routes: BucketCallRouter,
  target: RoutedBucketContext,
  read: MultiShardCall<Name>,
): Promise<DocumentResultOf<Name>[]> {
  const { shards, call } = read;
  if (shards.length === 1 || !needsCoordinatedSnapshots(routes, target))
    return readShardsIndependently(routes, target, read);
  // Track the shard reads with their own tracker, so that interrupting this call also interrupts
  // those that start later, after an await.
  const interruptions = new InterruptibleOperationTracker();
  const run = async (checkInterrupt: () => void): Promise<DocumentResultOf<Name>[]> => {
    for (let tries = 1; ; tries++) {
      const id = routes.host.newId();
      try {
        await takeSnapshots(routes, target, { shards, id });
        checkInterrupt();
        const atSnapshots = { shards, call: { ...call, snapshot: { id } } };
        return await interruptions.claiming(() =>
          readShardsIndependently(routes, target, atSnapshots),
        );
      } catch (error) {
        must(routes.host.partSnapshots).dropOn(shards, id);
        const isLost = isSnapshotLostError(error) || outcomeOfFailedCall(error) === "unknown";
        if (!isLost || tries === TRIES_MAX) throw error;
      }
    }
  };
  const results = interruptions.claiming(() => interruptions.during(run));
  return target.context.interruptions.trackRemote(results, () => interruptions.interrupt());
}

/**
 * Reads from each shard independently, without coordinated snapshots. If a read fails, the cursors
 * that the others opened are closed.
 */
export async function readShardsIndependently<Name extends DocumentCallName>(
  routes: BucketCallRouter,
  target: RoutedBucketContext,
  { shards, call }: MultiShardCall<Name>,
): Promise<DocumentResultOf<Name>[]> {
  const reads = shards.map((shard) => routes.send(target, shard, call));
  try {
    return await allSettledOrThrow(reads);
  } catch (error) {
    for (const read of await Promise.allSettled<unknown>(reads)) {
      if (read.status === "fulfilled" && read.value instanceof RemoteCursor) read.value.close();
    }
    throw error;
  }
}

/**
 * Takes a snapshot on each shard. The highest-numbered shard goes first, because its snapshot
 * blocks shard key changes while the others are taken. See bucket-snapshot-registry.ts.
 */
async function takeSnapshots(
  routes: BucketCallRouter,
  target: RoutedBucketContext,
  { shards, id }: { readonly shards: readonly number[]; readonly id: string },
): Promise<void> {
  const highest = Math.max(...shards);
  const request = { bucket: target.bucket.name };
  const take = (shard: number): Promise<unknown> => {
    const snapshot = { id, pins: shard === highest };
    return routes.send(target, shard, { name: "stats", mode: "snapshot", request, snapshot });
  };
  await take(highest);
  await allSettledOrThrow(shards.filter((shard) => shard !== highest).map(take));
}
