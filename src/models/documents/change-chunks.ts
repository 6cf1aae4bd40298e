/**
 * Packs consecutive changes into *chunks*: rows of the change log that hold many changes each.
 * Changes get their numbers and their time only at the commit, which cannot pause. A chunk contains
 * neither number nor time of its changes, so it is built in advance, and the commit stores one row
 * instead of hundreds. Its key has the number of its last change.
 */
import { readField } from "../../bson/read.ts";
import { Binary, BsonDate } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";

/** A chunk ends with the change that brings it to this size. */
const CHUNK_BYTES = 32 * 1024;
/** A larger change keeps its own row, because copying it costs more than the row. */
const PACKED_BYTES_MAX = 4 * 1024;

/** The row of a change or of a chunk, whose time is set when it is appended. */
export interface PreparedChange {
  readonly row: Buffer;
  readonly mayUseReserve: boolean;
}

/** Returns rows that hold the same changes in the same order. The changes must not be chunks. */
export function packChanges(changes: readonly PreparedChange[]): PreparedChange[] {
  const packed: PreparedChange[] = [];
  let run: PreparedChange[] = [];
  let bytes = 0;
  const endRun = (): void => {
    const [first] = run;
    if (first !== undefined)
      packed.push(run.length === 1 ? first : { ...first, row: chunkOf(run.map(({ row }) => row)) });
    run = [];
    bytes = 0;
  };
  for (const change of changes) {
    const isLarge = change.row.length > PACKED_BYTES_MAX;
    if (isLarge || change.mayUseReserve !== run[0]?.mayUseReserve) endRun();
    run.push(change);
    bytes += change.row.length;
    if (isLarge || bytes >= CHUNK_BYTES) endRun();
  }
  endRun();
  return packed;
}

function chunkOf(
  changes: readonly Buffer[],
  time: BsonValue = new BsonDate(0),
  count = changes.length,
): Buffer {
  const fields = new Map<string, BsonValue>([
    ["t", time],
    ["q", count],
    ["z", new Binary(0, Buffer.concat(changes))],
  ]);
  return encodeDocument(fields);
}

/** Returns a chunk that takes `count` numbers, and has only a marker under the last of them. */
export function gapRow(marker: Buffer, count: number): Buffer {
  return chunkOf([marker], readField(marker, "t"), count);
}

/** Returns a change that stands for all in the row, or undefined if they have different buckets. */
export function representativeChange(row: Buffer): Buffer | undefined {
  if (!isChunk(row)) return row;
  const { bytes } = readField(row, "z") as Binary;
  const start = afterString(bytes, SECOND_NAME_AT - 1);
  const length = afterString(bytes, afterString(bytes, start)) - start;
  for (let at = 0; at < bytes.length; at += bytes.readInt32LE(at)) {
    const names = afterString(bytes, at + SECOND_NAME_AT - 1);
    if (bytes.readInt32LE(at + SECOND_NAME_AT + 6) === RENAME_MARK) return undefined;
    for (let i = 0; i < length; i++) if (bytes[names + i] !== bytes[start + i]) return undefined;
  }
  return bytes.subarray(0, bytes.readInt32LE());
}

/** Returns true only if two changes have the same kind and concern the same single bucket. */
export function isSameKindAndBucket(change: Buffer, other: Buffer): boolean {
  if (change.readInt32LE(SECOND_NAME_AT + 6) === RENAME_MARK) return false;
  let end = SECOND_NAME_AT - 1;
  for (let strings = 0; strings < 3; strings++) end += 7 + change.readInt32LE(end + 3);
  for (let at = SECOND_NAME_AT; at < end; at++) if (change[at] !== other[at]) return false;
  return true;
}

/** Returns a row for each change. */
export function unpackChanges(rows: readonly PreparedChange[]): PreparedChange[] {
  return rows.flatMap(({ row, mayUseReserve }) =>
    changesInRow(row).map((change) => ({ row: change, mayUseReserve })),
  );
}

/** The offset of the second field's name: "k" in a change, and "q" in a chunk. */
const SECOND_NAME_AT = 16;
const CHUNK_MARK = "q".charCodeAt(0);
/** The first bytes of the kind of a rename, which concerns a second bucket. */
const RENAME_MARK = Buffer.from("rename").readInt32LE();

/** The kind, the namespace and the bucket are consecutive strings, each with a one-letter name. */
function afterString(bytes: Buffer, at: number): number {
  return at + 7 + bytes.readInt32LE(at + 3);
}

function isChunk(row: Buffer): boolean {
  return row[SECOND_NAME_AT] === CHUNK_MARK;
}

export function countChangesInRow(row: Buffer): number {
  return isChunk(row) ? Number(readField(row, "q")) : 1;
}

/** Returns the encoded changes of a row. Those of a chunk lack the time, which the row has. */
export function changesInRow(row: Buffer): Buffer[] {
  if (!isChunk(row)) return [row];
  const { bytes } = readField(row, "z") as Binary;
  const changes: Buffer[] = [];
  for (let at = 0; at < bytes.length;)
    changes.push(bytes.subarray(at, (at += bytes.readInt32LE(at))));
  return changes;
}

/**
 * Returns the size of each run of changes of one namespace in a row, with the namespace's path. A
 * commit measures all its chunks without a pause, so this decodes only the first change of a run.
 */
export function namespaceSizesInRow(row: Buffer): [namespace: string, bytes: number][] {
  if (!isChunk(row)) return [[readField(row, "n") as string, row.length]];
  const { bytes } = readField(row, "z") as Binary;
  const runs: [namespace: string, bytes: number][] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at;
    const first = afterString(bytes, at + SECOND_NAME_AT - 1);
    const length = afterString(bytes, first) - first;
    const hasSameNamespace = (change: number): boolean => {
      const name = afterString(bytes, change + SECOND_NAME_AT - 1);
      for (let i = 0; i < length; i++) if (bytes[name + i] !== bytes[first + i]) return false;
      return true;
    };
    do at += bytes.readInt32LE(at);
    while (at < bytes.length && hasSameNamespace(at));
    runs.push([readField(bytes.subarray(start), "n") as string, at - start]);
  }
  return runs;
}

/** Returns a stored row with its changes replaced by the same number of others. */
export function withChangesInRow(row: Buffer, changes: readonly Buffer[]): Buffer {
  return isChunk(row) ? chunkOf(changes, readField(row, "t")) : Buffer.concat(changes);
}

/** Collects the changes of consecutive statements, and packs them whenever they fill a chunk. */
export class ChangePacker {
  readonly #packed: PreparedChange[] = [];
  #rest: PreparedChange[] = [];
  #restBytes = 0;

  get rows(): PreparedChange[] {
    return this.#packed.concat(this.#rest);
  }

  /** Returns a function that removes these changes and all later ones. */
  add(changes: readonly PreparedChange[]): () => void {
    const rest = this.#rest;
    const before = { packed: this.#packed.length, rest: rest.length, bytes: this.#restBytes };
    for (const change of changes) {
      this.#rest.push(change);
      this.#restBytes += change.row.length;
      if (this.#restBytes < CHUNK_BYTES) continue;
      for (const row of packChanges(this.#rest)) this.#packed.push(row);
      this.#rest = [];
      this.#restBytes = 0;
    }
    return () => {
      this.#packed.length = before.packed;
      rest.length = before.rest;
      this.#rest = rest;
      this.#restBytes = before.bytes;
    };
  }
}
