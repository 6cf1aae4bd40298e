/**
 * Turns the batches that a transaction starts into changes, and routes the changes of batches. Only
 * a batch's home knows whether it exists and can number it, so the commit asks that shard first.
 *
 * The home does not see that the transaction itself cancels the join of the batch with that id. So the
 * coordinator predicts that, and the commit checks it on the shards of the join and of the batch.
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { checkIdFormat } from "../../../engine/events/batch-queries.ts";
import type { BatchInput } from "../../../engine/events/results-api.ts";
import type { EventSelectorInput } from "../../../models/events/changes/select.ts";
import {
  isBatchStarted,
  isSharedBatch,
  joinNotCancelledError,
  tableOfBatch,
} from "../../../models/events/results/batch-rows.ts";
import type { BatchJoin } from "../../../models/events/results/batch-rows.ts";
import type { ReservedBatch } from "../../../models/events/results/batches.ts";
import { convertUnknownOutcomeToAbort } from "../../links/local-shard.ts";
import type { BatchHomes, NewBatchNumber, ReplaceableBatch } from "../batches/batch-homes.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import type { TopicLocationDirectory } from "../routing/topic-location-directory.ts";
import { isUnassignedTopic } from "../routing/topic-location.ts";
import { batchOfChange, changesToCreateJobBatch } from "./topic-change.ts";
import type { PendingTopicChange, ShardTopicChange, TopicChange } from "./topic-change.ts";

/** The `lastTopicId` of a batch until the meta shard has reported the ids of its new topics. */
const ANY_TOPIC_ID = 2 ** 32;

interface Dependencies extends Pick<TopicRoutingDependencies, "shard"> {
  readonly places: TopicLocationDirectory;
  readonly batchHomes: BatchHomes;
}

interface StartedBatch {
  readonly namespaceId: number;
  readonly batch: BatchInput | ReservedBatch;
  /** The number of other changes that precede the batch. */
  readonly position: number;
  /** The home's reply, if it has found the id free. */
  free?: NewBatchNumber;
  /** What was stored under its id, if the transaction cancels events before it starts the batch. */
  found?: { readonly stored: ReplaceableBatch | undefined };
}

interface NumberedBatch extends NewBatchNumber {
  /** The batch with the same id whose join the transaction cancels. */
  readonly cancelled?: BatchJoin;
}

type Join = Pick<StartedBatch["batch"]["join"], "topic" | "id" | "meta">;

export class TransactionBatches {
  readonly #deps: Dependencies;
  readonly #started: StartedBatch[] = [];

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#started.length === 0;
  }

  add(namespaceId: number, batch: StartedBatch["batch"], position: number): void {
    checkIdFormat("Batch id", batch.id);
    this.#started.push({ namespaceId, batch, position });
  }

  /** Returns the transaction's other changes together with those that create its new batches. */
  async insertInto(others: readonly PendingTopicChange[]): Promise<PendingTopicChange[]> {
    const parts: PendingTopicChange[][] = [];
    const byName = new Map<string, StartedBatch & NumberedBatch>();
    const firstCancel = others.findIndex(({ change }) => isCancel(change));
    let from = 0;
    for (const started of this.#started) {
      const { namespaceId, batch, position } = started;
      const name = `${namespaceId} ${batch.id}`;
      const earlier = byName.get(name);
      const mayCancel = firstCancel >= 0 && firstCancel < position;
      const numbered = await (earlier === undefined
        ? this.#numberFirst(started, mayCancel ? others : [])
        : this.#numberAgain(started, earlier, others));
      if (numbered === undefined) continue;
      const { number, cancelled, replaces = cancelled?.number } = numbered;
      byName.set(name, { ...started, number });
      const { now } = this.#deps.shard;
      const changes = changesToCreateJobBatch(batch, { namespaceId, number, now }, replaces);
      if (cancelled !== undefined)
        changes.unshift({
          kind: "joinGone",
          namespaceId,
          topic: cancelled.join.topic,
          batch: cancelled,
        });
      parts.push(
        others.slice(from, position),
        changes.map((change) => ({ change, results: new Map() })),
      );
      from = position;
    }
    return [...parts, others.slice(from)].flat();
  }

  /** Returns whether one of the batches was started or replaced, or its join has ended, since insertInto(). */
  async wereChangedMeanwhile(): Promise<boolean> {
    for (const started of this.#started) {
      if (started.free !== undefined) {
        const free = await this.#newNumber(started);
        if (free === undefined || free.replaces !== started.free.replaces) return true;
      }
      if (started.found === undefined) continue;
      const [before, now] = [started.found.stored, await this.#findStored(started)];
      if (before?.batch.number !== now?.batch.number || before?.isUnfinished !== now?.isUnfinished)
        return true;
    }
    return false;
  }

  /** Works like splitChangeByShard(). Returns undefined for a change of a topic. */
  partsOf(change: TopicChange): (readonly [shard: number, change: ShardTopicChange])[] | undefined {
    const batch = batchOfChange(change);
    if (batch === undefined) return undefined;
    const { batchHomes, places } = this.#deps;
    const { namespaceId, number } = batch;
    const shard = batchHomes.shardOf(tableOfBatch(batch));
    if (change.kind !== "record" || shard === META_SHARD) return [[shard, change]];
    const lastTopicId = change.topics.reduce((last, name) => {
      const topic = places.find(namespaceId, name);
      return Math.max(
        last,
        topic === undefined || isUnassignedTopic(topic) ? ANY_TOPIC_ID : topic.id,
      );
    }, 0);
    const record = [shard, { ...change, batch: { ...change.batch, lastTopicId } }] as const;
    if (lastTopicId !== ANY_TOPIC_ID) return [record];
    return [record, [META_SHARD, { kind: "newTopics", namespaceId, number }]];
  }

  /** Waits until the shards can apply those of the changes that concern batches. */
  async whenAvailable(changes: readonly TopicChange[]): Promise<void> {
    const batches = changes.flatMap((change) => batchOfChange(change) ?? []);
    const tables = new Map(batches.map((batch) => [tableOfBatch(batch), batch.namespaceId]));
    for (const [table, namespaceId] of tables)
      await this.#deps.batchHomes.whenAvailable({ namespaceId, table });
  }

  /** Numbers the transaction's first batch with its id. Returns undefined for a duplicate. */
  async #numberFirst(
    started: StartedBatch,
    others: readonly PendingTopicChange[],
  ): Promise<NumberedBatch | undefined> {
    const { namespaceId, batch, position } = started;
    const before = others.slice(0, position);
    if (before.length > 0) started.found = { stored: await this.#findStored(started) };
    const stored = started.found?.stored;
    if (stored?.isUnfinished === true) {
      const join = { ...stored.batch.join, meta: stored.meta };
      if (isCancelledBy(before, namespaceId, join)) return this.#replace(started, stored.batch);
    }
    const free = await this.#newNumber(started);
    if (free !== undefined) return (started.free = free);
    // Otherwise the cancel would commit, and the new batch would be dropped.
    if (stored === undefined && isCancelledBy(before, namespaceId, batch.join))
      throw joinNotCancelledError(batch.id);
    return undefined;
  }

  /** Works like #numberFirst() if the transaction has already started a batch with the id. */
  async #numberAgain(
    started: StartedBatch,
    { namespaceId, batch, position, number }: StartedBatch & NumberedBatch,
    others: readonly PendingTopicChange[],
  ): Promise<NumberedBatch | undefined> {
    const between = others.slice(position, started.position);
    if (!isCancelledBy(between, namespaceId, batch.join) && isBatchStarted(started.batch, batch))
      return undefined;
    const join = { topic: batch.join.topic, id: batch.join.id, at: 0 };
    return this.#replace(started, { namespaceId, id: batch.id, number, join });
  }

  async #replace(started: StartedBatch, replaces: BatchJoin): Promise<NumberedBatch> {
    const canReplace = this.#deps.batchHomes.canReplace && !isSharedBatch(replaces);
    const number = canReplace ? (await this.#newNumber(started, true))?.number : undefined;
    if (number === undefined || isSharedBatch({ number })) throw joinNotCancelledError(replaces.id);
    return { number, cancelled: replaces };
  }

  #findStored({ namespaceId, batch: { id } }: StartedBatch): Promise<ReplaceableBatch | undefined> {
    return this.#deps.batchHomes
      .findReplaceable({ namespaceId, id })
      .catch((error: unknown) => Promise.reject(convertUnknownOutcomeToAbort(error)));
  }

  #newNumber(
    { namespaceId, batch: { id, join } }: StartedBatch,
    isReplacement = false,
  ): Promise<NewBatchNumber | undefined> {
    return this.#deps.batchHomes
      .newNumber({ namespaceId, id, join: { topic: join.topic }, isReplacement })
      .catch((error: unknown) => Promise.reject(convertUnknownOutcomeToAbort(error)));
  }
}

function isCancel(change: TopicChange): boolean {
  return change.kind === "run"
    ? change.command.operation === "cancelRun"
    : change.kind === "cancel";
}

function isCancelledBy(
  changes: readonly PendingTopicChange[],
  namespaceId: number,
  join: Join,
): boolean {
  return changes.some(({ change }) => change.namespaceId === namespaceId && cancels(change, join));
}

function cancels(change: TopicChange, join: Join): boolean {
  if (change.kind !== "run") return change.kind === "cancel" && selects(change.selector, join);
  const { operation, request, expected } = change.command;
  if (operation !== "cancelRun" || expected === false) return false;
  return request.topic === join.topic && request.id === join.id;
}

function selects({ topic, ids, prefix, meta = {} }: EventSelectorInput, join: Join): boolean {
  if (topic !== join.topic) return false;
  if (ids !== undefined) return ids.includes(join.id);
  if (prefix !== undefined) return join.id.startsWith(prefix);
  return Object.entries(meta).every(([tag, value]) => String(join.meta?.[tag]) === String(value));
}
