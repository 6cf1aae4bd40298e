/**
 * Holds the bucket definitions that a shard has received and not yet stored, and divides them into
 * operations of limited size.
 *
 *   receiving  The parts of a snapshot arrive. Changes between them replace earlier rows.
 *   dropping   The stored definitions of dropped namespaces are scanned, and added as deletions.
 *   comparing  The stored definitions are scanned. Unchanged ones leave the inbox, and those that
 *              the snapshot lacks are added as deletions. Only a snapshot is received and compared.
 *   linking    Rows whose old or new definitions share an id are linked.
 *   storing    next() returns some rows, together with all rows that are linked to them.
 *
 * A rename deletes one definition and writes another with the same ids. If they were stored
 * separately, the deletion would drop the bucket's documents. Linked rows are stored together, so
 * each bucket has its old or its new definition, also after a crash between two operations.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { pushToMapList } from "../../base/maps.ts";
import { decodeBucket } from "../../models/documents/bucket.ts";
import { bucketAndIndexIdsOf } from "../../models/documents/placement-rules.ts";
import { bucketDefinitionRange, namespaceIdOfDefinitionKey } from "../../models/documents/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";

/** The number of definitions that a step links, or an operation stores beside their linked ones. */
export const OPERATION_DEFINITIONS_MAX = 256;
const COMPARED_DEFINITIONS_MAX = 2_000;

/** A definition, or its deletion if `row` is undefined. */
export type DefinitionChange = readonly [key: Key, row: Uint8Array | undefined];

const definitions = bucketDefinitionRange();

export class DefinitionInbox {
  readonly #tip: ReadView;
  readonly #rows = new Map<Key, Uint8Array | undefined>();
  /** The keys of `#rows` whose ids are not in `#keyById` yet. */
  readonly #unlinked = new Set<Key>();
  /** For each id, the first key that was found to use it. */
  readonly #keyById = new Map<number, Key>();
  readonly #links = new Map<Key, Key[]>();
  /** For each dropped namespace, the key at which the scan of its stored definitions continues. */
  readonly #dropFrom = new Map<number, Key>();
  #isReceiving = false;
  #compareFrom: Key | undefined;

  constructor(tip: ReadView) {
    this.#tip = tip;
  }

  /** Whether a snapshot has begun, and its last part has not arrived. */
  get isReceiving(): boolean {
    return this.#isReceiving;
  }

  /** Whether next() must be called again. */
  get hasWork(): boolean {
    if (this.#isReceiving) return false;
    return this.#compareFrom !== undefined || this.#rows.size + this.#dropFrom.size > 0;
  }

  beginSnapshot(): void {
    this.#clear();
    this.#dropFrom.clear();
    this.#isReceiving = true;
  }

  endSnapshot(): void {
    this.#isReceiving = false;
    this.#compareFrom = definitions.start;
  }

  add([key, row]: DefinitionChange): void {
    this.#rows.set(key, row);
    this.#unlinked.add(key);
  }

  /** Deletes all definitions of a namespace, except those that are added later. */
  dropNamespace(namespaceId: number): void {
    for (const [key, row] of this.#rows) {
      if (row !== undefined && namespaceIdOfDefinitionKey(key) === namespaceId)
        this.add([key, undefined]);
    }
    this.#dropFrom.set(namespaceId, bucketDefinitionRange(namespaceId).start);
  }

  /** Does one step of dropping, comparing and linking. Returns false if more steps are needed. */
  prepare(): boolean {
    return this.#isReceiving || (this.#dropSome() && this.#compareSome() && this.#linkSome());
  }

  /** Returns the rows for the next operation. Until the phase of storing, there are none. */
  next(): DefinitionChange[] {
    if (this.#isReceiving || !this.prepare()) return [];
    const keys = new Set<Key>();
    for (const key of this.#rows.keys()) {
      if (keys.size >= OPERATION_DEFINITIONS_MAX) break;
      if (!keys.has(key)) for (const linked of this.#groupOf(key)) keys.add(linked);
    }
    return [...keys].filter((key) => this.#rows.has(key)).map((key) => [key, this.#rows.get(key)]);
  }

  /** Removes the result of next(), which has been stored. */
  remove(stored: readonly DefinitionChange[]): void {
    for (const [key] of stored) this.#rows.delete(key);
    if (this.#rows.size === 0) this.#clear();
  }

  #clear(): void {
    for (const each of [this.#rows, this.#unlinked, this.#keyById, this.#links]) each.clear();
  }

  /**
   * Returns whether all dropped namespaces have been scanned. No row may leave the inbox before that,
   * because the scan would delete a definition that has arrived after the drop.
   */
  #dropSome(): boolean {
    const [first] = this.#dropFrom;
    if (first === undefined) return true;
    const [namespaceId, from] = first;
    const scan = new TombstoneLimitedScan(from, bucketDefinitionRange(namespaceId).end);
    const page = [...scan.rows(this.#tip, COMPARED_DEFINITIONS_MAX)];
    for (const [key] of page) if (!this.#rows.has(key)) this.add([key, undefined]);
    const next = page.length < COMPARED_DEFINITIONS_MAX ? scan.next : `${page.at(-1)?.[0]}\0`;
    if (next === undefined) this.#dropFrom.delete(namespaceId);
    else this.#dropFrom.set(namespaceId, next);
    return this.#dropFrom.size === 0;
  }

  /** Returns whether the comparison is complete. */
  #compareSome(): boolean {
    if (this.#compareFrom === undefined) return true;
    const limit = COMPARED_DEFINITIONS_MAX;
    const page = [...this.#tip.range(this.#compareFrom, definitions.end, { limit })];
    for (const [key, stored] of page) {
      const received = this.#rows.get(key);
      if (received === undefined) this.add([key, undefined]);
      else if (Buffer.compare(received, stored) === 0) {
        this.#rows.delete(key);
        this.#unlinked.delete(key);
      }
    }
    this.#compareFrom = page.length < limit ? undefined : `${page.at(-1)?.[0]}\0`;
    return this.#compareFrom === undefined;
  }

  /** Returns whether all rows are linked. */
  #linkSome(): boolean {
    let left = OPERATION_DEFINITIONS_MAX;
    for (const key of this.#unlinked) {
      if (left-- === 0) return false;
      for (const id of [this.#tip.get(key), this.#rows.get(key)].flatMap(idsOf)) {
        const other = this.#keyById.get(id);
        if (other === undefined) this.#keyById.set(id, key);
        else if (other !== key) {
          pushToMapList(this.#links, key, other);
          pushToMapList(this.#links, other, key);
        }
      }
      this.#unlinked.delete(key);
    }
    return true;
  }

  /** The result can have keys that were stored earlier, through which two others are linked. */
  #groupOf(key: Key): Set<Key> {
    const group = new Set([key]);
    for (const member of group) for (const other of this.#links.get(member) ?? []) group.add(other);
    return group;
  }
}

function idsOf(row: Uint8Array | undefined): readonly number[] {
  return row === undefined ? [] : bucketAndIndexIdsOf(decodeBucket(asBuffer(row), 0, ""));
}
