/**
 * Defines the rows of batches. Each namespace has a *table* of batches on its home shard. Release
 * 0.2.0 has one *shared table* on the meta shard, where its batches stay until they expire. After
 * the prefix of the table, the keys (left) and values (right) are:
 *
 *   0  namespace u32, id text          the batch's number
 *   1  number u48                      BatchRow
 *   1  number u48, 0, chunk u32        [topic, id] of BATCH_CHILDREN_PER_CHUNK children
 *   1  number u48, 1, index u32        BatchChildOutcome
 *   2  time u48, number u48            a task of batch-maintenance.ts: the next chunk
 *
 * The prefix of the shared table also has these rows, on any shard:
 *
 *   —                                  the last number of a shared batch
 *   3  topic id u32                    the progress of link-recheck.ts
 *   4  namespace u32                   true, while topic-purge.ts deletes its topics
 *
 * An unfinished child also has a link, [number, index, event], under its topic and id. The record that
 * counts the child deletes the link, so a child counts once however often it is delivered.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import {
  encodeKeyText,
  encodeKeyU32,
  encodeKeyU48,
  encodeKeyU8,
  readKeyU32,
} from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventIdentity } from "../run-data/run-types.ts";
import {
  childBacklogRowPrefix,
  homeBatchRowPrefix,
  prefixUpperBound,
  jobBatchChildRowPrefix,
  jobBatchRowPrefix,
  decodeJsonRowValue,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";

export const BATCH_CHILDREN_PER_CHUNK = 500;
/** Batches with lower numbers are in the shared table. */
export const FIRST_HOME_BATCH_NUMBER = 2 ** 40;

export interface BatchAddress {
  readonly namespaceId: number;
  readonly number: number;
}

/** How many children of a batch have ended, and how. */
export interface BatchState {
  readonly total: number;
  readonly done: number;
  readonly dead: number;
  readonly cancelled: number;
}

/** How a child of a batch has ended. */
export interface BatchChildOutcome {
  readonly state: "done" | "dead" | "cancelled";
  readonly result?: string;
  readonly error?: string;
}

export interface BatchRow extends BatchState, BatchAddress {
  readonly id: string;
  readonly cancelsRest: boolean;
  /** Whether a purge of the namespace has ended a child, so that the join must not run. */
  readonly isPurged?: boolean;
  /**
   * Whether a later start has found the join cancelled, and so may take this batch's id. The batch
   * still follows its children, and is deleted after the last.
   */
  readonly isJoinGone?: boolean;
  /**
   * An upper bound of the ids of the children's topics. A topic with a higher id was created later,
   * so it has none of the batch's events even if its name matches.
   */
  readonly lastTopicId?: number | undefined;
  /**
   * The event that runs after all children have ended. `at` is the earliest time at which it may be
   * delivered.
   */
  readonly join: { readonly topic: string; readonly id: string; readonly at: number };
}

export type BatchName = Pick<BatchRow, "namespaceId" | "id">;
export type BatchChildTopicAndId = readonly [topic: string, id: string];
export type BatchLink = readonly [number: number, index: number, event?: EventIdentity];

export const sharedBatchTable: Key = jobBatchRowPrefix;

export function homeBatchTable(namespaceId: number): Key {
  return homeBatchRowPrefix + encodeKeyU32(namespaceId);
}

export function isSharedBatch({ number }: Pick<BatchAddress, "number">): boolean {
  return number < FIRST_HOME_BATCH_NUMBER;
}

export function tableOfBatch(batch: BatchAddress): Key {
  return isSharedBatch(batch) ? sharedBatchTable : homeBatchTable(batch.namespaceId);
}

/** Returns the tables that can have batches of a namespace, with the newer batches first. */
export function batchTablesOf(namespaceId: number): readonly Key[] {
  return [homeBatchTable(namespaceId), sharedBatchTable];
}

/** Returns undefined for the shared table. */
export function namespaceIdOfBatchTable(key: Key): number | undefined {
  return key.startsWith(homeBatchRowPrefix)
    ? readKeyU32(key, homeBatchRowPrefix.length)
    : undefined;
}

/** Lists the tables that may have rows on this shard. */
export function storedBatchTables(view: ReadView): Key[] {
  return [sharedBatchTable, ...namespaceIdsAfter(view, homeBatchRowPrefix).map(homeBatchTable)];
}

export function namespacesWithSharedBatches(view: ReadView): number[] {
  return namespaceIdsAfter(view, batchRowKeys.names(sharedBatchTable));
}

function namespaceIdsAfter(view: ReadView, prefix: Key): number[] {
  const ids: number[] = [];
  for (let from = prefix; ;) {
    const [row] = view.range(from, prefixUpperBound(prefix), { limit: 1 });
    if (row === undefined) return ids;
    const id = readKeyU32(row[0], prefix.length);
    ids.push(id);
    from = prefixUpperBound(prefix + encodeKeyU32(id));
  }
}

export const linkRechecksPrefix: Key = jobBatchRowPrefix + encodeKeyU8(3);

export const batchRowKeys = {
  counter: jobBatchRowPrefix,
  names: (table: Key): Key => table + encodeKeyU8(0),
  name: (table: Key, { namespaceId, id }: BatchName): Key =>
    batchRowKeys.names(table) + encodeKeyU32(namespaceId) + encodeKeyText(id),
  batches: (table: Key): Key => table + encodeKeyU8(1),
  numbered: (table: Key, number: number): Key => batchRowKeys.batches(table) + encodeKeyU48(number),
  batch: (batch: BatchAddress): Key => batchRowKeys.numbered(tableOfBatch(batch), batch.number),
  chunk: (batch: BatchAddress, chunk: number): Key =>
    batchRowKeys.batch(batch) + encodeKeyU8(0) + encodeKeyU32(chunk),
  end: (batch: BatchAddress, index: number): Key =>
    batchRowKeys.batch(batch) + encodeKeyU8(1) + encodeKeyU32(index),
  tasks: (table: Key): Key => table + encodeKeyU8(2),
  task: (at: number, batch: BatchAddress): Key =>
    batchRowKeys.tasks(tableOfBatch(batch)) + encodeKeyU48(at) + encodeKeyU48(batch.number),
  recheck: (topicId: number): Key => linkRechecksPrefix + encodeKeyU32(topicId),
  purge: (namespaceId: number): Key =>
    jobBatchRowPrefix + encodeKeyU8(4) + encodeKeyU32(namespaceId),
  links: (topicId: number): Key => jobBatchChildRowPrefix + encodeKeyU32(topicId),
  link: (topicId: number, id: string): Key => batchRowKeys.links(topicId) + encodeKeyText(id),
  backlog: (topicId: number): Key => childBacklogRowPrefix + encodeKeyU32(topicId),
  backlogChunk: (topicId: number, number: number, position: number): Key =>
    batchRowKeys.backlog(topicId) + encodeKeyU48(number) + encodeKeyU32(position),
};

export function childIdInUseError({ topic, id }: Record<"topic" | "id", string>): CronosError {
  const text = `Event ${topic}/${id} already exists: the events of a batch need new ids`;
  return new CronosError("ALREADY_EXISTS", text);
}

export function readJsonRow<T>(view: ReadView, key: Key): T | undefined {
  const value = view.get(key);
  return value && decodeJsonRowValue<T>(value);
}

/** Returns the namespace of a batch's row, or undefined for rows of maintenance. */
export function namespaceIdOfBatchRow(view: Pick<ReadView, "get">, key: Key): number | undefined {
  const id = namespaceIdOfBatchTable(key);
  if (id !== undefined) return key < batchRowKeys.tasks(homeBatchTable(id)) ? id : undefined;
  const first = batchRowKeys.numbered(sharedBatchTable, 0);
  const at = jobBatchRowPrefix.length + 1;
  if (key.startsWith(jobBatchRowPrefix + encodeKeyU8(0))) return readKeyU32(key, at);
  if (!key.startsWith(first.slice(0, at))) return undefined;
  const batch = view.get(key.slice(0, first.length));
  return batch && decodeJsonRowValue<BatchRow>(batch).namespaceId;
}

export function findBatch(
  view: ReadView,
  name: BatchName,
  tables = batchTablesOf(name.namespaceId),
): BatchRow | undefined {
  for (const table of tables) {
    const number = readJsonRow<number>(view, batchRowKeys.name(table, name));
    if (number !== undefined) return readJsonRow(view, batchRowKeys.numbered(table, number));
  }
  return undefined;
}

/**
 * Returns whether the batch has been started already. Throws ALREADY_EXISTS if its id belongs to a
 * batch whose join is in another topic, which may be another user's.
 */
export function isBatchStarted(
  { id, join }: { readonly id: string; readonly join: { readonly topic: string } },
  stored: { readonly join: { readonly topic: string }; readonly isJoinGone?: boolean } | undefined,
): boolean {
  if (stored === undefined || stored.isJoinGone === true) return false;
  if (stored.join.topic === join.topic) return true;
  throw batchIdInUseError(id, `it belongs to a batch whose join is not in topic ${join.topic}`);
}

/** Identifies a stored batch and its join. */
export type BatchJoin = Pick<BatchRow, "namespaceId" | "id" | "number" | "join">;

export function batchIdInUseError(id: string, reason: string): CronosError {
  return new CronosError("ALREADY_EXISTS", `Batch id ${id} is in use: ${reason}`);
}

/** Yields the batches of a table whose numbers are below `before`, newest first. */
export function* readBatchesBefore(view: ReadView, table: Key, before: number): Iterable<BatchRow> {
  const start = batchRowKeys.numbered(table, 0);
  for (let number = before; number > 0;) {
    // Seek once per batch, to skip the rows of its children.
    const [last] = view.range(start, batchRowKeys.numbered(table, number), {
      reverse: true,
      limit: 1,
    });
    if (last === undefined) return;
    number = eventOffsetFromKeySuffix(last[0].slice(0, start.length));
    const batch = readJsonRow<BatchRow>(view, batchRowKeys.numbered(table, number));
    if (batch !== undefined) yield batch;
  }
}

export function allChildrenEnded({ total, done, dead, cancelled }: BatchState): boolean {
  return done + dead + cancelled === total;
}

/** A child of a batch. */
export interface BatchChild extends Omit<BatchChildOutcome, "state"> {
  readonly topic: string;
  readonly id: string;
  readonly state: BatchChildOutcome["state"] | "unfinished";
}

/** Yields the batch's children in their original order, starting at the index `from`. */
export function* readBatchChildren(
  view: ReadView,
  batch: BatchRow,
  from: number,
): Iterable<BatchChild> {
  let names: readonly BatchChildTopicAndId[] | undefined;
  for (let index = from; index < batch.total; index++) {
    if (names === undefined || index % BATCH_CHILDREN_PER_CHUNK === 0) {
      const key = batchRowKeys.chunk(batch, Math.floor(index / BATCH_CHILDREN_PER_CHUNK));
      names = must(readJsonRow<BatchChildTopicAndId[]>(view, key));
    }
    const [topic, id] = must(names[index % BATCH_CHILDREN_PER_CHUNK]);
    const end = readJsonRow<BatchChildOutcome>(view, batchRowKeys.end(batch, index));
    yield { topic, id, state: "unfinished", ...end };
  }
}

export function joinNotCancelledError(id: string): CronosError {
  const advice =
    "commit the cancel of its join first, or use a new id if that is a run that has begun";
  return batchIdInUseError(id, `with several shards, ${advice}`);
}
