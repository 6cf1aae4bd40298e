/** Takes, replays and watches of a topic on any shard. */
import { CronosError } from "../../../base/errors.ts";
import type { Watcher } from "../../../models/events/history/topic-watchers.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { EncodedDelivery, EncodedEvent } from "../encoded-events.ts";
import type { EncodedTake, TakeOptions } from "../event-take.ts";
import type { ReplayOptions } from "../events-api.ts";
import type { StreamParts } from "./routed-subscription.ts";
import { shardOf } from "./topic-routes.ts";

export function routedTake(parts: StreamParts, options: TakeOptions): EncodedTake {
  const { routes, streams, model, clock, namespaceId } = parts;
  const find = () => model.catalog.find(topicRef(namespaceId, options.topic));
  const until = clock.monotonic() + options.waitMs;
  const id = streams.newId();
  let shard: number | undefined;
  let isCancelled = false;
  const once = async (): Promise<readonly EncodedDelivery[] | undefined> => {
    if (isCancelled) return [];
    const waitMs = Math.max(0, Math.ceil(until - clock.monotonic()));
    shard = shardOf(find());
    return streams.service.call(shard, "take", { id, namespaceId }, { ...options, waitMs });
  };
  const take = async (): Promise<readonly EncodedDelivery[]> => {
    return (await routes.run({ topics: () => [find()], isWait: true }, once)) ?? take();
  };
  const cancel = (): void => {
    isCancelled = true;
    if (shard !== undefined) streams.service.tell(shard, "end", id);
  };
  return { taken: take(), cancel };
}

/** It fails if its topic moves, which none does by itself meanwhile. */
export class RoutedReplay<Event> implements AsyncIterator<Event, undefined> {
  readonly #parts: StreamParts;
  readonly #options: ReplayOptions;
  readonly #convert: (event: EncodedEvent) => Event;
  readonly #id: number;
  /** From the first page to the end. */
  #topic: Topic | undefined;
  #page: readonly EncodedEvent[] = [];
  #at = 0;
  #isOver = false;

  constructor(parts: StreamParts, options: ReplayOptions, convert: (each: EncodedEvent) => Event) {
    [this.#parts, this.#options, this.#convert] = [parts, options, convert];
    this.#id = parts.streams.newId();
  }

  async next(): Promise<IteratorResult<Event, undefined>> {
    if (this.#at === this.#page.length && !this.#isOver) {
      this.#page = await this.#read().catch(async (error: unknown) => {
        await this.return();
        throw error;
      });
      this.#at = 0;
    }
    const event = this.#isOver ? undefined : this.#page[this.#at++];
    return event === undefined ? this.return() : { done: false, value: this.#convert(event) };
  }

  async return(): Promise<IteratorResult<Event, undefined>> {
    const [topic, { routes, streams }] = [this.#topic, this.#parts];
    this.#isOver = true;
    this.#topic = undefined;
    if (topic !== undefined) {
      streams.service.tell(shardOf(topic), "end", this.#id);
      const others = (routes.readers.get(topic.id) ?? 0) - 1;
      if (others > 0) routes.readers.set(topic.id, others);
      else routes.readers.delete(topic.id);
    }
    return { done: true, value: undefined };
  }

  async #read(): Promise<readonly EncodedEvent[]> {
    const { routes, streams, model, namespaceId } = this.#parts;
    const ref = topicRef(namespaceId, this.#options.topic);
    const place = { id: this.#id, namespaceId };
    const begin = async (): Promise<readonly EncodedEvent[]> => {
      if (this.#isOver) return [];
      const topic = (this.#topic = model.catalog.get(ref));
      routes.readers.set(topic.id, (routes.readers.get(topic.id) ?? 0) + 1);
      return streams.service.call(shardOf(topic), "replay", place, this.#options);
    };
    const page = await (this.#topic === undefined
      ? routes.run({ topics: () => [model.catalog.find(ref)], isWait: true }, begin)
      : streams.service.call(shardOf(this.#topic), "replay", place));
    const now = this.#topic && model.catalog.byId(this.#topic.id);
    if (now === undefined || now === this.#topic) return page;
    throw new CronosError("UNAVAILABLE", "Replay ended: its topic has moved to another shard");
  }
}

/** The result ends it. */
export function routedWatch(
  { routes, streams, model, links }: Omit<StreamParts, "namespaceId">,
  topicId: number,
  watcher: Watcher,
): () => void {
  let end = (): void => {};
  let isOver = false;
  const find = () => model.catalog.byId(topicId);
  const begin = async (shard: number): Promise<void> => {
    if (isOver) return;
    if (find() === undefined || links.to(shard) === undefined) return watcher.ended();
    const id = streams.newId();
    const forget = streams.listen(id, shard, (news) => {
      if (news?.[0] === "notice") return watcher.notice(news[1]);
      end();
      const isMoving = routes.held(topicId) !== undefined;
      return isMoving ? void routes.at(find, begin) : watcher.ended();
    });
    end = () => {
      forget();
      streams.service.tell(shard, "end", id);
    };
    streams.service.tell(shard, "watch", id, topicId);
  };
  void routes.at(find, begin);
  return () => {
    isOver = true;
    end();
  };
}
