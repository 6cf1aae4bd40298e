/**
 * Measures and erases the stored changes of single buckets. An erased change becomes a "watch"
 * marker, which feeds skip, so all other changes keep their numbers and resume tokens.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { getOrCreate } from "../../base/maps.ts";
import { readField } from "../../bson/read.ts";
import type { Binary } from "../../bson/types.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";
import { changesInRow, withChangesInRow } from "./change-chunks.ts";
import type { QualifiedBucketName } from "./change-scope.ts";
import { encodeMarker, storedChangeTime } from "./changes.ts";
import { changeNumberOfRowKey } from "./rows.ts";
import type { ChangeLogRows } from "./rows.ts";

/** The number of changes and bytes after which a step ends. */
const STEP_CHANGES = 1_000;
const STEP_BYTES = 1024 * 1024;
/** Changes of other kinds, such as the drop itself, are never erased. */
const documentKinds: ReadonlySet<unknown> = new Set(["insert", "update", "replace", "delete"]);

/** The stored changes of the documents that a bucket had under one name. */
export interface BucketHistory extends QualifiedBucketName {
  /** The bucket's UUID in hexadecimal. */
  readonly uuid: string;
  bytes: number;
  /** The number and the time (Unix ms) of the last row that has such a change. */
  lastNumber: number;
  lastAt: number;
}

interface LogPosition {
  readonly log: ChangeLogRows;
  readonly from: number;
}

export type BucketHistories = Map<string, BucketHistory>;

/**
 * Adds one step of changes, starting at number `from`, to `histories`. Returns the number at which
 * to continue, or undefined at the end of the log.
 */
export function measureHistories(
  view: ReadView,
  { log, from }: LogPosition,
  histories: BucketHistories,
): number | undefined {
  const { rows, next } = readStep(view, from, log);
  for (const [key, row] of rows) {
    for (const change of changesInRow(asBuffer(row))) {
      const owner = ownerOf(change);
      if (owner === undefined) continue;
      const history = getOrCreate(histories, owner.id, () => ({
        ...owner,
        bytes: 0,
        lastNumber: 0,
        lastAt: 0,
      }));
      history.bytes += change.length;
      history.lastNumber = changeNumberOfRowKey(key);
      history.lastAt = storedChangeTime(asBuffer(row));
    }
  }
  return next;
}

/** Erases one step of the changes of `histories`. Returns the same as measureHistories(). */
export function eraseHistories(
  tx: Transaction,
  { log, from }: LogPosition,
  histories: BucketHistories,
): number | undefined {
  const { rows, next } = readStep(tx, from, log);
  eraseChanges(tx, rows, (change) => histories.has(ownerOf(change)?.id ?? ""));
  return next;
}

export function eraseChanges(
  tx: Transaction,
  rows: readonly Row[],
  isErased: (change: Buffer) => boolean,
): void {
  for (const [key, value] of rows) {
    const row = asBuffer(value);
    const marker = encodeMarker(storedChangeTime(row));
    const changes = changesInRow(row).map((it) => (isErased(it) ? marker : it));
    if (changes.includes(marker)) tx.put(key, withChangesInRow(row, changes));
  }
}

/** Returns the rows of one step, and the number at which to continue unless the log ends. */
export function readStep(
  view: ReadView,
  from: number,
  log: ChangeLogRows,
): { rows: Row[]; next: number | undefined } {
  const rows: Row[] = [];
  let bytes = 0;
  for (const [key, value] of view.range(log.keyOf(from), log.end)) {
    rows.push([key, value]);
    bytes += value.length;
    const next = changeNumberOfRowKey(key) + 1;
    if (next - from >= STEP_CHANGES || bytes >= STEP_BYTES) return { rows, next };
  }
  return { rows, next: undefined };
}

/** Returns undefined unless the change is one of a document and has its bucket's UUID. */
function ownerOf(change: Buffer) {
  if (!documentKinds.has(readField(change, "k"))) return undefined;
  const uuid = (readField(change, "c") as Binary | undefined)?.bytes.toString("hex");
  if (uuid === undefined) return undefined;
  const namespace = readField(change, "n") as string;
  const bucket = readField(change, "b") as string;
  return { id: `${uuid}${namespace}\0${bucket}`, uuid, namespace, bucket };
}
