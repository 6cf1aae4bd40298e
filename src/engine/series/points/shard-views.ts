/** Opens a snapshot of each shard's points, for a statement that runs on the meta shard. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import type { SlotMap } from "../../../cluster/slot-map.ts";
import type { PointReadReply, ShardPointSnapshots } from "./point-views.ts";
import { shardToReadSeries } from "./point-calls.ts";
import type { PointShardRpcMethods } from "./point-calls.ts";

interface WantedViews {
  readonly map: SlotMap;
  /** The id under which every shard registers its snapshot. */
  readonly view: number;
  /** Cancels the shards' work for the statement, without waiting for them. */
  readonly signal: CancelSignal;
}

export async function openShardPointSnapshots(
  service: ShardRpcClient<PointShardRpcMethods>,
  { map, view, signal }: WantedViews,
): Promise<ShardPointSnapshots> {
  signal.throwIfAborted();
  const waiting = new Set<(reason: unknown) => void>();
  // All calls share one abort listener, because hundreds may be in flight.
  const answered = <T>(call: Promise<T>): Promise<T> => {
    return new Promise((resolve, reject) => {
      waiting.add(reject);
      call.then(resolve, reject).finally(() => waiting.delete(reject));
    });
  };
  const release = (): void => {
    signal.removeEventListener("abort", release);
    if (signal.aborted) for (const reject of waiting) reject(signal.reason);
    for (const shard of map.shards) service.notify(shard, "release", view);
  };
  signal.addEventListener("abort", release);
  try {
    await answered(Promise.all(map.shards.map((shard) => service.call(shard, "open", view))));
  } catch (error) {
    release();
    throw error;
  }
  return {
    shards: map.shards,
    shardOf: (seriesId) => shardToReadSeries(map, seriesId),
    ask: async (shard, name, request) => {
      signal.throwIfAborted();
      const answer = await answered(service.call(shard, "ask", view, name, request));
      return answer as PointReadReply<typeof name>;
    },
    release,
  };
}
