/** The events interface on the meta shard of several: each call runs where its topic is. */
import { META } from "../../../cluster/slot-map.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import { asBuffer } from "../../../models/keys/header.ts";
import { activeTrace } from "../../../ports/trace-context.ts";
import { checkCount } from "../batch-parts.ts";
import type {
  EncodedEvent,
  EncodedSubscribeOptions,
  EncodedSubscriber,
  TracedOptions,
} from "../encoded-events.ts";
import type { EventCounts } from "../event-counts.ts";
import type { EncodedTake, TakeOptions } from "../event-take.ts";
import type { BatchReceipt, ReplayOptions } from "../events-api.ts";
import { EventsService } from "../events-service.ts";
import type { ServiceScope } from "../events-service.ts";
import { joinShares, runsOfBytes, runsOfEvents, sharesOf, topicOfEvent } from "./divide-batch.ts";
import type { TopicRun } from "./divide-batch.ts";
import { RoutedReplay, routedTake } from "./routed-streams.ts";
import { RoutedSubscription } from "./routed-subscription.ts";
import type { StreamParts } from "./routed-subscription.ts";
import type { ArgumentsOf, CallName, ResultOf, TopicCalls } from "./topic-calls.ts";
import { byShard, shardOf } from "./topic-routes.ts";

export interface RoutingParts extends Omit<StreamParts, "namespaceId"> {
  readonly calls: TopicCalls;
  /** See TopicPlacer. */
  readonly claim: (topic: Topic) => Promise<void> | undefined;
}

type Listing = "listTopics" | "listGroups" | "getGroup" | "listPartitions";

export class RoutedEvents extends EventsService {
  readonly #parts: RoutingParts;

  constructor(parts: RoutingParts, scope: ServiceScope) {
    super({ ...scope, create: (other) => new RoutedEvents(parts, other) });
    this.#parts = parts;
  }

  override async publish(...[event, options]: ArgumentsOf<"publish">) {
    const topics = () => [this.#find(event?.topic)];
    const traced = { ...options, trace: activeTrace() };
    return this.#parts.routes.run({ topics, isPublish: true }, () => {
      return this.#on(shardOf(topics()[0]), "publish", [event, traced]);
    });
  }

  override async publishEncoded(...[event, options]: ArgumentsOf<"publishEncoded">) {
    const name = topicOfEvent(event);
    const topics = () => [this.#find(name)];
    const traced = { ...options, trace: activeTrace() };
    return this.#parts.routes.run({ topics, isPublish: true }, () => {
      return this.#on(shardOf(topics()[0]), "publishEncoded", [event, traced]);
    });
  }

  override async publishBatch(...[events, options]: ArgumentsOf<"publishBatch">) {
    const traced: TracedOptions = { ...options, trace: activeTrace() };
    const runs = () => (Array.isArray(events) ? runsOfEvents(events) : []);
    return this.#publishShares(runs, (shard, own) => {
      const share = own?.flatMap(({ start, end }) => events.slice(start, end)) ?? events;
      return this.#on(shard, "publishBatch", [share, traced]);
    });
  }

  override async publishBatchEncoded(given: Uint8Array) {
    const [batch, trace] = [asBuffer(given), activeTrace()];
    let read: ReturnType<typeof runsOfBytes> | undefined;
    const runs = () => (read ??= runsOfBytes(batch)).runs;
    return this.#publishShares(runs, (shard, own) => {
      const pieces = own?.map(({ start, end }) => batch.subarray(start, end));
      const share = pieces && Buffer.concat([...pieces, ...(read?.options ?? [])]);
      return this.#on(shard, "publishBatchEncoded", [share ?? batch, trace]);
    });
  }

  override async cancelEvents(...args: ArgumentsOf<"cancelEvents">) {
    return this.#at(args[0].topic, "cancelEvents", args);
  }

  override async rescheduleEvents(...args: ArgumentsOf<"rescheduleEvents">) {
    return this.#at(args[0].topic, "rescheduleEvents", args);
  }

  override async eventState(...args: ArgumentsOf<"eventState">) {
    return this.#at(args[0], "eventState", args);
  }

  override async get(...args: ArgumentsOf<"get">) {
    return this.#at(args[0], "get", args);
  }

  override async listPending(...args: ArgumentsOf<"listPending">) {
    return this.#at(args[0].topic, "listPending", args);
  }

  override async listDeadLetters(...args: ArgumentsOf<"listDeadLetters">) {
    return this.#at(args[0].topic, "listDeadLetters", args);
  }

  override async redriveDeadLetters(...args: ArgumentsOf<"redriveDeadLetters">) {
    return this.#at(args[0].topic, "redriveDeadLetters", args);
  }

  override async purgeDeadLetters(...args: ArgumentsOf<"purgeDeadLetters">) {
    return this.#at(args[0].topic, "purgeDeadLetters", args);
  }

  override async configureTopic(...args: ArgumentsOf<"configureTopic">) {
    return this.#at(args[0], "configureTopic", args);
  }

  override async pauseTopic(...args: ArgumentsOf<"pauseTopic">) {
    return this.#at(args[0], "pauseTopic", args);
  }

  override async createGroup(...args: ArgumentsOf<"createGroup">) {
    return this.#at(args[1], "createGroup", args);
  }

  override async deleteGroup(...args: ArgumentsOf<"deleteGroup">) {
    return this.#at(args[1], "deleteGroup", args);
  }

  override async pauseGroup(...args: ArgumentsOf<"pauseGroup">) {
    return this.#at(args[1], "pauseGroup", args);
  }

  override async limitGroup(...args: ArgumentsOf<"limitGroup">) {
    return this.#at(args[1], "limitGroup", args);
  }

  override async seekGroup(...args: ArgumentsOf<"seekGroup">) {
    return this.#at(args[1], "seekGroup", args);
  }

  override async schedule(...args: ArgumentsOf<"schedule">) {
    const topic = this.#find(args[0].topic);
    if (topic !== undefined) await this.#parts.claim(topic);
    return super.schedule(...args);
  }

  override settleEncoded(...args: ArgumentsOf<"settleEncoded">) {
    return this.#ofDelivery("settleEncoded", args);
  }

  override extendEncoded(...args: ArgumentsOf<"extendEncoded">) {
    return this.#ofDelivery("extendEncoded", args);
  }

  override async subscribeEncoded(options: EncodedSubscribeOptions, subscriber: EncodedSubscriber) {
    const [parts, { parts: own, isVisible }] = [this.#streamParts, this.scope];
    const warning = own.topics.mistyped(topicRef(parts.namespaceId, options.topic), isVisible);
    const opened = await RoutedSubscription.open(parts, { options, subscriber, events: this });
    if (warning !== undefined) opened.warning = warning;
    return opened;
  }

  override takeEncoded(options: TakeOptions): EncodedTake {
    return routedTake(this.#streamParts, options);
  }

  override replay(options: ReplayOptions) {
    return this.#replay(super.replay(options), options, decodeEvent);
  }

  override replayEncoded(options: ReplayOptions) {
    return this.#replay(super.replayEncoded(options), options, (event) => event);
  }

  override async listTopics() {
    return this.#list("listTopics", []);
  }

  override async getGroup(group: string) {
    return this.#list("getGroup", [group]);
  }

  override async listGroups(topic?: string) {
    return topic === undefined
      ? this.#list("listGroups", [])
      : this.#at(topic, "listGroups", [topic]);
  }

  override async listPartitions(topic?: string) {
    if (topic === undefined) return this.#list("listPartitions", []);
    return this.#at(topic, "listPartitions", [topic]);
  }

  override async schedulerStatus(partition?: number) {
    const [own, others] = await this.#everywhere("schedulerStatus", [partition]);
    return addedUp(own, others, ["pending", "ready"]);
  }

  override async runRetention(...[options = {}]: ArgumentsOf<"runRetention">) {
    if (options.topic !== undefined) return this.#at(options.topic, "runRetention", [options]);
    const [own, others] = await this.#everywhere("runRetention", [options]);
    return addedUp(own, others, ["eventsRemoved", "bytesFreed"]);
  }

  override async countsOfTopics(): Promise<EventCounts> {
    const [own, others] = await this.#everywhere("countsOfTopics", []);
    return addedUp(own, others, countsOfShards);
  }

  get #streamParts(): StreamParts {
    return { ...this.#parts, namespaceId: this.#namespaceId };
  }

  get #namespaceId(): number {
    return this.scope.namespaceId();
  }

  /** What is no name is refused on the meta shard. */
  #find(name: unknown): Topic | undefined {
    if (typeof name !== "string") return undefined;
    return this.#parts.model.catalog.find(topicRef(this.#namespaceId, name));
  }

  async #on<Name extends CallName>(
    shard: number,
    name: Name,
    args: ArgumentsOf<Name>,
  ): Promise<ResultOf<Name>> {
    if (shard === META) return Reflect.apply(EventsService.prototype[name], this, args);
    return this.#parts.calls.call({ shard, namespaceId: this.#namespaceId }, name, args);
  }

  #at<Name extends CallName>(topic: string, name: Name, args: ArgumentsOf<Name>) {
    return this.#parts.routes.at(
      () => this.#find(topic),
      (shard) => this.#on(shard, name, args),
    );
  }

  #ofDelivery<Name extends "settleEncoded" | "extendEncoded">(name: Name, args: ArgumentsOf<Name>) {
    const { routes, model } = this.#parts;
    const topicId = routes.isCalm ? undefined : model.consumers.topicOf(args[0])?.id;
    const topics = () => (topicId === undefined ? [undefined] : [model.catalog.byId(topicId)]);
    return routes.run({ topics }, () => this.#on(shardOf(topics()[0]), name, args));
  }

  /** `publish` gets no runs if the whole batch is for one shard. */
  #publishShares(
    runs: () => readonly TopicRun[],
    publish: (shard: number, runs?: readonly TopicRun[]) => Promise<BatchReceipt>,
  ): Promise<BatchReceipt> {
    const { routes } = this.#parts;
    if (routes.isCalm) return routes.run({ topics: () => undefined }, () => publish(META));
    const all = runs();
    const names = [...new Set(all.map(({ topic }) => topic))];
    const topics = () => names.map((name) => this.#find(name));
    return routes.run({ topics, isPublish: true }, async () => {
      const shards = new Map(topics().map((topic, at) => [names[at], shardOf(topic)]));
      const [shard = META, other] = new Set(shards.values());
      if (other === undefined) return publish(shard);
      checkCount(all.reduce((sum, { count }) => sum + count, 0));
      const shares = sharesOf(all, (name) => shards.get(name) ?? META);
      const receipts = Array.from(shares, ([each, share]) => publish(each, share.runs));
      await Promise.allSettled(receipts);
      return joinShares([...shares.values()], await Promise.all(receipts));
    });
  }

  /** `own` has checked the options, and says so if the topic does not exist. */
  #replay<Event>(
    own: AsyncIterable<Event>,
    options: ReplayOptions,
    convert: (event: EncodedEvent) => Event,
  ): AsyncIterable<Event> {
    return {
      [Symbol.asyncIterator]: () => {
        if (this.#find(options.topic) === undefined) return own[Symbol.asyncIterator]();
        return new RoutedReplay(this.#streamParts, options, convert);
      },
    };
  }

  /** Of the meta shard, and of the others for the topics there that may be seen. */
  #everywhere<Name extends CallName>(name: Name, args: ArgumentsOf<Name>) {
    const { routes, model, calls, links } = this.#parts;
    return routes.run({ topics: () => undefined }, () => {
      const namespaceId = this.#namespaceId;
      const away = [...routes.placed.keys()].flatMap((id) => model.catalog.byId(id) ?? []);
      const shown = away.filter((topic) => {
        return topic.namespaceId === namespaceId && this.scope.isVisible?.(topic.name) !== false;
      });
      const others = Array.from(byShard(shown), async ([shard, topics]) => {
        await links.whenUp(shard);
        return calls.call(
          { shard, namespaceId, topics: topics.map((each) => each.name) },
          name,
          args,
        );
      });
      return Promise.all([this.#on(META, name, args), Promise.all(others)]);
    });
  }

  /** In the order of the topics on the meta shard. */
  async #list<Name extends Listing>(name: Name, args: ArgumentsOf<Name>) {
    type Item = ResultOf<Name>[number];
    const [own, others] = await this.#everywhere(name, args);
    const theirs = (others as readonly (readonly Item[])[]).flat();
    if (theirs.length === 0) return own;
    const away = new Set(theirs.map(({ topic }) => topic));
    const topics = this.#parts.model.catalog.topicsIn(this.#namespaceId);
    const places = new Map(Array.from(topics, (topic, at) => [topic.name, at]));
    const placeOf = ({ topic }: Item): number => places.get(topic) ?? 0;
    const ours = (own as readonly Item[]).filter(({ topic }) => !away.has(topic));
    return [...ours, ...theirs].sort((a, b) => placeOf(a) - placeOf(b)) as Item[];
  }
}

/** The others are known to the meta shard. */
export const countsOfShards = [
  "subscriptions",
  "eventsPending",
  "eventsReady",
  "eventsInFlight",
  "deadLetters",
] as const;

export function addedUp<Name extends string, Figures extends Record<Name, number>>(
  own: Figures,
  others: readonly Record<Name, number>[],
  names: readonly Name[],
): Figures {
  const sumOf = (name: Name): number =>
    others.reduce<number>((sum, each) => sum + each[name], own[name]);
  return { ...own, ...Object.fromEntries(names.map((name) => [name, sumOf(name)])) };
}
