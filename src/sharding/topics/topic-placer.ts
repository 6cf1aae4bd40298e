/**
 * On the meta shard: decides where topics are. All begin here. A busy one moves to the shard with
 * the least work, one that is too much for any is divided, and one that only the meta shard can
 * serve comes back.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { keyU32 } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { META } from "../../cluster/slot-map.ts";
import { prefixEnd, webhookPrefix } from "../../models/events/topics/rows.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Timer } from "../../ports/clock.ts";
import { nextMove } from "./next-move.ts";
import type { TopicLoad, TopicRate } from "./next-move.ts";
import type { TopicLoads } from "./topic-loads.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicParts } from "./topic-parts.ts";
import { byShard, homesOf, partitionsOn, shardsOf } from "./topic-place.ts";
import type { TopicRoutes } from "./topic-routes.ts";

const LOOK_MS = 1_000;
const RESP_WRITES_MAX = 50;
/** How long a topic stays after a claim, after a move, and after a move that has failed. */
const STAY_MS = { claimed: 3_600_000, moved: 600_000, failed: 60_000 } as const;

export interface PlacerParts extends TopicParts {
  readonly routes: TopicRoutes;
  readonly mover: TopicMover;
  readonly loads: TopicLoads;
  /** The shards that have slots, and are to keep some. */
  readonly owners: () => readonly number[];
}

export class TopicPlacer {
  readonly #parts: PlacerParts;
  /** By topic: until when, in monotonic ms. */
  readonly #claimed = new Map<number, number>();
  readonly #resting = new Map<number, number>();
  /** Moves to the meta shard, by topic. */
  readonly #coming = new Map<number, Promise<void>>();
  /** Since the last look, by topic. */
  readonly #respWrites = new Map<number, number>();
  #lastRates = new Map<number, number>();
  #timer: Timer;
  #asked = 0;
  #isBalancing = false;
  /** Why the last move that an operator has asked for was not made. */
  problem: string | undefined;

  constructor(parts: PlacerParts) {
    const { model, clock } = parts;
    this.#parts = parts;
    this.#timer = clock.after(LOOK_MS, () => void this.#look());
    model.consumers.claim = (topic) => this.claim(topic);
    model.catalog.onAway = (topic) => void this.claim(topic)?.catch(() => {});
  }

  /** A move that an operator has asked for is not over. */
  get isMoving(): boolean {
    return this.#asked > 0;
  }

  /** Keeps the topic on the meta shard for a while. What is returned resolves when it is here. */
  claim({ id, isWhole }: Topic): Promise<void> | undefined {
    const { clock, routes } = this.#parts;
    this.#claimed.set(id, clock.monotonic() + STAY_MS.claimed);
    if (isWhole && routes.held(id) === undefined) return undefined;
    return getOrCreate(this.#coming, id, () => {
      return this.#bringBack(id).finally(() => this.#coming.delete(id));
    });
  }

  /**
   * Whether another shard has the topic, for a write over RESP. Pipelines are quick only on the
   * meta shard, so that keeps the topic here, and many such writes bring it back.
   */
  isAway(topic: Topic): boolean {
    const isHere = topic.isWhole && this.#parts.routes.held(topic.id) === undefined;
    const writes = isHere ? Infinity : (this.#respWrites.get(topic.id) ?? 0) + 1;
    if (!isHere) this.#respWrites.set(topic.id, writes);
    if (writes >= RESP_WRITES_MAX) this.claim(topic)?.catch(() => {});
    return !isHere;
  }

  /** For an operator; it goes on after this returns. Throws INVALID_ARGUMENT. */
  place(topic: Topic, to: number, partitions?: readonly number[]): void {
    const { mover, clock, routes, model, warn } = this.#parts;
    const [{ id: topicId }, homes] = [topic, homesOf(topic)];
    const wrong = partitions?.findLast((each) => homes[each] === undefined);
    if (wrong !== undefined) {
      const text = `Partitions of ${topic.name} must be from 0 to ${homes.length - 1}`;
      throw new CronosError("INVALID_ARGUMENT", `${text}: got ${wrong}`);
    }
    this.#claimed.delete(topicId);
    const check = (): void => this.#check(topicId, to);
    check();
    this.problem = undefined;
    this.#resting.set(topicId, clock.monotonic() + STAY_MS.claimed);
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
    const { routes, mover } = this.#parts;
    // A move that has begun may be to a shard that is to be left.
    await mover.idle();
    for (const { id: topicId, homes, away = META } of Array.from(routes.placed.values())) {
      for (const shard of new Set(homes ?? [away])) {
        if (shard === META || shards.includes(shard)) continue;
        const topics = byShard(routes.placed.values());
        const countOn = (each: number): number => topics.get(each)?.length ?? 0;
        const mayStay = this.#whyStays(topicId) === undefined;
        const others = mayStay ? shards.filter((at) => at !== META) : [];
        const [to = META] = others.toSorted((a, b) => countOn(a) - countOn(b));
        const partitions = homes && partitionsOn(homes, shard);
        const check = (): void => this.#check(topicId, to, shards);
        await mover.move({ topicId, to, partitions, isNeeded: true, check });
      }
    }
    // Another move may have come between these.
    const isLeft = routes.others.some((shard) => !shards.includes(shard));
    if (isLeft) throw new CronosError("UNAVAILABLE", "Topics are still moving");
  }

  close(): void {
    this.#timer.cancel();
  }

  async #bringBack(topicId: number): Promise<void> {
    const { mover, links, model } = this.#parts;
    for (const shard of shardsOf(model.catalog.byId(topicId))) await links.whenUp(shard);
    await mover.move({ topicId, to: META, isNeeded: true, check: () => {} });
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
    const why = this.#whyStays(topicId);
    if (why === undefined) return;
    throw new CronosError("INVALID_ARGUMENT", `Topic must stay on shard 0: ${why}`);
  }

  #whyStays(topicId: number): string | undefined {
    const { model, shard, clock, hasQuota } = this.#parts;
    const topic = model.catalog.byId(topicId);
    if (topic === undefined) return undefined;
    if (topic.awaited !== undefined) return "it has no events or settings yet";
    if (hasQuota(topic.namespaceId)) return "a quota counts its events";
    if (model.schedules.countIn([topicId]) > 0) return "it has schedules";
    if (topic.jobs.hasBatches === true) return "it takes part in batches";
    if (topic.jobs.deadLetterTopic !== undefined) return "it has a dead-letter topic";
    for (const { jobs } of model.catalog.topicsIn(topic.namespaceId)) {
      if (jobs.deadLetterTopic === topic.name) return "it is a dead-letter topic";
    }
    const webhooks = webhookPrefix + keyU32(topicId);
    for (const _ of shard.tip.range(webhooks, prefixEnd(webhooks))) return "it has a webhook";
    const members = [...model.groups.of(topic).values()].flatMap((each) => [
      ...each.members.values(),
    ]);
    if (members.some(({ subscriber }) => subscriber.moved === undefined)) return "it has a binding";
    const isClaimed = (this.#claimed.get(topicId) ?? 0) > clock.monotonic();
    return isClaimed
      ? "a transaction, a write over RESP or a new limit has needed it there"
      : undefined;
  }

  async #look(): Promise<void> {
    const { loads, routes, links, clock, model, hasQuota } = this.#parts;
    const now = clock.monotonic();
    this.#respWrites.clear();
    for (const ends of [this.#claimed, this.#resting]) {
      for (const [id, until] of ends) if (until <= now) ends.delete(id);
    }
    for (const id of routes.placed.keys()) {
      const topic = model.catalog.byId(id);
      if (topic !== undefined && hasQuota(topic.namespaceId)) this.claim(topic)?.catch(() => {});
    }
    const read = await loads.read();
    if (links.isClosed) return;
    this.#timer = clock.after(LOOK_MS, () => void this.#look());
    // One burst moves nothing.
    const lasting = read.map((load) => {
      return { ...load, rate: Math.min(load.rate, this.#lastRates.get(load.topicId) ?? 0) };
    });
    this.#lastRates = new Map(read.map(({ topicId, rate }) => [topicId, rate]));
    if (!this.#isBalancing) await this.#balance(lasting);
  }

  async #balance(given: readonly TopicRate[]): Promise<void> {
    const { mover, model, clock, owners, links } = this.#parts;
    const mayMove = (id: number): boolean => {
      return !this.#resting.has(id) && this.#whyStays(id) === undefined;
    };
    this.#isBalancing = true;
    while (!links.isClosed) {
      const loads = given.flatMap((each): TopicLoad[] => {
        const topic = model.catalog.byId(each.topicId);
        return topic === undefined ? [] : [{ ...each, homes: homesOf(topic) }];
      });
      const shards = owners().filter((shard) => links.to(shard) !== undefined);
      const next = nextMove(loads, { shards, mayMove });
      if (next === undefined) break;
      const { topicId, homes } = next;
      let stayMs: number = STAY_MS.moved;
      for (const to of new Set(homes)) {
        const move = { topicId, to, partitions: partitionsOn(homes, to), isNeeded: false };
        const check = (): void => this.#check(topicId, to);
        await mover.move({ ...move, check }).catch(() => (stayMs = STAY_MS.failed));
      }
      this.#resting.set(topicId, clock.monotonic() + stayMs);
    }
    this.#isBalancing = false;
  }
}
