/**
 * Reads job batches. A batch is visible to users who may read the topic of its join event, which is
 * the event that runs after all of the batch's children.
 */
import { CronosError } from "../../base/errors.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import { EVENT_ID_CHARACTERS_MAX } from "../../models/events/messages/event-error.ts";
import type { BatchChild, BatchRow } from "../../models/events/results/batch-rows.ts";
import {
  batchTablesOf,
  findBatch,
  isSharedBatch,
  readBatchChildren,
  readBatchesBefore,
} from "../../models/events/results/batch-rows.ts";
import { PageByteBudget } from "../../models/events/topics/page-size.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { resolvePageLimit, throwInvalidPageToken } from "../common/page.ts";
import type { Page } from "./page.ts";
import type { BatchChildrenQuery, BatchInfo, BatchQuery, BatchSummary } from "./results-api.ts";
import type { TopicVisibilityFilter } from "./topic-admin.ts";

/** The approximate size of a child in a response, excluding its strings. */
const CHILD_BYTES = 100;
/** The maximum number of batches that one page examines. */
const SCANNED_BATCHES_MAX = 1000;

export interface BatchReadContext {
  readonly rows: ReadView;
  readonly namespaceId: number;
  readonly isVisible: TopicVisibilityFilter | undefined;
  /** By default, all tables of the namespace are read. */
  readonly tables?: readonly Key[];
}

export function readBatchInfo(view: BatchReadContext, id: string): BatchInfo | undefined {
  const batch = visibleBatch(view, id);
  return batch && infoOf(batch);
}

export function readBatchesPage(view: BatchReadContext, query: BatchQuery): Page<BatchSummary> {
  const { after } = query;
  if (after !== undefined && !/^\d{1,14}$/.test(after)) throwInvalidPageToken(after);
  const limit = resolvePageLimit(query.limit);
  const items: BatchSummary[] = [];
  let scanned = 0;
  for (const batch of batchesBefore(view, Number(after ?? KEY_U48_MAX))) {
    if (items.length === limit || ++scanned > SCANNED_BATCHES_MAX)
      return { items, next: String(batch.number + 1) };
    if (batch.namespaceId !== view.namespaceId) continue;
    const current = batch.isJoinGone === true ? findBatch(view.rows, batch, view.tables) : batch;
    if (current?.number !== batch.number) continue;
    if (view.isVisible?.(batch.join.topic) !== false)
      items.push({ id: batch.id, ...infoOf(batch) });
  }
  return { items };
}

function* batchesBefore(view: BatchReadContext, before: number): Iterable<BatchRow> {
  for (const table of view.tables ?? batchTablesOf(view.namespaceId))
    yield* readBatchesBefore(view.rows, table, before);
}

function infoOf({ total, done, dead, cancelled, join }: BatchRow): BatchInfo {
  return { total, done, dead, cancelled, join: { topic: join.topic, id: join.id } };
}

/**
 * Returns the token of a first page that only the batch with this number accepts. Release 0.2.0 would
 * refuse such a token, and may still serve a batch of the shared table.
 */
export function firstChildrenPageOf(number: number | undefined): string | undefined {
  return number === undefined || isSharedBatch({ number }) ? undefined : `${number}:0`;
}

export function readBatchChildrenPage(
  view: BatchReadContext,
  query: BatchChildrenQuery,
): Page<BatchChild> {
  const { id, after = "0" } = query;
  const batch = visibleBatch(view, id);
  if (batch === undefined) throw unknownBatchError(id);
  const [, prefix = "", from] =
    /^(\d{1,15}:)?(\d{1,9})$/.exec(after) ?? throwInvalidPageToken(after);
  if (prefix !== "" && prefix !== `${batch.number}:`)
    throw new CronosError("NOT_FOUND", `Batch ${id} was replaced by a later one with its id`);
  const limit = resolvePageLimit(query.limit);
  const byteBudget = new PageByteBudget();
  const items: BatchChild[] = [];
  for (const child of readBatchChildren(view.rows, batch, Number(from))) {
    checkChildVisible(id, child, view.isVisible);
    const bytes = CHILD_BYTES + Buffer.byteLength(Object.values(child).join(""));
    if (items.length === limit || !byteBudget.take(bytes)) {
      return { items, next: `${prefix}${Number(from) + items.length}` };
    }
    items.push(child);
  }
  return { items };
}

/**
 * Refuses a listing if the user may not read a child's topic. Silently omitting the child would
 * make the handler that combines the children's results compute a wrong total.
 */
export function checkChildVisible(
  id: string,
  child: BatchChild,
  isVisible: TopicVisibilityFilter | undefined,
): void {
  if (isVisible?.(child.topic) !== false) return;
  const text = `Batch ${id} has children in a topic that the user may not read`;
  throw new CronosError("PERMISSION_DENIED", text);
}

export function unknownBatchError(id: string): CronosError {
  return new CronosError("NOT_FOUND", `Batch ${id} does not exist, or has expired`);
}

function visibleBatch({ rows, namespaceId, isVisible, tables }: BatchReadContext, id: string) {
  checkIdFormat("Batch id", id);
  const batch = findBatch(rows, { namespaceId, id }, tables);
  return batch && isVisible?.(batch.join.topic) !== false ? batch : undefined;
}

/** Throws INVALID_ARGUMENT unless `id` has the form of a valid event id. */
export function checkIdFormat(field: string, id: string): void {
  if (typeof id !== "string" || id === "" || id.length > EVENT_ID_CHARACTERS_MAX) {
    throw invalidArgumentError(field, id, `text of 1 to ${EVENT_ID_CHARACTERS_MAX} characters`);
  }
  checkWellFormedUnicode(field, id);
}
