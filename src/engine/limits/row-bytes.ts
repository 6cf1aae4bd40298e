/**
 * Measures the size of the counted rows (row-owners.ts) of a namespace and its descendants. The
 * rows are scanned once, in steps; after that, each operation reports its size change. They are
 * rescanned only after an operation whose change is unknown, such as deleting a large range.
 *
 *   due ── step() ──> reading ── step() … ──> exact ── measureAgain() ──> due
 *
 * The scan runs in key order while writes continue. A change to a row already scanned is added to
 * the sum, and any other change is seen when the scan gets there. So no snapshot has to pin disk
 * space.
 */
import { isDeepStrictEqual } from "node:util";
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import {
  bindingRowPrefix,
  bucketDefinitionRange,
  documentRowPrefix,
  indexEntryPrefix,
  rowRangeOfPrefix,
  vectorRowPrefix,
} from "../../models/documents/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import { namespaceAndDatabaseIdRanges } from "../../models/namespaces/databases.ts";
import { subtreeNamespaceIds } from "../../models/namespaces/namespaces.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { WriteOutcomeListener } from "../../shard/write-usage.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { StorageUsageDelta } from "./row-changes.ts";
import { bucketAndIndexIds, countsBucketDefinitions } from "./row-owners.ts";
import { encodeKeyU32 } from "../../base/key.ts";
import { consumerRowPrefixes, meteredTopicRowPrefixes } from "../../models/events/topics/rows.ts";
import { sharedRowRanges, sharesOfRow } from "./shared-rows.ts";
import type { RowShare } from "./shared-rows.ts";
import type { TopicPlacement } from "./topic-usage-meter.ts";

/** The maximum rows and bytes that one scan step reads. Either takes about a millisecond. */
const STEP_ROWS = 1_000;
const STEP_BYTES = 1024 * 1024;
/** Opening a range costs as much as reading this many rows. */
const RANGE_ROWS = 5;

interface MeteredRange {
  readonly start: Key;
  readonly end: Key;
  /** Set for a bucket's documents, whose size is read from the bucket's statistics instead. */
  readonly bucketId?: number;
  /** Set for rows that namespaces share. */
  readonly isOwn?: (share: RowShare) => boolean;
}

interface Reading {
  /** The ranges left to scan, in reverse order. */
  readonly parts: MeteredRange[];
  /** The scan position. Rows before this key are included in `bytes`. */
  next: Key;
  bytes: number;
}

export class RowStorageMeter {
  /** The measured size. During a rescan, it is the previous result plus the changes since. */
  bytes = 0;
  readonly #shard: Pick<Shard, "tip">;
  /** The path of a namespace with everything in it, or a keyspace alone. */
  readonly #scope: string | Keyspace;
  #isStale = true;
  #topics: TopicPlacement = new Map();
  #reading: Reading | undefined;
  #steps = 0;

  constructor(shard: Pick<Shard, "tip">, scope: string | Keyspace) {
    this.#shard = shard;
    this.#scope = scope;
  }

  get isDue(): boolean {
    return this.#isStale || this.#reading !== undefined;
  }

  measureAgain(): void {
    this.#isStale = true;
  }

  /** Forgets the size and any scan in progress, so that the size is too low until it is exact. */
  restart(): void {
    this.bytes = 0;
    this.#isStale = true;
    this.#reading = undefined;
  }

  /** Adds an estimate of a change that add() could not count, at the row `key`. */
  estimate(key: Key, bytes: number): void {
    this.#count({ rows: [[key, bytes]], bytes, isIncomplete: true }, 1);
  }

  /**
   * Sets the namespace's topics. A change causes a rescan, because a
   * topic is not in the catalog while its rows are deleted, or copied from another shard.
   */
  setTopics(topics: TopicPlacement): void {
    if (topics === this.#topics) return;
    this.#isStale ||= !isDeepStrictEqual(topics, this.#topics);
    this.#topics = topics;
  }

  /** Runs the first step of a due scan immediately. A small namespace needs only that step. */
  begin(): void {
    if (!this.#isStale || this.#reading !== undefined) return;
    try {
      this.step();
    } catch (error) {
      // Ignore corruption here, because the next background step hits it again and logs it.
      if (!isCronosError(error, "CORRUPTION")) throw error;
    }
  }

  /**
   * Accounts for an operation that is about to be applied. A prepared transaction, which counts
   * from now on, reports its outcome to the returned function.
   */
  add(change: StorageUsageDelta): WriteOutcomeListener {
    const steps = this.#steps;
    this.#count(change, 1);
    return (isApplied) => {
      // A scan since then has not seen the rows.
      if (this.#steps !== steps) this.measureAgain();
      else if (!isApplied) this.#count(change, -1);
    };
  }

  #count(change: Pick<StorageUsageDelta, "rows" | "bytes" | "isIncomplete">, sign: 1 | -1): void {
    const { rows, bytes, isIncomplete } = change;
    // A negative sum shows that the estimate was too low.
    this.#isStale ||= isIncomplete || this.bytes + sign * bytes < 0;
    this.bytes = Math.max(0, this.bytes + sign * bytes);
    const reading = this.#reading;
    if (reading === undefined) return;
    for (const [key, grown] of rows) if (key < reading.next) reading.bytes += sign * grown;
  }

  step(): void {
    this.#steps++;
    const { tip } = this.#shard;
    if (this.#reading === undefined) {
      const scope = this.#scope;
      const isPath = typeof scope === "string";
      const parts = isPath
        ? meteredRangesOf(tip, scope, this.#topics.keys())
        : scope.ranges.toReversed();
      this.#reading = { parts, next: "", bytes: 0 };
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

function meteredRangesOf(view: ReadView, path: string, topics: Iterable<number>): MeteredRange[] {
  const idRanges = subtreeNamespaceIds(view, path).flatMap(namespaceAndDatabaseIdRanges);
  const isOwn = ([namespace]: RowShare): boolean =>
    typeof namespace === "string"
      ? namespace === path || namespace.startsWith(`${path}.`)
      : idRanges.some(([first, last]) => first <= namespace && namespace <= last);
  const parts = topicRanges(topics).concat(sharedRowRanges.map((range) => ({ ...range, isOwn })));
  for (const [first, last] of idRanges) {
    const ends = dataRanges(last).map(({ end }) => end);
    parts.push(...dataRanges(first).map(({ start }, at) => ({ start, end: ends[at] as Key })));
    const buckets = {
      start: bucketDefinitionRange(first).start,
      end: bucketDefinitionRange(last).end,
    };
    if (countsBucketDefinitions(view)) parts.push(buckets);
    for (const [key, value] of view.range(buckets.start, buckets.end)) {
      const [bucketId = 0, ...indexIds] = bucketAndIndexIds(key, value);
      parts.push({ ...rowRangeOfPrefix(documentRowPrefix(bucketId)), bucketId });
      const heads = indexIds.flatMap((each) => [indexEntryPrefix(each), vectorRowPrefix(each)]);
      parts.push(...heads.map(rowRangeOfPrefix));
    }
  }
  return parts.sort((a, b) => (a.start < b.start ? 1 : -1));
}

/** Topics with consecutive ids share their ranges. */
function topicRanges(ids: Iterable<number>): MeteredRange[] {
  const spans: { first: number; end: number }[] = [];
  for (const id of [...ids].sort((a, b) => a - b)) {
    const last = spans.at(-1);
    if (last?.end === id) last.end++;
    else spans.push({ first: id, end: id + 1 });
  }
  return [...consumerRowPrefixes, ...meteredTopicRowPrefixes].flatMap((prefix) =>
    spans.map(({ first, end }) => ({
      start: prefix + encodeKeyU32(first),
      end: prefix + encodeKeyU32(end),
    })),
  );
}

function dataRanges(namespaceId: number): MeteredRange[] {
  const bindings = rowRangeOfPrefix(bindingRowPrefix + encodeKeyU32(namespaceId));
  return [...new Keyspace(namespaceId).ranges, new ZMapKeyspace(namespaceId), bindings];
}

/** Scans rows for one step. Returns true once the scan is complete. */
function readSome(view: ReadView, reading: Reading): boolean {
  let rows = 0;
  let bytes = 0;
  for (let part = reading.parts.at(-1); part !== undefined; part = reading.parts.at(-1)) {
    if (rows >= STEP_ROWS) return false;
    rows += RANGE_ROWS;
    if (part.bucketId !== undefined) {
      reading.bytes += readBucketTotals(view, part.bucketId).bytes;
    } else {
      const start = reading.next > part.start ? reading.next : part.start;
      for (const [key, value] of view.range(start, part.end)) {
        if (part.isOwn === undefined) reading.bytes += key.length + value.length;
        else
          for (const [, own] of sharesOfRow(view, [key, value]).filter(part.isOwn))
            reading.bytes += own;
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
