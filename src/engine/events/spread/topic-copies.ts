/**
 * What a shard does for a move of a topic, as its source or its target: see topic-mover.ts.
 *
 * A copy is a closed topic until the meta shard says that it counts. Whatever happens to a move,
 * keep() ends it: that opens what the shard is to have, and removes the rest.
 */
import { isDeepStrictEqual } from "node:util";
import { CronosError } from "../../../base/errors.ts";
import { keyU32, readKeyU16 } from "../../../base/key.ts";
import type { Service } from "../../../cluster/links.ts";
import { META } from "../../../cluster/slot-map.ts";
import { sleep } from "../../../log/jetstream/sleep.ts";
import { outlivesMove } from "../../../models/events/events-model.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import { Block } from "../../../models/events/topics/block.ts";
import { deleteTopicRows, movedAway } from "../../../models/events/topics/catalog.ts";
import { blockKeyOffset, blockPrefix, deliveryKeyKey } from "../../../models/events/topics/rows.ts";
import { Topic } from "../../../models/events/topics/topic.ts";
import type { TopicRow } from "../../../models/events/topics/topic.ts";
import type { Operation } from "../../../shard/operation.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { readIdentity } from "../../shards/rows.ts";
import type { Identity } from "../../shards/rows.ts";
import type { TopicParts } from "./topic-parts.ts";
import { TopicSender } from "./topic-sender.ts";
import type { RowsPage } from "./topic-sender.ts";

/** How long deliveries that cannot move are waited for. */
const QUIET_MS_MAX = 1_000;
const QUIET_LOOK_MS = 5;
/** Ids of groups are unique over all shards: the meta shard has those below the others' ranges. */
const GROUP_IDS_FROM = 2 ** 31;
const GROUP_IDS_PER_SHARD = 2 ** 25;

export interface TopicPage extends RowsPage {
  readonly row: TopicRow;
}

export interface CopyCalls {
  /** On the source. */
  send(topicId: number): void;
  page(topicId: number): TopicPage;
  /** Stops deliveries. False: some that would be lost are still out. */
  quiet(topicId: number): boolean;
  /** See EventsModel.closeTopic(). */
  close(topicId: number): ReadonlyMap<string, number>;
  /** On the target. `key` is that of delivery ids. */
  receive(ref: TopicRef, row: TopicRow, key: Buffer): void;
  write(page: TopicPage): void;
  /** Where the topic is open again, with what close() has returned. */
  giveTimes(times: ReadonlyMap<string, number>): void;
  /** The topics that the shard has, as far as that is durable. One that moves is left alone. */
  keep(whose: Identity, topicIds: readonly number[], moving: number | undefined): void;
}

export class TopicCopies {
  readonly service: Service<CopyCalls>;
  readonly #parts: TopicParts;
  #sender: TopicSender | undefined;
  /** The topic that arrives: the index of ids has all that was written of it. */
  #arriving: number | undefined;

  constructor(parts: TopicParts) {
    const { links, shard, model } = parts;
    this.#parts = parts;
    if (links.own !== META) {
      model.catalog.firstGroupId = GROUP_IDS_FROM + links.own * GROUP_IDS_PER_SHARD;
    }
    shard.attach({ rebuild: () => this.#spoil() });
    links.onDown((other) => other === META && this.#spoil());
    this.service = links.offer<CopyCalls>("topic copies", {
      send: (_from, topicId) => void (this.#sender = new TopicSender(topicId)),
      page: (_from, topicId) => this.#page(topicId),
      quiet: (_from, topicId) => this.#quiet(topicId),
      close: (_from, topicId) => this.#close(topicId),
      receive: (...[, ref, row, key]) => this.#receive(ref, row, key),
      write: (_from, page) => this.#write(page),
      giveTimes: (_from, times) => times.forEach((ms, id) => model.consumers.giveTime(id, ms)),
      keep: (...[, whose, topicIds, moving]) => {
        // The directory of another shard or database is about to be refused, and must stay whole.
        const isMeant = isDeepStrictEqual(readIdentity(shard.tip), whose);
        return isMeant ? this.#keep(new Set(topicIds), moving) : undefined;
      },
    });
  }

  /** To be given each operation of the shard. */
  see(operation: Operation): void {
    if (this.#sender !== undefined) operation.peek(this.#sender);
  }

  /** Opens a closed topic whose rows are all here. */
  open(topic: Topic, row: TopicRow = topic.row): void {
    const { model, shard } = this.#parts;
    const { catalog, groups } = model;
    model.openTopic(topic.ref, row, this.#arriving === topic.id);
    // The shard may have had another directory when it made some of these groups.
    const first = catalog.firstGroupId ?? Infinity;
    for (const { id } of groups.of(catalog.get(topic.ref)).values()) {
      if (id < first || id >= first + GROUP_IDS_PER_SHARD) continue;
      shard.run((tx) => catalog.skipGroupIds(tx, id + 1));
    }
  }

  /** No move is going on: this shard is not its source or target any more. */
  end(): void {
    const { catalog, groups, dispatcher } = this.#parts.model;
    const topic = this.#sender && catalog.byId(this.#sender.topicId);
    this.#sender = this.#arriving = undefined;
    if (topic === undefined) return;
    topic.isLeaving = false;
    for (const group of groups.of(topic).values()) dispatcher.requestPump(group);
  }

  #spoil(): void {
    if (this.#sender !== undefined) this.#sender.isSpoiled = true;
    this.#arriving = undefined;
  }

  #sent(topicId: number): { readonly topic: Topic; readonly sender: TopicSender } {
    const [topic, sender] = [this.#parts.model.catalog.byId(topicId), this.#sender];
    if (topic === undefined || sender?.topicId !== topicId) throw interrupted();
    return { topic, sender };
  }

  #page(topicId: number): TopicPage {
    const { topic, sender } = this.#sent(topicId);
    return { ...sender.page(this.#parts.shard.tip), row: topic.row };
  }

  async #quiet(topicId: number): Promise<boolean> {
    const { model, clock } = this.#parts;
    const { topic } = this.#sent(topicId);
    topic.isLeaving = true;
    const isQuiet = (): boolean => {
      const out = [...model.dispatcher.open];
      return out.every((delivery) => delivery.group.topic !== topic || outlivesMove(delivery));
    };
    const until = clock.monotonic() + QUIET_MS_MAX;
    while (!isQuiet() && clock.monotonic() < until) await sleep(clock, QUIET_LOOK_MS);
    return isQuiet();
  }

  #close(topicId: number): ReadonlyMap<string, number> {
    const { model, links } = this.#parts;
    const { topic } = this.#sent(topicId);
    if (topic.away !== undefined) throw movedAway(topic.name);
    return model.closeTopic(topic, links.own);
  }

  async #receive(ref: TopicRef, row: TopicRow, key: Buffer): Promise<void> {
    const { model, links } = this.#parts;
    const { catalog, dispatcher } = model;
    this.#arriving = row.id;
    await this.#execute((tx) => {
      deleteTopicRows(tx, row.id);
      if (links.own === META) return;
      catalog.remove(tx, ref);
      catalog.replace(tx, ref, { ...row, away: links.own });
      tx.put(deliveryKeyKey, key);
    });
    dispatcher.open.key = Buffer.from(key);
  }

  async #write({ ranges, rows, row }: TopicPage): Promise<void> {
    const { model, links, shard } = this.#parts;
    const closed = (): Topic => {
      const topic = model.catalog.byId(row.id);
      if (topic?.away === undefined || this.#arriving !== row.id) throw interrupted();
      return topic;
    };
    await this.#execute((tx) => {
      const { ref } = closed();
      for (const [start, end] of ranges) tx.deleteRange(start, end);
      for (const [key, value] of rows) {
        if (value === undefined) tx.delete(key);
        else tx.put(key, value);
      }
      if (links.own !== META) model.catalog.replace(tx, ref, { ...row, away: links.own });
    });
    const copy = new Topic(closed().ref, { ...row, away: undefined });
    const blocks = blockPrefix + keyU32(row.id);
    for (const [key, value] of rows) {
      if (value === undefined || !key.startsWith(blocks)) continue;
      const partition = copy.partition(readKeyU16(key, blocks.length));
      const block = new Block(value, blockKeyOffset(key));
      model.dedup.arrived(shard.tip, copy, { partition, block });
    }
  }

  async #execute(operation: (tx: Transaction) => void): Promise<void> {
    await this.#parts.shard.room();
    await this.#parts.shard.execute(operation);
  }

  /** Topics are open when it returns: calls for them may be right behind it. */
  #keep(topicIds: ReadonlySet<number>, moving: number | undefined): Promise<void> {
    const { model, shard } = this.#parts;
    for (const topic of Array.from(model.catalog.topics())) {
      if (topic.id === moving) continue;
      if (!topicIds.has(topic.id)) shard.run((tx) => model.catalog.remove(tx, topic.ref));
      else if (topic.away !== undefined) this.open(topic);
    }
    if (moving === undefined) this.end();
    return shard.tipDurable();
  }
}

function interrupted(): CronosError {
  return new CronosError("UNAVAILABLE", "A process has ended meanwhile, or the topic was deleted");
}
