/**
 * Copies the changes of one namespace from a log to its history on another shard. They keep their
 * numbers, so resume tokens stay valid. Markers take the numbers of other namespaces' changes.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { changesInRow, countChangesInRow, gapRow, withChangesInRow } from "./change-chunks.ts";
import { namespaceOfScope } from "./change-scope.ts";
import {
  bucketsOfStoredChange,
  encodeMarker,
  nextChangeNumber,
  putNextChangeNumber,
  storedChangeTime,
} from "./changes.ts";
import { eraseChanges, readStep } from "./erased-changes.ts";
import type { HistoryPlacement } from "./namespace-histories.ts";
import { changeNumberOfRowKey, historyRows, sharedChangeLog } from "./rows.ts";
import type { ChangeLogRows } from "./rows.ts";
import { encodeWatched, readWatched } from "./watched-scopes.ts";
import type { WatchedScopes } from "./watched-scopes.ts";

export interface HistoryPiece {
  /** Consecutive rows, each with the number of its last change. */
  readonly rows: readonly (readonly [number, Buffer])[];
  readonly next: number;
  readonly isLast: boolean;
}

export function readHistoryPiece(
  view: ReadView,
  placement: HistoryPlacement,
  from: number,
): HistoryPiece {
  const log = sourceLogOf(placement);
  const step = readStep(view, Math.max(from, firstNeededNumber(view, placement)), log);
  const rows: [number, Buffer][] = [];
  let skipped = 0;
  for (const [key, value] of step.rows) {
    const row = Buffer.from(value);
    const own = placement.isShared ? onlyOfNamespace(row, placement.namespace) : row;
    if (own === undefined && skipped > 0) rows.pop();
    skipped = own === undefined ? skipped + countChangesInRow(row) : 0;
    const copy = own ?? gapRow(encodeMarker(storedChangeTime(row)), skipped);
    rows.push([changeNumberOfRowKey(key), copy]);
  }
  return { rows, next: step.next ?? nextChangeNumber(view, log), isLast: step.next === undefined };
}

export function writeHistoryPiece(tx: Transaction, id: number, { rows, next }: HistoryPiece): void {
  const { log } = historyRows(id);
  const first = rows.reduce((number, [, row]) => number - countChangesInRow(row), next);
  // The source has pruned changes that were not copied yet, and a log must have no hole.
  if (first !== nextChangeNumber(tx, log)) tx.deleteRange(log.start, log.end);
  for (const [number, row] of rows) tx.put(log.keyOf(number), row);
  putNextChangeNumber(tx, log, next);
}

/** Returns the rows with the history's watched scopes, and with the positions of its senders. */
export function readHistoryState(view: ReadView, placement: HistoryPlacement): [Key, Buffer][] {
  const { log, collected } = historyRows(placement.id);
  const rows: [Key, Buffer][] = [[log.watchedKey, encodeWatched(watchedIn(view, placement))]];
  for (const [key, value] of view.range(collected.start, collected.end))
    rows.push([key, Buffer.from(asBuffer(value))]);
  return rows;
}

/** Erases one step of the copied changes from the shared log. Returns where to continue. */
export function eraseCopiedChanges(
  tx: Transaction,
  placement: HistoryPlacement,
  from: number,
): number | undefined {
  const first = Math.max(from, firstNeededNumber(tx, placement));
  const { rows, next } = readStep(tx, first, sharedChangeLog);
  eraseChanges(tx, rows, (change) => {
    const buckets = bucketsOfStoredChange(change);
    return buckets.length === 1 && buckets[0]?.namespace === placement.namespace;
  });
  tx.useReserve();
  return next;
}

function sourceLogOf({ id, isShared }: HistoryPlacement): ChangeLogRows {
  return isShared ? sharedChangeLog : historyRows(id).log;
}

function watchedIn(view: ReadView, placement: HistoryPlacement): WatchedScopes {
  const all = [...readWatched(view, sourceLogOf(placement))];
  return new Map(all.filter(([scope]) => namespaceOfScope(scope) === placement.namespace));
}

function firstNeededNumber(view: ReadView, placement: HistoryPlacement): number {
  let first = nextChangeNumber(view, sourceLogOf(placement));
  for (const { since } of watchedIn(view, placement).values()) first = Math.min(first, since);
  return Math.max(0, first - 1);
}

/** Returns undefined if the row has no change of the namespace. */
function onlyOfNamespace(row: Buffer, namespace: string): Buffer | undefined {
  const changes = changesInRow(row).map((change) => {
    const isOwn = bucketsOfStoredChange(change).some((each) => each.namespace === namespace);
    return isOwn ? change : undefined;
  });
  if (changes.every((change) => change === undefined)) return undefined;
  return withChangesInRow(
    row,
    changes.map((change) => change ?? encodeMarker(0)),
  );
}
