/**
 * The bytes of the keys, ordered maps and documents in a namespace and below it. They are read
 * once, in steps; from then on each operation tells what it changes. They are read again only after
 * one that cannot tell, such as the deletion of a large range.
 *
 *   due ── step() ──> reading ── step() … ──> exact ── measureAgain() ──> due
 *
 * Rows are read in the order of their keys while writes go on: a change behind the place of reading
 * is added to the sum, one before it will be read. So no snapshot keeps disk space in use.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { figuresOf } from "../../models/documents/figures.ts";
import {
  bucketsOf,
  documentsHead,
  entriesHead,
  rangeOf,
  vectorsHead,
} from "../../models/documents/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import { idSpans } from "../../models/namespaces/databases.ts";
import { namespaceIdsFrom } from "../../models/namespaces/namespaces.ts";
import { ZSpace } from "../../models/zmap/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { RowChange } from "./row-changes.ts";
import { idsOfBucket } from "./row-owners.ts";

/** A step ends with one of these: about a millisecond. */
const STEP_ROWS = 1_000;
const STEP_BYTES = 1024 * 1024;
/** Beginning a range takes as long as reading so many rows. */
const RANGE_ROWS = 5;

interface Part {
  readonly start: Key;
  readonly end: Key;
  /** The range has its documents, whose bytes it knows. */
  readonly bucketId?: number;
}

interface Reading {
  /** The next one is the last. */
  readonly parts: Part[];
  /** Rows before it are in `bytes`. */
  next: Key;
  bytes: number;
}

export class RowBytes {
  /** While they are read again: the last result, with the changes since. */
  bytes = 0;
  readonly #shard: Pick<Shard, "tip">;
  readonly #path: string;
  #isStale = true;
  #reading: Reading | undefined;

  constructor(shard: Pick<Shard, "tip">, path: string) {
    this.#shard = shard;
    this.#path = path;
  }

  get isDue(): boolean {
    return this.#isStale || this.#reading !== undefined;
  }

  measureAgain(): void {
    this.#isStale = true;
  }

  /** Takes the first step now, if one is due: for a small namespace that is the only one. */
  begin(): void {
    if (!this.#isStale || this.#reading !== undefined) return;
    try {
      this.step();
    } catch (error) {
      // The next step meets it again, and tells the operator.
      if (!isCronosError(error, "CORRUPTION")) throw error;
    }
  }

  /** An operation is about to become part of the tip. */
  add({ rows, bytes, isIncomplete }: RowChange): void {
    this.bytes = Math.max(0, this.bytes + bytes);
    this.#isStale ||= isIncomplete;
    const reading = this.#reading;
    if (reading === undefined) return;
    for (const [key, grown] of rows) if (key < reading.next) reading.bytes += grown;
  }

  step(): void {
    const { tip } = this.#shard;
    if (this.#reading === undefined) {
      this.#reading = { parts: partsOf(tip, this.#path), next: "", bytes: 0 };
      this.#isStale = false;
    }
    const reading = this.#reading;
    if (readSome(tip, reading)) {
      this.#reading = undefined;
      this.bytes = reading.bytes;
    } else {
      this.bytes = Math.max(this.bytes, reading.bytes);
    }
  }
}

function partsOf(view: ReadView, path: string): Part[] {
  const parts: Part[] = [];
  for (const [first, last] of namespaceIdsFrom(view, path).flatMap(idSpans)) {
    const ends = dataRanges(last).map(({ end }) => end);
    parts.push(...dataRanges(first).map(({ start }, at) => ({ start, end: ends[at] as Key })));
    for (const [key, value] of view.range(bucketsOf(first).start, bucketsOf(last).end)) {
      const [bucketId = 0, ...indexIds] = idsOfBucket(key, value);
      parts.push({ ...rangeOf(documentsHead(bucketId)), bucketId });
      const heads = indexIds.flatMap((each) => [entriesHead(each), vectorsHead(each)]);
      parts.push(...heads.map(rangeOf));
    }
  }
  return parts.sort((a, b) => (a.start < b.start ? 1 : -1));
}

function dataRanges(namespaceId: number): Part[] {
  return [...new Keyspace(namespaceId).ranges, new ZSpace(namespaceId)];
}

/** Returns whether all is read. */
function readSome(view: ReadView, reading: Reading): boolean {
  let rows = 0;
  let bytes = 0;
  for (let part = reading.parts.at(-1); part !== undefined; part = reading.parts.at(-1)) {
    if (rows >= STEP_ROWS) return false;
    rows += RANGE_ROWS;
    if (part.bucketId !== undefined) {
      reading.bytes += figuresOf(view, part.bucketId).bytes;
    } else {
      const start = reading.next > part.start ? reading.next : part.start;
      for (const [key, value] of view.range(start, part.end)) {
        reading.bytes += key.length + value.length;
        reading.next = `${key}\0`;
        bytes += value.length;
        if (++rows >= STEP_ROWS || bytes >= STEP_BYTES) return false;
      }
    }
    reading.next = part.end;
    reading.parts.pop();
  }
  return true;
}
