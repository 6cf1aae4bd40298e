/** One state of the points of each shard, for a statement that runs on the meta shard. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { Service } from "../../../cluster/links.ts";
import type { SlotMap } from "../../../cluster/slot-map.ts";
import type { Answer, PointViews } from "./point-views.ts";
import { readerOf } from "./point-calls.ts";
import type { PointCalls } from "./point-calls.ts";

interface WantedViews {
  readonly map: SlotMap;
  /** Their number. */
  readonly view: number;
  /** Ends what the shards do for the statement, which does not wait for that. */
  readonly signal: CancelSignal;
}

export async function openViews(
  service: Service<PointCalls>,
  { map, view, signal }: WantedViews,
): Promise<PointViews> {
  signal.throwIfAborted();
  const waiting = new Set<(reason: unknown) => void>();
  // One listener for all calls: there may be hundreds at a time.
  const answered = <T>(call: Promise<T>): Promise<T> => {
    return new Promise((resolve, reject) => {
      waiting.add(reject);
      call.then(resolve, reject).finally(() => waiting.delete(reject));
    });
  };
  const release = (): void => {
    signal.removeEventListener("abort", release);
    if (signal.aborted) for (const reject of waiting) reject(signal.reason);
    for (const shard of map.shards) service.tell(shard, "release", view);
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
    shardOf: (seriesId) => readerOf(map, seriesId),
    ask: async (shard, name, asked) => {
      signal.throwIfAborted();
      const answer = await answered(service.call(shard, "ask", view, name, asked));
      return answer as Answer<typeof name>;
    },
    release,
  };
}

/** A query that is killed does not wait for a shard. */
export function unlessAborted<T>(work: Promise<T>, signal: CancelSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}
