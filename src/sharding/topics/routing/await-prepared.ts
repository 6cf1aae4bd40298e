/**
 * Lets a read wait for the transactions that are prepared on its topics, because its client may
 * already have seen their effects on another shard.
 */
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";

/**
 * Returns undefined if nothing is locked. Each topic is awaited by itself, so that a listing does
 * not block the commits on other topics meanwhile.
 */
export function awaitPrepared(
  { heldTopics, model }: Pick<TopicRoutingDependencies, "heldTopics" | "model">,
  topicIds: readonly number[],
): Promise<unknown> | undefined {
  if (heldTopics?.isIdle !== false) return undefined;
  return model.reads
    .map(topicIds, (id) => (heldTopics.isLocked(id) ? [id] : []))
    .then((locked) => Promise.all(locked.flat().map((id) => heldTopics.whenFree([id], () => {}))));
}
