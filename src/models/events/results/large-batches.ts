/**
 * Checks the ids of a large batch before its commit, one chunk at a time, and keeps the chunks in
 * memory as a *reservation*. A reservation blocks nobody: it records which of its ids others use,
 * and the commit checks only those again. child-backlog.ts continues from there.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Random } from "../../../ports/random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { EventList } from "../messages/event-list.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import { topicRef, topicRefName, topicRefNamespaceId } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { Topic } from "../topics/topic.ts";
import { batchRowKeys, childIdInUseError } from "./batch-rows.ts";
import { ChildBacklog } from "./child-backlog.ts";
import type { ChildBacklogDependencies } from "./child-backlog.ts";
import { ChildSet, listedEventId } from "../topics/child-set.ts";

/** A reservation is this old only if the process of its transaction has died. */
const RESERVATION_MS_MAX = 600_000;
const KEY_BYTES = 12;

/** Names the reservation of a batch's children in one topic. */
export interface ReservedChildren {
  readonly topic: string;
  readonly key: string;
}

export interface CommittedChildren extends ReservedChildren {
  readonly namespaceId: number;
  /** The number that identifies the batch. */
  readonly number: number;
  /** The chunks in base64, if another shard has committed the batch, so that it cannot be refused. */
  readonly decidedChunks?: readonly string[] | undefined;
}

interface Reservation {
  readonly namespaceId: number;
  readonly name: string;
  readonly createdAt: number;
  readonly children: ChildSet;
  /** The ids that were in use, or were published since. */
  readonly suspects: Set<string>;
  /** For other reservations, an id that they have too. */
  readonly overlaps: Map<ChildSet, string>;
}

export interface LargeBatchDependencies extends ChildBacklogDependencies {
  readonly random: Random;
  readonly changes: () => Pick<CancelRescheduleService, "isKnown">;
  isRunStored(view: ReadView, topic: Topic, id: string): boolean;
  /** Checks the quotas for events that the running operation has stored. */
  onStored(tx: Transaction, usage: Record<"namespaceId" | "pending" | "bytes", number>): void;
}

export class LargeBatches {
  readonly backlog: ChildBacklog;
  readonly #deps: LargeBatchDependencies;
  readonly #list = new EventList();
  readonly #reservations = new Map<string, Reservation>();
  /** The children that the running operation commits. */
  readonly #committing = new Set<ChildSet>();
  /** Returns true until further children are reserved. */
  #areReservationsSame = this.#newCondition();

  constructor(deps: LargeBatchDependencies) {
    this.#deps = deps;
    this.backlog = new ChildBacklog(deps);
  }

  /** Adds a chunk to the reservation `key`, or to a new one. Returns the key. */
  reserve(ref: TopicRef, bytes: Uint8Array, key: string = this.#begin(ref)): string {
    const { shard, clock } = this.#deps;
    const own = this.#get(key);
    this.#areReservationsSame = this.#newCondition();
    const { children, suspects, overlaps } = own;
    const others = this.#reservationsOf(ref).filter((other) => other !== own);
    const chunk = { position: children.chunks.length, bytes };
    for (const [i, id] of children.add(chunk, this.#list, clock.now()).entries()) {
      if (this.#isInUse(shard.tip, ref, id)) suspects.add(id);
      for (const other of others) {
        if (!other.children.has(id, this.#list.hash1[i])) continue;
        overlaps.set(other.children, id);
        other.overlaps.set(children, id);
      }
    }
    return key;
  }

  release(key: string): void {
    this.#reservations.delete(key);
  }

  /** Returns the chunks of a reservation, for a transaction that is being prepared. */
  chunksOf(key: string): string[] {
    return this.#get(key).children.chunks.map(({ bytes }) => Buffer.from(bytes).toString("base64"));
  }

  /** Stores reserved children. Throws ALREADY_EXISTS if an id is in use. */
  commit(tx: Transaction, request: CommittedChildren): void {
    const { catalog } = this.#deps;
    const { namespaceId, key, decidedChunks } = request;
    const ref = topicRef(namespaceId, request.topic);
    const topic = catalog.ensureWhole(tx, ref);
    const children = decidedChunks
      ? (this.#reservations.get(key)?.children ?? this.#restore(ref, decidedChunks))
      : this.#check(tx, topic, this.#get(key));
    catalog.changeJobs(tx, topic, { hasBatches: true });
    children.number = request.number;
    this.backlog.add(tx, topic, children);
    this.#committing.add(children);
    tx.onUndone(
      () => this.#committing.delete(children),
      () => this.#committing.add(children),
    );
    if (this.#reservations.has(key)) tx.dependOn?.(() => this.#reservations.has(key));
    else this.#dependOnReservations(tx);
    tx.onApplied(() => {
      this.#committing.delete(children);
      this.release(key);
    });
    this.#deps.onStored(tx, { namespaceId, pending: children.pending, bytes: children.bytes });
  }

  /** Must be called before the events of `list` are published, or their ids are looked up for that. */
  beforePublish(tx: Transaction, list: EventList, namespaceId: number): void {
    this.#dependOnReservations(tx);
    if (this.#reservations.size === 0 && this.backlog.isEmpty) return;
    let name: string | undefined;
    let topic: Topic | undefined;
    let reservations: Reservation[] = [];
    for (let i = 0; i < list.count; i++) {
      const listedName = list.bytes.toString("utf8", list.topicStart[i], list.topicEnd[i]);
      if (listedName !== name) {
        const ref = topicRef(namespaceId, (name = listedName));
        topic = this.#deps.catalog.find(ref);
        reservations = this.#reservationsOf(ref);
      }
      // A join gets its place only when it is released.
      if (list.at[i] !== INDEFINITE_DUE_TIME && this.#mustKeepOrder(topic))
        this.backlog.publishNow(tx, topic);
      const id = listedEventId(list, i);
      const hash = list.hash1[i];
      for (const { children, suspects } of reservations)
        if (children.has(id, hash)) suspects.add(id);
      if (topic?.backlog.some((set) => set.has(id, hash)) === true)
        this.backlog.publishNow(tx, topic, [id]);
    }
  }

  /** Loads a topic's backlog. Its reservations have not seen these rows, so they end. */
  load(view: ReadView, topic: Topic, preloaded?: readonly ChildSet[]): void {
    this.#releaseAll(topic.ref);
    this.backlog.load(view, topic, preloaded);
  }

  /** Ids that are reserved while a commit is paused would not be compared with its own. */
  #dependOnReservations(tx: Transaction): void {
    tx.dependOn?.(this.#areReservationsSame);
  }

  #newCondition(): () => boolean {
    const isCurrent = (): boolean => this.#areReservationsSame === isCurrent;
    return isCurrent;
  }

  /** An ordered group must get a transaction's later events after the children of its batch. */
  #mustKeepOrder(topic: Topic | undefined): boolean {
    return (
      topic?.hasOrderedGroup === true && topic.backlog.some((set) => this.#committing.has(set))
    );
  }

  #begin(ref: TopicRef): string {
    const { clock, random } = this.#deps;
    const now = clock.monotonic();
    for (const [key, { createdAt }] of this.#reservations) {
      if (now - createdAt < RESERVATION_MS_MAX) break;
      this.release(key);
    }
    const key = Buffer.from(random.bytes(KEY_BYTES)).toString("hex");
    this.#reservations.set(key, {
      namespaceId: topicRefNamespaceId(ref),
      name: topicRefName(ref),
      createdAt: now,
      children: new ChildSet(),
      suspects: new Set(),
      overlaps: new Map(),
    });
    return key;
  }

  #check(tx: Transaction, topic: Topic, reservation: Reservation): ChildSet {
    const { children, suspects, overlaps } = reservation;
    const taken =
      children.repeatedId ??
      topic.backlog.map((set) => overlaps.get(set)).find((id) => id !== undefined) ??
      [...suspects].find((id) => this.#isInUse(tx, topic.ref, id));
    if (taken !== undefined) throw childIdInUseError({ topic: topic.name, id: taken });
    return children;
  }

  #restore(ref: TopicRef, chunks: readonly string[]): ChildSet {
    this.#releaseAll(ref);
    const children = new ChildSet();
    for (const [position, text] of chunks.entries()) {
      const chunk = { position, bytes: Buffer.from(text, "base64") };
      children.add(chunk, this.#list, this.#deps.clock.now());
    }
    return children;
  }

  #isInUse(view: ReadView, ref: TopicRef, id: string): boolean {
    const topic = this.#deps.catalog.find(ref);
    if (topic === undefined) return false;
    if (this.#deps.changes().isKnown(ref, Buffer.from(id), view)) return true;
    return (
      view.get(batchRowKeys.link(topic.id, id)) !== undefined ||
      this.#deps.isRunStored(view, topic, id)
    );
  }

  #get(key: string): Reservation {
    const reservation = this.#reservations.get(key);
    if (reservation === undefined) throw reservationLostError();
    return reservation;
  }

  #reservationsOf(ref: TopicRef): Reservation[] {
    return [...this.#reservations.values()].filter((each) => isReservationOf(each, ref));
  }

  #releaseAll(ref: TopicRef): void {
    for (const [key, each] of this.#reservations) if (isReservationOf(each, ref)) this.release(key);
  }
}

function isReservationOf({ namespaceId, name }: Reservation, ref: TopicRef): boolean {
  return name === topicRefName(ref) && namespaceId === topicRefNamespaceId(ref);
}

function reservationLostError(): CronosError {
  const cause = "one of its topics was moved or reloaded meanwhile";
  return new CronosError("CONFLICT", `Batch was not stored: ${cause}`);
}
