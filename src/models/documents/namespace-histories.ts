/**
 * The rows that give a namespace a change log of its own, its *history*, which can move between
 * shards. All other namespaces use the shared log of shard 0. See docs/design/buckets.md.
 *
 * Every shard has the list of placements, but its copy may be old. The history's *head* row decides:
 * at most one shard has a head that is not fenced, and only that shard numbers changes.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { movedError } from "../../base/outcome.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { namespaceOfScope } from "./change-scope.ts";
import type { WatchedScope } from "./change-scope.ts";
import { nextChangeNumber } from "./changes.ts";
import { historyPlacementsKey, historyRows, sharedChangeLog } from "./rows.ts";
import type { ChangeLogRows } from "./rows.ts";

export interface HistoryPlacement {
  readonly id: number;
  readonly namespace: string;
  readonly shard: number;
  /** The target of a move in progress. A move is never cancelled. */
  readonly to?: number;
  /** Set during the first move, whose source is the shared log. */
  readonly isShared?: true;
}

export interface HistoryHead {
  readonly isFenced: boolean;
  /** Changes with lower numbers come from the shared log, and keep their resume tokens. */
  readonly firstOwnNumber: number;
}

/** A log that feeds can read on this shard. */
export interface ReadableLog {
  readonly rows: ChangeLogRows;
  readonly id: number;
  readonly firstOwnNumber: number;
}

const shared: ReadableLog = { rows: sharedChangeLog, id: 0, firstOwnNumber: Infinity };

export class NamespaceHistories {
  readonly #pauses = new Set<{ readonly id: number }>();
  /** The namespaces whose outboxes were written. The sender empties this set. */
  readonly queued = new Set<string>();
  #byNamespace: ReadonlyMap<string, HistoryPlacement> = new Map();

  rebuild(view: ReadView): void {
    this.#adopt(readHistoryPlacements(view));
  }

  get isEmpty(): boolean {
    return this.#byNamespace.size === 0;
  }

  get all(): HistoryPlacement[] {
    return [...this.#byNamespace.values()];
  }

  of(scope: WatchedScope): HistoryPlacement | undefined {
    return this.#byNamespace.get(namespaceOfScope(scope));
  }

  /** Stores the placements on `shard`, and deletes the rows that this shard no longer needs. */
  replace(tx: Transaction, placements: readonly HistoryPlacement[], shard: number): void {
    const before = readHistoryPlacements(tx);
    if (JSON.stringify(before) === JSON.stringify(placements)) return;
    const byId = new Map(placements.map((each) => [each.id, each]));
    for (const old of before) {
      const now = byId.get(old.id);
      const isHere = now?.shard === shard || now?.to === shard;
      if (!isHere && (old.shard === shard || old.to === shard)) deleteHistory(tx, old.id);
      if (now !== undefined) continue;
      const { outbox, sentKey } = historyRows(old.id);
      tx.deleteRange(outbox.start, outbox.end);
      tx.delete(outbox.nextKey);
      tx.delete(sentKey);
    }
    putJson(tx, historyPlacementsKey, placements);
    tx.onApplied(() => this.#adopt(placements));
  }

  /** Returns the log that has the scope's changes. Throws if the history is not on this shard. */
  logOf(view: ReadView, scope: WatchedScope): ReadableLog {
    const placement = this.of(scope);
    if (placement === undefined) return shared;
    const log = readableLogOf(view, placement);
    if (log === undefined) throw historyMovedError(placement.namespace);
    return log;
  }

  /** Keeps the history's new changes in the outboxes until the returned function is called. */
  pause(id: number): () => void {
    const pause = { id };
    this.#pauses.add(pause);
    return () => void this.#pauses.delete(pause);
  }

  /** Returns the logs that this shard prunes. */
  logsOn(view: ReadView, shard: number): ChangeLogRows[] {
    const own = this.all.flatMap((each) => readableLogOf(view, each)?.rows ?? []);
    return shard === 0 ? [...own, sharedChangeLog] : own;
  }

  /** Returns the log in which this shard numbers the history's changes now, if it does. */
  writableLog(view: ReadView, { id }: HistoryPlacement): ChangeLogRows | undefined {
    const head = readHistoryHead(view, id);
    if (head === undefined || head.isFenced) return undefined;
    for (const pause of this.#pauses) if (pause.id === id) return undefined;
    return head.firstOwnNumber === 0 ? sharedChangeLog : historyRows(id).log;
  }

  /** Returns the log to which this shard appends a new change: the history, or its outbox. */
  destinationOf(view: ReadView, placement: HistoryPlacement): ChangeLogRows {
    const log = this.writableLog(view, placement);
    if (log !== undefined && isOutboxEmpty(view, placement.id)) return log;
    this.queued.add(placement.namespace);
    return historyRows(placement.id).outbox;
  }

  #adopt(placements: readonly HistoryPlacement[]): void {
    this.#byNamespace = new Map(placements.map((each) => [each.namespace, each]));
  }
}

/** The head on shard 0 while the changes are still numbered in the shared log. */
export const sharedLogHead: HistoryHead = { isFenced: false, firstOwnNumber: 0 };

function readableLogOf(view: ReadView, { id }: HistoryPlacement): ReadableLog | undefined {
  const { isFenced, firstOwnNumber } = readHistoryHead(view, id) ?? sharedLogHead;
  if (isFenced || firstOwnNumber === 0) return undefined;
  return { rows: historyRows(id).log, id, firstOwnNumber };
}

export function readHistoryPlacements(view: ReadView): readonly HistoryPlacement[] {
  return readJson<HistoryPlacement[]>(view, historyPlacementsKey) ?? [];
}

export function readHistoryHead(view: ReadView, id: number): HistoryHead | undefined {
  return readJson(view, historyRows(id).headKey);
}

export function putHistoryHead(tx: Transaction, id: number, head: HistoryHead): void {
  putJson(tx, historyRows(id).headKey, head);
}

export function deleteHistory(tx: Transaction, id: number): void {
  const { log, state } = historyRows(id);
  for (const { start, end } of [log, state]) tx.deleteRange(start, end);
}

/** Returns the number of the outbox's first change. */
export function firstUnsentNumber(view: ReadView, id: number): number {
  return readJson<number>(view, historyRows(id).sentKey) ?? 1;
}

export function isOutboxEmpty(view: ReadView, id: number): boolean {
  return firstUnsentNumber(view, id) >= nextChangeNumber(view, historyRows(id).outbox);
}

/** Deletes the changes that are numbered below `end` from the outbox. */
export function trimOutbox(tx: Transaction, id: number, end: number): void {
  const { outbox, sentKey } = historyRows(id);
  const first = firstUnsentNumber(tx, id);
  if (end <= first) return;
  const keys = Array.from(tx.range(outbox.keyOf(first), outbox.keyOf(end)), ([key]) => key);
  for (const key of keys) tx.delete(key);
  if (keys.length > 0) putJson(tx, sentKey, end);
}

export function historyMovedError(namespace: string): CronosError {
  return movedError(`The change history of namespace ${namespace} is moving to another shard`);
}

function readJson<T>(view: ReadView, key: Key): T | undefined {
  const row = view.get(key);
  return row && (JSON.parse(asBuffer(row).toString()) as T);
}

function putJson(tx: Transaction, key: Key, value: unknown): void {
  tx.put(key, Buffer.from(JSON.stringify(value)));
  tx.useReserve();
}
