/**
 * On the meta shard: moves topics for the balancer, for operators and for drains, and brings back
 * a topic that only the meta shard can serve.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { META } from "../../cluster/slot-map.ts";
import { nameOf, namespaceOf } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import { webhookKey } from "../../models/events/topics/rows.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Timer } from "../../ports/clock.ts";
import type { LoadBalancer } from "../placement/load-balancer.ts";
import type { Unit } from "../placement/next-move.ts";
import { NewTopics } from "./new-topics.ts";
import type { SharedPlaces } from "./shared-places.ts";
import type { TopicLoads } from "./topic-loads.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicParts } from "./topic-parts.ts";
import { homesOf, partitionsOn, shardsOf } from "./topic-place.ts";
import type { TopicRoutes } from "./topic-routes.ts";
import { topicUnits } from "./topic-units.ts";

const LOOK_MS = 1_000;
/** The claim of a topic that does not exist is kept for the transaction that may create it. */
const UNUSED_CLAIM_MS = 60_000;

export interface PlacerParts extends TopicParts {
  readonly routes: TopicRoutes;
  readonly places: SharedPlaces;
  readonly mover: TopicMover;
  readonly loads: TopicLoads;
  readonly loadBalancer: LoadBalancer;
  /** The shards that have slots, and are to keep some. */
  readonly owners: () => readonly number[];
}

export class TopicPlacer {
  readonly #parts: PlacerParts;
  /** Topics that the balancer leaves on the meta shard, because they would be claimed again. */
  readonly #claimed = new Map<string, { readonly ref: TopicRef; readonly at: number }>();
  /** Ids of the topics that it does not divide, for the same reason. */
  readonly #gathered = new Set<number>();
  /** Moves that calls wait for, by topic and target. */
  readonly #coming = new Map<string, Promise<void>>();
  readonly #new: NewTopics;
  #timer: Timer;
  #asked = 0;
  /** Why the last move that an operator has asked for was not made. */
  problem: string | undefined;

  constructor(parts: PlacerParts) {
    const { model, clock } = parts;
    this.#parts = parts;
    this.#timer = clock.after(LOOK_MS, () => this.#look());
    this.#new = new NewTopics({ ...parts, check: (id, to) => this.#check(id, to) });
    parts.loadBalancer.register({
      measure: (seconds) => this.#measure(seconds),
      countOn: (shard) => this.countOn(shard) - (shard === META ? this.#new.count : 0),
    });
    model.consumers.claim = (topic, group = "") => {
      return this.#hasWebhook(topic, group) ? undefined : this.claim(topic.ref);
    };
    model.catalog.onAway = (topic) => void this.claim(topic.ref)?.catch(() => {});
  }

  /** A move that an operator has asked for is not over. */
  get isMoving(): boolean {
    return this.#asked > 0;
  }

  /** Keeps the topic on the meta shard. What is returned resolves when it is here. */
  claim(ref: TopicRef): Promise<void> | undefined {
    const { model, clock, routes } = this.#parts;
    const topic = model.catalog.find(ref);
    this.#claimed.set(fullName(ref), { ref, at: clock.monotonic() });
    const isHere = topic === undefined || (topic.isWhole && !routes.held(topic.id));
    return isHere ? undefined : this.#bring(topic.id, META);
  }

  /** Keeps a topic on one shard, whichever. What is returned resolves when it is there. */
  gather({ id }: Pick<Topic, "id">): Promise<void> | undefined {
    const { model, links, routes } = this.#parts;
    const [topic, held] = [model.catalog.byId(id), routes.held(id)];
    this.#gathered.add(id);
    if (held !== undefined) return held.then(() => this.gather({ id }));
    // An earlier release has schedules, webhooks and transactions only on the meta shard.
    if (topic?.isWhole === false && links.olderNode !== undefined) return this.#bring(id, META);
    if (topic?.homes === undefined) return undefined;
    const owners = this.#parts.owners();
    return this.#bring(id, topic.homes.find((shard) => owners.includes(shard)) ?? META);
  }

  /** For an operator; it goes on after this returns. Throws INVALID_ARGUMENT. */
  place(topic: Topic, to: number, partitions?: readonly number[]): void {
    const { mover, routes, model, warn } = this.#parts;
    const [{ id: topicId }, homes] = [topic, homesOf(topic)];
    const wrong = partitions?.findLast((each) => homes[each] === undefined);
    if (wrong !== undefined) {
      const text = `Partitions of ${topic.name} must be from 0 to ${homes.length - 1}`;
      throw new CronosError("INVALID_ARGUMENT", `${text}: got ${wrong}`);
    }
    if (to !== META) this.#parts.links.requireUpgraded(`move topic ${topic.name}`);
    this.#claimed.delete(fullName(topic.ref));
    const check = (): void => this.#check(topicId, to);
    check();
    this.#new.forget(topicId);
    this.problem = undefined;
    const isThere = (partitions ?? [...homes.keys()]).every((each) => homes[each] === to);
    if (isThere && this.#asked === 0 && !routes.held(topicId)) return;
    this.#asked++;
    mover
      .move({ topicId, to, partitions, isNeeded: true, check })
      .catch((error: unknown) => {
        const { message, details } = toCronosError(error);
        const why = details["isAnswerLost"] === true ? "a process has ended meanwhile" : message;
        const now = model.catalog.byId(topicId)?.homes;
        const left = now && (partitions ?? [...now.keys()]).filter((each) => now[each] !== to);
        const which = left === undefined ? "" : ` (partitions ${left.join(", ")})`;
        this.problem = `Topic ${topic.name}${which} was not moved: ${why}`;
        warn(this.problem);
      })
      .finally(() => this.#asked--);
  }

  /** Moves the topics of all other shards to these. Rejects if that is not possible now. */
  async gatherOn(shards: readonly number[]): Promise<void> {
    const { routes, mover, loadBalancer } = this.#parts;
    // A move that has begun may be to a shard that is to be left.
    await mover.idle();
    for (const { id: topicId, homes, away = META } of Array.from(routes.placed.values())) {
      for (const shard of new Set(homes ?? [away])) {
        if (shard === META || shards.includes(shard)) continue;
        const to = this.#whyStays(topicId) ? META : loadBalancer.leastLoadedOf(shards);
        const partitions = homes && partitionsOn(homes, shard);
        const check = (): void => this.#check(topicId, to, shards);
        await mover.move({ topicId, to, partitions, isNeeded: true, check });
      }
    }
    // Another move may have come between these.
    const isLeft = routes.others.some((shard) => !shards.includes(shard));
    if (isLeft) throw new CronosError("UNAVAILABLE", "Topics are still moving");
  }

  #measure(seconds: number): Unit[] {
    const { loads, model, mover } = this.#parts;
    return loads.take().flatMap(({ topicId, events, isDivisible }) => {
      const topic = model.catalog.byId(topicId);
      if (topic === undefined) return [];
      return topicUnits(topic, {
        load: events / seconds,
        isDivisible: isDivisible && !this.#gathered.has(topicId),
        mayMove: () => this.#whyStays(topicId) === undefined,
        move: (to, partitions) => {
          const check = (): void => this.#check(topicId, to);
          return mover.move({ topicId, to, partitions, isNeeded: false, check });
        },
      });
    });
  }

  countOn(shard: number): number {
    const { routes, events } = this.#parts;
    let count = shard === META ? events.scope.parts.topics.count - routes.placed.size : 0;
    for (const { homes, away } of routes.placed.values()) {
      if (homes?.includes(shard) ?? away === shard) count++;
    }
    return count;
  }

  close(): void {
    this.#timer.cancel();
    this.#parts.loads.close();
  }

  #bring(topicId: number, to: number): Promise<void> {
    const { mover, links, model } = this.#parts;
    const move = async (): Promise<void> => {
      for (const shard of shardsOf(model.catalog.byId(topicId))) await links.whenUp(shard);
      await mover.move({ topicId, to, isNeeded: true, check: () => this.#check(topicId, to) });
    };
    const key = `${topicId} ${to}`;
    return getOrCreate(this.#coming, key, () => move().finally(() => this.#coming.delete(key)));
  }

  #check(topicId: number, to: number, owners = this.#parts.owners()): void {
    if (to === META) return;
    if (!owners.includes(to)) {
      const all = [...new Set([META, ...owners])].join(", ");
      throw new CronosError(
        "INVALID_ARGUMENT",
        `Shard must be 0 or have slots: one of ${all}, got ${to}`,
      );
    }
    if (this.#parts.places.runsEarlierRelease(to)) {
      throw new CronosError("UNAVAILABLE", `Shard ${to} runs an earlier release: upgrade it first`);
    }
    const why = this.#whyStays(topicId);
    if (why === undefined) return;
    throw new CronosError("INVALID_ARGUMENT", `Topic must stay on shard 0: ${why}`);
  }

  #whyStays(topicId: number): string | undefined {
    const { model, hasQuota } = this.#parts;
    const topic = model.catalog.byId(topicId);
    if (topic === undefined) return undefined;
    if (topic.awaited !== undefined) return "it has no events or settings yet";
    if (hasQuota(topic.namespaceId)) return "a quota counts its events";
    if (topic.jobs.hasBatches === true) return "it takes part in batches";
    if (topic.jobs.deadLetterTopic !== undefined) return "it has a dead-letter topic";
    for (const { jobs } of model.catalog.topicsIn(topic.namespaceId)) {
      if (jobs.deadLetterTopic === topic.name) return "it is a dead-letter topic";
    }
    for (const { name, members } of model.groups.of(topic).values()) {
      const isLocal = [...members.values()].some(({ subscriber }) => !subscriber.moved);
      if (isLocal && !this.#hasWebhook(topic, name)) return "it has a binding";
    }
    return this.#claimed.has(fullName(topic.ref)) ? "a transaction has needed it there" : undefined;
  }

  #hasWebhook({ id }: Topic, group: string): boolean {
    return this.#parts.shard.tip.get(webhookKey(id, group)) !== undefined;
  }

  #look(): void {
    const { routes, clock, model, hasQuota } = this.#parts;
    void this.#new.place();
    for (const [name, { ref, at }] of this.#claimed) {
      const isOld = at + UNUSED_CLAIM_MS < clock.monotonic();
      if (isOld && !model.catalog.find(ref)) this.#claimed.delete(name);
    }
    for (const id of this.#gathered) if (!model.catalog.byId(id)) this.#gathered.delete(id);
    for (const id of routes.placed.keys()) {
      const topic = model.catalog.byId(id);
      if (topic !== undefined && hasQuota(topic.namespaceId)) this.#bring(id, META).catch(() => {});
    }
    this.#timer = clock.after(LOOK_MS, () => this.#look());
  }
}

function fullName(ref: TopicRef): string {
  return `${namespaceOf(ref)} ${nameOf(ref)}`;
}
