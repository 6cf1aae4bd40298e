/**
 * Lets all processes know the topics and their places, so that each can send its clients' events
 * straight to their shards. The meta shard tells the others, and holds their calls during a move.
 *
 * A process that has missed something is refused by the shard that it asks: see movedAway().
 */
import { outcomeOf } from "../../base/outcome.ts";
import type { Service } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import { nameOf, namespaceOf, topicRef } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import { within } from "../../ports/sleep.ts";
import type { TopicParts } from "./topic-parts.ts";
import { placeOf, shardsOf } from "./topic-place.ts";
import type { TopicPlace } from "./topic-place.ts";
import type { Held, TopicRoutes } from "./topic-routes.ts";

/** How long a process that does not answer is waited for. */
const DRAIN_MS_MAX = 2_000;

type Hold = readonly [topicId: number, what: Held] | undefined;

interface Calls {
  /** The earlier release sends no key of delivery ids, and gets no upgraded() in return. */
  all(places: readonly TopicPlace[], key?: Uint8Array): void;
  upgraded(): void;
  put(place: TopicPlace): void;
  remove(topicId: number): void;
  hold(hold: Hold): void;
  drained(topicId: number): void;
  /** These shards had closed the topic that is held, and have opened it again. */
  rejoin(shards: readonly number[]): void;
  ping(): void;
  /** Resolves when the caller knows the topic, if it exists. */
  announced(ref: TopicRef): void;
}

export class SharedPlaces {
  /** Grows whenever a topic is added, moved or removed. */
  version = 0;
  readonly #parts: TopicParts;
  readonly #routes: TopicRoutes;
  readonly #service: Service<Calls>;
  /** The copies; the meta shard has its catalog instead. */
  readonly #byId = new Map<number, TopicPlace>();
  readonly #byName = new Map<string, TopicPlace>();
  /** The copies from before the meta shard went down, until it sends new ones. */
  readonly #former = new Map<number, TopicPlace>();
  readonly #upgraded = new Set<number>();
  #hold: Hold;

  constructor(parts: TopicParts, routes: TopicRoutes) {
    const { links, model, shard } = parts;
    this.#parts = parts;
    this.#routes = routes;
    this.#service = links.offer<Calls>("topic places", {
      all: (from, places, key) => {
        this.#former.clear();
        this.#takeAll(places);
        if (key === undefined) return;
        model.dispatcher.open.key = Buffer.from(key);
        this.#upgraded.add(from);
        this.#service.tell(from, "upgraded");
      },
      upgraded: (from) => void this.#upgraded.add(from),
      put: (_from, place) => this.#take(place),
      remove: (_from, topicId) => this.#forget(topicId),
      hold: (_from, hold) => (hold === undefined ? routes.release() : routes.hold(...hold)),
      drained: (_from, topicId) => routes.drained(topicId),
      rejoin: async (_from, shards) => {
        // Their notices to the subscriptions come over other links than this call.
        await Promise.allSettled(shards.map((each) => this.#service.call(each, "ping")));
        await routes.runAhead();
      },
      ping: () => {},
      announced: (_from, ref) => routes.creating.get(model.catalog.find(ref)?.id ?? 0),
    });
    links.onDown((other) => this.#upgraded.delete(other));
    if (links.own === META) {
      links.onUp((other) => this.#tellAll(other));
      shard.attach({ rebuild: () => links.others.forEach((other) => this.#tellAll(other)) });
      model.onTopicCreated.add(({ id }) => {
        // A topic that is created on another shard is announced when it is there.
        if (this.byId(id)?.away === undefined) this.changed(id);
      });
      return;
    }
    links.onDown((other) => {
      if (other !== META) return;
      for (const [id, place] of this.#byId) this.#former.set(id, place);
      this.#takeAll([]);
      routes.release();
    });
  }

  find(namespaceId: number, name: unknown): TopicPlace | undefined {
    if (typeof name !== "string") return undefined;
    const { links, model } = this.#parts;
    if (links.own === META) return model.catalog.find(topicRef(namespaceId, name));
    return this.#byName.get(`${namespaceId} ${name}`);
  }

  byId(topicId: number): TopicPlace | undefined {
    const { links, model } = this.#parts;
    return links.own === META ? model.catalog.byId(topicId) : this.#byId.get(topicId);
  }

  /** For checking permissions, also while the meta shard restarts. */
  lastKnown(topicId: number): Pick<TopicPlace, "name" | "namespaceId"> | undefined {
    return this.byId(topicId) ?? this.#former.get(topicId);
  }

  /** During a rolling upgrade. Known only between the meta shard and another shard. */
  runsEarlierRelease(shard: number): boolean {
    const { links, isCopy } = this.#parts;
    if (shard === links.own || isCopy === true) return false;
    return links.to(shard) !== undefined && !this.#upgraded.has(shard);
  }

  /** Some node runs the earlier release, and could become the leader of any shard. */
  get isUpgrading(): boolean {
    return this.#parts.links.olderNode !== undefined || this.runsEarlierRelease(META);
  }

  /** Resolves when this process has heard all that the meta shard has told until now. */
  async catchUp(): Promise<void> {
    await this.#service.call(META, "ping");
  }

  /** Whether a call on an unknown topic was refused because that was created on another shard. */
  async wasCreated(ref: TopicRef, error: unknown): Promise<boolean> {
    const isRefused = outcomeOf(error) === "moved";
    if (!isRefused || this.isUpgrading) return false;
    await this.#service.call(META, "announced", ref);
    return this.find(namespaceOf(ref), nameOf(ref)) !== undefined;
  }

  /** This and the rest are for the meta shard. */
  changed(topicId: number): void {
    const topic = this.byId(topicId);
    this.version++;
    for (const other of this.#parts.links.others) {
      if (topic === undefined) this.#service.tell(other, "remove", topicId);
      else this.#service.tell(other, "put", placeOf(topic));
    }
  }

  /** In all processes; undefined ends it. */
  hold(hold: Hold): void {
    if (String(hold) === String(this.#hold)) return;
    this.#hold = hold;
    for (const each of [META, ...this.#parts.links.others]) this.#service.tell(each, "hold", hold);
  }

  /** Resolves when the calls about the topic are over that run now, in all processes. */
  async drained(topicId: number): Promise<void> {
    const { links, clock } = this.#parts;
    const others = links.others.map((other) => this.#service.call(other, "drained", topicId));
    const own = this.#routes.drained(topicId);
    await Promise.all([own, within(clock, DRAIN_MS_MAX, Promise.allSettled(others))]);
  }

  /** Resolves when the subscriptions of all processes have followed the topic that is held. */
  async rejoined(shards: readonly number[]): Promise<void> {
    const { links, clock } = this.#parts;
    const others = links.others.map((other) => this.#service.call(other, "rejoin", shards));
    const own = this.#routes.runAhead();
    await Promise.all([own, within(clock, DRAIN_MS_MAX, Promise.allSettled(others))]);
  }

  #tellAll(other: number): void {
    const { catalog, dispatcher } = this.#parts.model;
    this.#service.tell(other, "all", Array.from(catalog.topics(), placeOf), dispatcher.open.key);
    this.#service.tell(other, "hold", this.#hold);
  }

  #takeAll(places: readonly TopicPlace[]): void {
    this.version++;
    for (const each of [this.#byId, this.#byName, this.#routes.placed]) each.clear();
    for (const place of places) this.#take(place);
  }

  #take(place: TopicPlace): void {
    this.#forget(place.id);
    this.#byId.set(place.id, place);
    this.#byName.set(`${place.namespaceId} ${place.name}`, place);
    if (isElsewhere(place)) this.#routes.placed.set(place.id, place);
  }

  #forget(topicId: number): void {
    const place = this.#byId.get(topicId);
    this.version++;
    if (place === undefined) return;
    const name = `${place.namespaceId} ${place.name}`;
    if (this.#byName.get(name) === place) this.#byName.delete(name);
    this.#byId.delete(topicId);
    this.#routes.placed.delete(topicId);
  }
}

/** Another shard than the meta shard has something of it. */
export function isElsewhere(topic: TopicPlace): boolean {
  return shardsOf(topic).some((shard) => shard !== META);
}
