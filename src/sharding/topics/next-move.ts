/** Decides which topic is to move next, so that the shards have about the same work. */
import { META } from "../../cluster/slot-map.ts";

/** Events per second. Below these a shard needs no help, and a topic is none. */
const BUSY_RATE = { shard: 2_000, topic: 50 } as const;
/** Shards count as even if they differ by less than such a part. */
const EVEN_SHARE = 0.15;
/** Deliveries pass the meta shard's process: that is such a part of the work on an event. */
const FRONT_SHARE = 0.1;
/** A topic is divided at so many events a second on a shard, if another has half the work. */
const DIVIDED_RATE = 5_000;
/** A topic moves if the shards differ by so many times its own rate, so it does not move back. */
const GAP_FACTOR = 1.2;

export interface TopicRate {
  readonly topicId: number;
  /** Events per second. */
  readonly rate: number;
  readonly isDivisible: boolean;
}

export interface TopicLoad extends TopicRate {
  /** The shard of each partition. */
  readonly homes: readonly number[];
}

/** `shards` are those that may get topics. */
export function nextMove(
  loads: readonly TopicLoad[],
  { shards, mayMove }: { shards: readonly number[]; mayMove: (topicId: number) => boolean },
): Pick<TopicLoad, "topicId" | "homes"> | undefined {
  const sums = new Map<number, number>();
  const loadOf = (shard: number): number => sums.get(shard) ?? 0;
  for (const { homes, rate } of loads) {
    for (const shard of homes) sums.set(shard, loadOf(shard) + rate / homes.length);
    sums.set(META, loadOf(META) + rate * FRONT_SHARE);
  }
  const idlest = shards.toSorted((a, b) => loadOf(a) - loadOf(b));
  const [to] = idlest;
  if (to === undefined) return undefined;
  const mostOf = ({ homes }: TopicLoad): number => Math.max(...homes.map(loadOf));
  const movable = loads
    .filter(({ rate, topicId }) => rate >= BUSY_RATE.topic && mayMove(topicId))
    .sort((a, b) => mostOf(b) - mostOf(a) || b.rate - a.rate);
  const whole = movable.find((topic) => {
    const [most, isWhole] = [mostOf(topic), new Set(topic.homes).size === 1];
    const gapMin = Math.max(topic.rate * GAP_FACTOR, most * EVEN_SHARE);
    return isWhole && most >= BUSY_RATE.shard && most - loadOf(to) >= gapMin;
  });
  if (whole !== undefined) return { topicId: whole.topicId, homes: whole.homes.map(() => to) };
  const large = movable.find((topic) => {
    const { homes, rate, isDivisible } = topic;
    const count = new Set(homes).size;
    const hasMore = count < Math.min(homes.length, shards.length);
    return isDivisible && hasMore && rate / count >= DIVIDED_RATE && loadOf(to) < mostOf(topic) / 2;
  });
  return large && { topicId: large.topicId, homes: evenHomes(large.homes, idlest) };
}

/** With few moves. If not all shards get a partition, those that have some come first. */
function evenHomes(homes: readonly number[], shards: readonly number[]): number[] {
  const isHome = (shard: number): number => Number(homes.includes(shard));
  const takers = shards.toSorted((a, b) => isHome(b) - isHome(a));
  const room = homes.map((_, at) => takers[at % takers.length] as number);
  const stays = homes.map((home) => room.includes(home) && room.splice(room.indexOf(home), 1));
  room.sort((a, b) => a - b);
  return homes.map((home, at) => (stays[at] === false ? (room.shift() ?? home) : home));
}
