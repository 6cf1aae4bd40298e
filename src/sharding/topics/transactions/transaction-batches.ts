/**
 * Turns the batches that a transaction starts into changes, and routes the changes of batches. Only
 * a batch's home knows whether it exists and can number it, so the commit asks that shard first.
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { checkIdFormat } from "../../../engine/events/batch-queries.ts";
import type { BatchInput } from "../../../engine/events/results-api.ts";
import type { EventSelectorInput } from "../../../models/events/changes/select.ts";
import {
  batchIdInUseError,
  isBatchStarted,
  tableOfBatch,
} from "../../../models/events/results/batch-rows.ts";
import type { ReservedBatch } from "../../../models/events/results/batches.ts";
import { convertUnknownOutcomeToAbort } from "../../links/local-shard.ts";
import type { BatchHomes } from "../batches/batch-homes.ts";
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
  isNew?: boolean;
}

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
    const byName = new Map<string, StartedBatch>();
    let from = 0;
    for (const started of this.#started) {
      const { namespaceId, batch, position } = started;
      const name = `${namespaceId} ${batch.id}`;
      const earlier = byName.get(name);
      if (earlier !== undefined && isBatchStarted(batch, earlier.batch)) {
        checkJoinNotCancelled(earlier, others.slice(earlier.position, position));
        continue;
      }
      byName.set(name, started);
      const number = await this.#newNumber(started);
      if (number === undefined) {
        checkJoinNotCancelled(started, others.slice(0, position));
        continue;
      }
      started.isNew = true;
      const changes = changesToCreateJobBatch(batch, {
        namespaceId,
        number,
        now: this.#deps.shard.now,
      });
      parts.push(
        others.slice(from, position),
        changes.map((change) => ({ change, results: new Map() })),
      );
      from = position;
    }
    return [...parts, others.slice(from)].flat();
  }

  /** Returns whether another transaction has started one of the batches since insertInto(). */
  async wereStartedMeanwhile(): Promise<boolean> {
    for (const started of this.#started)
      if (started.isNew === true && (await this.#newNumber(started)) === undefined) return true;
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

  #newNumber({ namespaceId, batch: { id, join } }: StartedBatch): Promise<number | undefined> {
    return this.#deps.batchHomes
      .newNumber({ namespaceId, id, join: { topic: join.topic } })
      .catch((error: unknown) => Promise.reject(convertUnknownOutcomeToAbort(error)));
  }
}

/**
 * The home is asked before the commit, so it does not see that the transaction itself cancels the
 * join. Without this check, the cancel would commit and the new batch would be dropped.
 */
function checkJoinNotCancelled(
  { namespaceId, batch }: StartedBatch,
  before: readonly PendingTopicChange[],
): void {
  for (const { change } of before) {
    if (change.namespaceId === namespaceId && cancels(change, batch.join))
      throw batchIdInUseError(batch.id, "with several shards, commit the cancel of its join first");
  }
}

function cancels(change: TopicChange, join: StartedBatch["batch"]["join"]): boolean {
  if (change.kind !== "run") return change.kind === "cancel" && selects(change.selector, join);
  const { operation, request, expected } = change.command;
  if (operation !== "cancelRun" || expected === false) return false;
  return request.topic === join.topic && request.id === join.id;
}

function selects(
  { topic, ids, prefix, meta = {} }: EventSelectorInput,
  join: StartedBatch["batch"]["join"],
): boolean {
  if (topic !== join.topic) return false;
  if (ids !== undefined) return ids.includes(join.id);
  if (prefix !== undefined) return join.id.startsWith(prefix);
  return Object.entries(meta).every(([tag, value]) => String(join.meta?.[tag]) === String(value));
}
