/**
 * Replays a topic from any shards. The events of a divided topic are merged and paced in this
 * process. A replay fails if its topic moves, so the balancer does not move topics that are being
 * replayed.
 */
import { CronosError } from "../../../base/errors.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { readScheduleTime } from "../../../models/events/messages/schedule-time.ts";
import type { EncodedEvent } from "../../../engine/events/encoded-events.ts";
import type { ReplayOptions } from "../../../engine/events/events-api.ts";
import type { TopicStreamDependencies } from "./cross-shard-subscription.ts";
import { shardOfPartition, shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";

/** The current page from one shard. An empty page means that the shard has no more events. */
interface Source {
  readonly shard: number;
  page: readonly EncodedEvent[];
  at: number;
  /** The schedule time of the event at `at`, once it is known. */
  time?: number | undefined;
}

export class CrossShardTopicReplay<Event> implements AsyncIterator<Event, undefined> {
  readonly #deps: TopicStreamDependencies;
  readonly #options: ReplayOptions;
  readonly #convert: (event: EncodedEvent) => Event;
  readonly #id: number;
  /** The topic and its location when the replay began. It is set only while the replay runs. */
  #begun:
    | (Pick<TopicLocation, "homes"> & { topic: TopicLocation; shards: readonly number[] })
    | undefined;
  #sources: Source[] = [];
  #left: number;
  /** The time at which a paced replay returned its first event, and that event's schedule time. */
  #start: { readonly monotonic: number; readonly time: number } | undefined;
  #wakeUp: (() => void) | undefined;
  #isOver = false;

  constructor(
    deps: TopicStreamDependencies,
    options: ReplayOptions,
    convert: (each: EncodedEvent) => Event,
  ) {
    this.#deps = deps;
    this.#options = options;
    this.#convert = convert;
    this.#id = deps.streams.newId();
    this.#left = options.count ?? Infinity;
  }

  async next(): Promise<IteratorResult<Event, undefined>> {
    if (this.#isOver || this.#left === 0) return this.return();
    const read = this.#sources.find(({ page, at }) => at > 0 && at === page.length);
    if (this.#begun === undefined || read !== undefined) {
      await (read === undefined ? this.#begin() : this.#read(read)).catch(
        async (error: unknown) => {
          await this.return();
          throw error;
        },
      );
    }
    const source = this.#earliest();
    if (source !== undefined && this.#isPacedHere) await this.#waitFor(timeOf(source));
    const event = this.#isOver ? undefined : source?.page[source.at++];
    if (source === undefined || event === undefined) return this.return();
    source.time = undefined;
    this.#left--;
    return { done: false, value: this.#convert(event) };
  }

  async return(): Promise<IteratorResult<Event, undefined>> {
    const begun = this.#begun;
    const { routes, streams } = this.#deps;
    this.#isOver = true;
    this.#begun = undefined;
    this.#wakeUp?.();
    if (begun !== undefined) {
      for (const shard of begun.shards) streams.service.notify(shard, "end", this.#id);
      const others = (routes.readers.get(begun.topic.id) ?? 0) - 1;
      if (others > 0) routes.readers.set(begun.topic.id, others);
      else routes.readers.delete(begun.topic.id);
    }
    return { done: true, value: undefined };
  }

  get #isPacedHere(): boolean {
    return this.#sources.length > 1 && (this.#options.speed ?? 0) > 0;
  }

  #begin(): Promise<void> {
    const { routes, places, namespaceId } = this.#deps;
    const name = this.#options.topic;
    return routes.run(
      { topics: () => [places.find(namespaceId, name)], isWait: true },
      async () => {
        if (places.find(namespaceId, name) === undefined) await this.#catchUp();
        if (this.#isOver) return;
        const topic = this.#current(places.find(namespaceId, name)?.id ?? 0);
        if (topic === undefined) throw new CronosError("NOT_FOUND", `Topic ${name} does not exist`);
        const shards = shardsOfTopic(places.byId(topic.id), this.#options.partition);
        this.#begun = { topic, homes: topic.homes, shards };
        this.#sources = shards.map((shard) => ({ shard, page: [], at: 0 }));
        routes.readers.set(topic.id, (routes.readers.get(topic.id) ?? 0) + 1);
        const options = this.#isPacedHere ? { ...this.#options, speed: 0 } : this.#options;
        await Promise.all(this.#sources.map((source) => this.#read(source, options)));
      },
    );
  }

  async #read(source: Source, options?: ReplayOptions): Promise<void> {
    const { streams, links, places, namespaceId, isCopy } = this.#deps;
    const address = { id: this.#id, namespaceId };
    source.page = await streams.service.call(source.shard, "replay", address, options);
    source.at = 0;
    // Another shard may have dropped the topic's rows before this process has learned of the move.
    if (source.shard !== links.own) await this.#catchUp();
    const begun = this.#begun;
    if (begun === undefined || places.lastKnown(begun.topic.id) === undefined) return;
    const now = this.#current(begun.topic.id);
    if (now === begun.topic && now.homes === begun.homes) return;
    // On a follower, compare the partitions' shards by value. It keeps reloading its catalog, so a
    // new topic object does not mean that the topic has moved.
    if (isCopy === true && layoutOf(now) === layoutOf(begun.topic)) return;
    throw new CronosError("UNAVAILABLE", "Replay ended: its topic has moved to another shard");
  }

  /** Returns an object that every move replaces. A local topic outlasts a restart of shard 0. */
  #current(topicId: number): TopicLocation | undefined {
    const { model, places, links } = this.#deps;
    const location = places.byId(topicId);
    const isHere = location?.away === links.own && location.homes === undefined;
    return isHere ? model.catalog.byId(topicId) : location;
  }

  async #catchUp(): Promise<void> {
    if (this.#deps.links.own !== META_SHARD) await this.#deps.places.catchUp();
  }

  #earliest(): Source | undefined {
    let first: Source | undefined;
    for (const source of this.#sources) {
      if (source.page.length > 0 && (first === undefined || isBefore(source, first)))
        first = source;
    }
    return first;
  }

  async #waitFor(time: number): Promise<void> {
    const { clock } = this.#deps;
    const start = (this.#start ??= { monotonic: clock.monotonic(), time });
    const at = start.monotonic + (time - start.time) / (this.#options.speed ?? 1);
    if (at <= clock.monotonic() || this.#isOver) return;
    await new Promise<void>((resolve) => {
      const timer = clock.after(at - clock.monotonic(), resolve);
      this.#wakeUp = () => resolve(timer.cancel());
    });
  }
}

function layoutOf(topic: TopicLocation | undefined): string {
  return String(topic?.homes ?? shardOfPartition(topic));
}

function timeOf(source: Source): number {
  const { bytes } = source.page[source.at] as EncodedEvent;
  return (source.time ??= readScheduleTime(bytes, 0, bytes.length));
}

function isBefore(one: Source, other: Source): boolean {
  const partitionOf = ({ page, at }: Source): number => page[at]?.partition ?? 0;
  return (timeOf(one) - timeOf(other) || partitionOf(one) - partitionOf(other)) < 0;
}
