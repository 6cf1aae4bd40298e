/**
 * A read view over key rows that were fetched from their shards. Reading a row that has not been
 * fetched is a *miss*, which is recorded for the next fetch. On a miss, get() returns undefined, so
 * that the reader continues and reveals which other rows it needs; range() throws.
 *
 * Read-ahead grows with the number of fetches for a key, and with the length of a scan. A fetch for
 * very many keys has none, because it would cost more than the round trip that it saves.
 */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix, readKeyBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { COLLECTION_ID_BYTES } from "../../models/keys/header.ts";
import {
  elementRowPrefix,
  fieldRowPrefix,
  headerRowPrefix,
  keysModelPrefix,
} from "../../models/keys/rows.ts";
import type { RangeScanOptions, ReadView, Row } from "../../store/base-tree.ts";
import {
  rowReplyBytes,
  elementsPrefixOfHeader,
  ELEMENT_READ_AHEAD_BYTES,
  rowBytes,
} from "../transactions/key-rows.ts";
import type { RowReply, RowRequest, FetchedRowRange } from "../transactions/key-rows.ts";

const FETCHED_BYTES_MAX = 256 * 1024 * 1024;
const ROW_OVERHEAD_BYTES = 100;
const SCAN_GROWTH = 8;
const READ_AHEAD_KEYS_MAX = 1_000;
const NAMESPACE_END = headerRowPrefix.length + 4;
const missedRange = new Error("The rows of this range are not fetched yet");

/** The fetched field or element rows of one key, that is, all rows except its header. */
interface Body {
  readonly prefix: Key;
  readonly shard: number;
  readonly spans: { start: Key; end: Key; rows: Row[] }[];
  fetches: number;
}

export interface UnfetchedRows {
  /** The keys of the header rows that were read but have not been fetched. */
  readonly names: readonly Key[];
  readonly others: readonly (readonly [shard: number, request: RowRequest])[];
  readonly readsAhead: boolean;
}

/** The prefix that a field or element row shares with the other rows of its key. */
export function elementsPrefixOfRow(row: Key): Key | undefined {
  if (row.startsWith(elementRowPrefix)) return row.slice(0, NAMESPACE_END + COLLECTION_ID_BYTES);
  if (!row.startsWith(fieldRowPrefix)) return undefined;
  return row.slice(0, readKeyBytes(row, NAMESPACE_END).next);
}

export class FetchedRowsView implements ReadView {
  /** The number of stored rows that were fetched. */
  foundRows = 0;
  bytesMax = FETCHED_BYTES_MAX;
  readonly #local: ReadView;
  /** The fetched rows. Null means that the row does not exist. */
  readonly #values = new Map<Key, Uint8Array | null>();
  /**
   * The fetched field or element rows, by row prefix. Fetching a key's header adds its prefix, and
   * headers are read first, so a prefix that is missing here has no rows.
   */
  readonly #bodies = new Map<Key, Body>();
  readonly #missedNames = new Set<Key>();
  readonly #missed = new Map<Body, Map<Key, RowRequest>>();
  #bytes = 0;

  /** `local` serves reads of the rows that do not belong to keys, such as namespace rows. */
  constructor(local: ReadView) {
    this.#local = local;
  }

  get hasMisses(): boolean {
    return this.#missedNames.size + this.#missed.size > 0;
  }

  get(row: Key): Uint8Array | undefined {
    if (!row.startsWith(keysModelPrefix)) return this.#local.get(row);
    const known = this.#values.get(row);
    if (known !== undefined) return known ?? undefined;
    if (row.startsWith(headerRowPrefix)) return void this.#missedNames.add(row);
    const body = this.#bodyOf(row);
    if (body === undefined || spanAt(body, row, false) !== undefined) return undefined;
    const isFirst = !this.#missed.has(body);
    this.#miss(body, row);
    if (!isFirst || this.#missed.size > READ_AHEAD_KEYS_MAX) return undefined;
    const ahead = { bytes: readAhead(body) / 2, isOptional: true };
    const end = keyAfterPrefix(body.prefix) as Key;
    this.#miss(body, { ...ahead, start: body.prefix, end: row, reverse: true });
    this.#miss(body, { ...ahead, start: row, end, reverse: false });
    return undefined;
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    if (!start.startsWith(keysModelPrefix)) return this.#local.range(start, end, options);
    assert(
      end !== undefined && !start.startsWith(headerRowPrefix),
      "A scan must stay within one key",
    );
    const body = this.#bodyOf(start);
    return body === undefined ? [] : this.#scan(body, { start, end }, options);
  }

  /** The shard from which the rows with this prefix are fetched. */
  shardOf(prefix: Key): number | undefined {
    return this.#bodies.get(prefix)?.shard;
  }

  /** Whether the header row was read, and is not fetched yet. */
  isMissed(name: Key): boolean {
    return this.#missedNames.has(name);
  }

  takeMisses(): UnfetchedRows {
    const names = [...this.#missedNames];
    const others = [...this.#missed].flatMap(([body, requests]) => {
      body.fetches++;
      return Array.from(requests.values(), (request) => [body.shard, request] as const);
    });
    this.#missedNames.clear();
    this.#missed.clear();
    return { names, others, readsAhead: names.length <= READ_AHEAD_KEYS_MAX };
  }

  /** Adds a shard's reply to the view. Throws TOO_LARGE if the memory limit is exceeded. */
  add(shard: number, request: RowRequest, answer: RowReply): void {
    const [value, span] = answer;
    this.count(rowReplyBytes(answer) + (span?.rows.length ?? 0) * ROW_OVERHEAD_BYTES);
    this.foundRows += (value === undefined ? 0 : 1) + (span?.rows.length ?? 0);
    if (typeof request === "string") {
      // While a key is moving, two shards are asked for it.
      if (value !== undefined || !this.#values.has(request))
        this.#values.set(request, value ?? null);
      const isHeader = value !== undefined && request.startsWith(headerRowPrefix);
      const prefix = isHeader ? elementsPrefixOfHeader(request, value) : undefined;
      if (prefix !== undefined) this.#bodies.set(prefix, { prefix, shard, spans: [], fetches: 0 });
    }
    if (span === undefined) return;
    const body = this.#bodyOf(span.start);
    if (body !== undefined) addSpan(body, span);
    for (const [row, bytes] of span.rows) this.#values.set(row, bytes);
  }

  /**
   * Counts `bytes` against the memory limit of this view. Throws TOO_LARGE if the limit is
   * exceeded.
   */
  count(bytes: number): void {
    this.#bytes += bytes + ROW_OVERHEAD_BYTES;
    if (this.#bytes <= this.bytesMax) return;
    const text = `A command over several shards must hold at most ${this.bytesMax} bytes`;
    throw new CronosError("TOO_LARGE", `${text}: give its keys the same {hash tag}`);
  }

  clear(): void {
    this.#values.clear();
    this.#bodies.clear();
  }

  *#scan(body: Body, rest: { start: Key; end: Key }, options: RangeScanOptions): Iterable<Row> {
    const { reverse = false, limit = Number.POSITIVE_INFINITY } = options;
    let count = 0;
    let scannedBytes = 0;
    while (rest.start < rest.end && count < limit) {
      const span = spanAt(body, reverse ? rest.end : rest.start, reverse);
      if (span === undefined) {
        const bytes = Math.max(readAhead(body), SCAN_GROWTH * scannedBytes);
        this.#miss(body, { ...rest, reverse, bytes });
        throw missedRange;
      }
      const from = rowsBefore(span, rest.start);
      const to = rowsBefore(span, rest.end);
      for (let n = 0; n < to - from && count < limit; n++, count++) {
        const row = span.rows[reverse ? to - 1 - n : from + n] as Row;
        scannedBytes += rowBytes(row);
        yield row;
      }
      if (reverse) rest.end = span.start;
      else rest.start = span.end;
    }
  }

  #bodyOf(row: Key): Body | undefined {
    return this.#bodies.get(elementsPrefixOfRow(row) ?? "");
  }

  /**
   * Records a read of unfetched rows. For each key, only the first such range in each direction is
   * kept.
   */
  #miss(body: Body, request: RowRequest): void {
    const requests = this.#missed.get(body) ?? new Map<Key, RowRequest>();
    const id = typeof request === "string" ? request : `${request.reverse} ${request.isOptional}`;
    if (!requests.has(id)) requests.set(id, request);
    this.#missed.set(body, requests);
  }
}

function readAhead({ fetches }: Body): number {
  return ELEMENT_READ_AHEAD_BYTES * (fetches + 1) ** 2;
}

/** Joins the parts of a long range, because each read searches the list of ranges. */
function addSpan({ spans }: Body, { start, end, rows }: FetchedRowRange): void {
  const last = spans.at(-1);
  if (last?.end === start) {
    last.end = end;
    for (const row of rows) last.rows.push(row);
  } else if (last?.start === end) {
    last.start = start;
    last.rows = rows.concat(last.rows);
  } else spans.push({ start, end, rows: [...rows] });
}

/** Returns the fetched range of rows in which a scan can continue from `bound`, if any. */
function spanAt({ spans }: Body, bound: Key, reverse: boolean): FetchedRowRange | undefined {
  return spans.findLast(({ start, end }) => {
    return reverse ? start < bound && bound <= end : start <= bound && bound < end;
  });
}

function rowsBefore({ rows }: FetchedRowRange, bound: Key): number {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((rows[middle] as Row)[0] < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
