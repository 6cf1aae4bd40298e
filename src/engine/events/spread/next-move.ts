/** Decides which topic is to move next, so that the shards have about the same work. */
import { META } from "../../../cluster/slot-map.ts";

/** Events per second. Below these a shard needs no help, and a topic is none. */
const BUSY_RATE = { shard: 2_000, topic: 50 } as const;
/** Shards count as even if they differ by less than such a part. */
const EVEN_SHARE = 0.15;
/** The meta shard's process talks to all clients: that is such a part of the work on an event. */
const FRONT_SHARE = 0.3;
/** A topic moves if the shards differ by so many times its own rate, so it does not move back. */
const GAP_FACTOR = 1.2;

export interface TopicLoad {
  readonly topicId: number;
  readonly shard: number;
  /** Events per second. */
  readonly rate: number;
}

/** `shards` are those that may get topics. */
export function nextMove(
  loads: readonly TopicLoad[],
  { shards, mayMove }: { shards: readonly number[]; mayMove: (topicId: number) => boolean },
): { readonly topicId: number; readonly to: number } | undefined {
  const sums = new Map<number, number>();
  const loadOf = (shard: number): number => sums.get(shard) ?? 0;
  for (const { shard, rate } of loads) {
    sums.set(shard, loadOf(shard) + rate);
    sums.set(META, loadOf(META) + rate * FRONT_SHARE);
  }
  const [to] = shards.toSorted((a, b) => loadOf(a) - loadOf(b));
  if (to === undefined) return undefined;
  const helps = ({ shard, rate }: TopicLoad): boolean => {
    const isBusy = rate >= BUSY_RATE.topic && loadOf(shard) >= BUSY_RATE.shard;
    const gap = loadOf(shard) - loadOf(to);
    return isBusy && gap >= Math.max(rate * GAP_FACTOR, loadOf(shard) * EVEN_SHARE);
  };
  const topic = loads
    .filter(helps)
    .toSorted((a, b) => loadOf(b.shard) - loadOf(a.shard) || b.rate - a.rate)
    .find(({ topicId }) => mayMove(topicId));
  return topic && { topicId: topic.topicId, to };
}
