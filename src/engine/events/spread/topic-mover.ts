/**
 * On the meta shard: moves a topic to another shard while it is in use, one at a time.
 *
 *   copy rows ─▶ stop deliveries ─▶ hold calls ─▶ close it ─▶ copy the rest ─▶ commit ─▶ open it
 *
 * The commit is the topic's row on the meta shard. Until then the source has the topic, and a move
 * that fails or is cut off leaves only a closed copy, which is removed.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { META } from "../../../cluster/slot-map.ts";
import { sleep, within } from "../../../log/jetstream/sleep.ts";
import { deleteTopicRows } from "../../../models/events/topics/catalog.ts";
import type { Topic, TopicRow } from "../../../models/events/topics/topic.ts";
import { databaseId } from "../../database-id.ts";
import type { TopicCopies, TopicPage } from "./topic-copies.ts";
import type { TopicParts } from "./topic-parts.ts";
import { shardOf } from "./topic-routes.ts";
import type { TopicRoutes } from "./topic-routes.ts";

/** How long calls that run are waited for, by a move that need not be and by one that must. */
const DRAIN_MS = { optional: 500, needed: 10_000 } as const;
const RETRY_MS = 250;

export interface Move {
  readonly topicId: number;
  readonly to: number;
  /** It is made even if consumers notice it. */
  readonly isNeeded: boolean;
  /** Throws if it is not wanted any more. */
  readonly check: () => void;
}

export class TopicMover {
  onMoved: (topic: Topic, to: number) => void = () => {};
  readonly #parts: TopicParts;
  readonly #routes: TopicRoutes;
  readonly #copies: TopicCopies;
  #last: Promise<unknown> = Promise.resolve();
  #moving: number | undefined;
  /** Of its deliveries, once it is closed. */
  #times: ReadonlyMap<string, number> | undefined;
  /** Moves that must be made, and are not over. */
  #needed = 0;

  constructor(parts: TopicParts, routes: TopicRoutes, copies: TopicCopies) {
    const { model, links, shard } = parts;
    [this.#parts, this.#routes, this.#copies] = [parts, routes, copies];
    for (const { id, away = META } of model.catalog.topics()) {
      if (away !== META) routes.placed.set(id, away);
    }
    const closed = [...model.catalog.topics()].filter(({ away }) => away !== undefined);
    for (const { id } of closed) void this.#tidyUp(id);
    links.onUp((other) => void this.#tell(other));
    model.onTopicRemoved = ({ id }) => {
      if (!routes.placed.has(id)) return;
      void this.#persist(() => shard.tipDurable()).then(() => this.#removed(id));
    };
  }

  /** Resolves when the topic is there, or does not exist. Rejects if it stays where it is. */
  move(move: Move): Promise<void> {
    const check = (): void => {
      // A transaction may be waiting for the other one.
      if (!move.isNeeded && this.#needed > 0) throw inUse();
      move.check();
    };
    const done = this.#last.then(() => this.#move({ ...move, check }));
    this.#needed += Number(move.isNeeded);
    this.#last = done.catch(() => {}).then(() => (this.#needed -= Number(move.isNeeded)));
    return done;
  }

  /** Resolves when the moves are over that were asked for until now. */
  async idle(): Promise<void> {
    await this.#last;
  }

  async #move(move: Move): Promise<void> {
    const { topicId, to } = move;
    const topic = this.#parts.model.catalog.byId(topicId);
    const from = shardOf(topic);
    if (topic === undefined || from === to) return;
    move.check();
    this.#moving = topicId;
    try {
      const row = await this.#copy(topic, move);
      move.check();
      // Nobody knows what became of a write that has failed, so there is no way back from here.
      await this.#persist(() => this.#commit(move, row));
      this.onMoved(topic, to);
    } finally {
      this.#moving = undefined;
      await Promise.all([this.#tidyUp(topicId), this.#tell(from), this.#tell(to)]);
      await this.#goOn(topicId);
    }
  }

  /** Consumers have their deliveries again before anything else is said about these. */
  async #goOn(topicId: number): Promise<void> {
    const { model, clock } = this.#parts;
    const times = this.#times;
    this.#times = undefined;
    await within(clock, DRAIN_MS.needed, this.#routes.runAhead());
    const shard = shardOf(model.catalog.byId(topicId));
    if (times !== undefined) this.#copies.service.tell(shard, "giveTimes", times);
    this.#routes.release();
  }

  /** Resolves with the topic's row when the source has closed it, and the target has all of it. */
  async #copy(topic: Topic, move: Move): Promise<TopicRow> {
    const { model, clock } = this.#parts;
    const [{ topicId, to, isNeeded }, from] = [move, shardOf(topic)];
    const [routes, { service }] = [this.#routes, this.#copies];
    const copyPage = async (): Promise<TopicPage> => {
      move.check();
      const page = await service.call(from, "page", topicId);
      await service.call(to, "write", page);
      return page;
    };
    await service.call(from, "send", topicId);
    await service.call(to, "receive", topic.ref, topic.row, model.dispatcher.open.key);
    for (let page = await copyPage(); !page.isScanned; page = await copyPage()) {
      if (page.isOutrun) routes.hold(topicId, "publishes");
      else routes.release();
    }
    routes.hold(topicId, "publishes");
    const isQuiet = await service.call(from, "quiet", topicId);
    if (!isNeeded && (!isQuiet || routes.readers.has(topicId))) throw inUse();
    routes.hold(topicId, "all");
    const drained = routes.drained(topicId).then(() => true);
    if (!(await within(clock, DRAIN_MS[isNeeded ? "needed" : "optional"], drained))) throw inUse();
    move.check();
    this.#times = await service.call(from, "close", topicId);
    for (;;) {
      const { isCurrent, row } = await copyPage();
      if (isCurrent) return row;
    }
  }

  async #commit({ topicId, to }: Move, row: TopicRow): Promise<void> {
    const { model, shard } = this.#parts;
    const topic = model.catalog.byId(topicId);
    if (topic?.away !== undefined && to === META) this.#copies.open(topic, row);
    if (topic !== undefined && to !== META) {
      shard.run((tx) => {
        tx.useReserve();
        deleteTopicRows(tx, topicId);
        model.catalog.replace(tx, topic.ref, { ...row, away: to });
      });
    }
    await shard.tipDurable();
    const isAway = to !== META && model.catalog.byId(topicId) !== undefined;
    if (isAway) this.#routes.placed.set(topicId, to);
    else this.#routes.placed.delete(topicId);
  }

  /** Undoes what a move that was not committed has left on the meta shard. */
  async #tidyUp(topicId: number): Promise<void> {
    const { model, shard } = this.#parts;
    const tidy = async (): Promise<void> => {
      const topic = this.#moving === topicId ? undefined : model.catalog.byId(topicId);
      if (topic?.away === META) this.#copies.open(topic);
      else if (topic?.away !== undefined) shard.run((tx) => deleteTopicRows(tx, topicId));
    };
    this.#copies.end();
    await tidy().catch(() => void this.#persist(tidy));
  }

  #removed(topicId: number): void {
    const shard = this.#routes.placed.get(topicId);
    if (shard === undefined || this.#parts.model.catalog.byId(topicId) !== undefined) return;
    this.#routes.placed.delete(topicId);
    void this.#tell(shard);
  }

  /** Tells a shard which topics it has. Resolves after the first try; without a link, onUp does. */
  async #tell(shard: number): Promise<void> {
    const tell = async (): Promise<void> => {
      if (shard === META || this.#parts.links.to(shard) === undefined) return;
      const own = [...this.#routes.placed].flatMap(([id, at]) => (at === shard ? [id] : []));
      const whose = { database: must(databaseId(this.#parts.shard.tip)), shard };
      await this.#copies.service.call(shard, "keep", whose, own, this.#moving);
    };
    await tell().catch(() => void this.#persist(tell));
  }

  /** Until it succeeds, or the database is closed. */
  async #persist(work: () => Promise<void>): Promise<void> {
    const { links, clock } = this.#parts;
    while (!links.isClosed) {
      try {
        return await work();
      } catch {
        // A disk is full or a process is down: both are reported where they are noticed.
        await sleep(clock, RETRY_MS);
      }
    }
  }
}

function inUse(): CronosError {
  return new CronosError("UNAVAILABLE", "Calls or consumers of the topic do not come to an end");
}
