/** Watches a topic's events on whichever shards have it, and follows the topic when it moves. */
import type { EventWatcher } from "../../../models/events/history/topic-watchers.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { TopicStreamDependencies } from "./cross-shard-subscription.ts";
import { shardsOfTopic } from "../routing/topic-location.ts";

/** Starts the watch, and returns a function that stops it. */
export function startCrossShardTopicWatch(
  { routes, streams, model, links }: Omit<TopicStreamDependencies, "namespaceId">,
  topicId: number,
  watcher: EventWatcher,
): () => void {
  const ends: (() => void)[] = [];
  const end = (): void => ends.splice(0).forEach((each) => each());
  let isOver = false;
  const find = () => model.catalog.byId(topicId);
  const watchOn = (shard: number): void => {
    const id = streams.newId();
    const forget = streams.listen(id, shard, (message) => {
      if (message?.[0] === "notice") return watcher.notice(message[1]);
      end();
      const isMoving = routes.held(topicId) !== undefined;
      return isMoving ? void routes.at(find, begin) : watcher.ended();
    });
    ends.push(forget, () => streams.service.notify(shard, "end", id));
    streams.service.notify(shard, "watch", id, topicId);
  };
  const begin = async (topic: Topic | undefined): Promise<void> => {
    if (isOver) return;
    const isDown = shardsOfTopic(topic).some((shard) => links.linkToken(shard) === undefined);
    if (topic === undefined || isDown) watcher.ended();
    else shardsOfTopic(topic).forEach(watchOn);
  };
  void routes.at(find, begin);
  return () => {
    isOver = true;
    end();
  };
}
