/**
 * Computes how an operation changes the storage use of namespaces that have quotas. Like
 * shard/frees-space.ts, it inspects the written rows rather than the command name, so it covers
 * every command.
 */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import {
  keyCountPrefix,
  keyCountPrefixEnd,
  keysModelPrefix,
  Keyspace,
} from "../../models/keys/rows.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { StagedWrites } from "../../shard/staged-writes.ts";
import type { WriteSink } from "../../shard/write-overlay.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { LayeredView } from "../../store/layered-view.ts";
import { bucketAndIndexIds, kindOfRow } from "./row-owners.ts";
import type { QuotaRowKind, QuotaOwnerCache } from "./row-owners.ts";

/** The limits on the rows and bytes of deleted ranges that are read per operation. */
const RANGE_ROWS_MAX = 1_000;
const RANGE_BYTES_MAX = 1024 * 1024;

/** An operation's effect on the storage use of one namespace that has quotas. */
export class StorageUsageDelta {
  /** The size change of each row in bytes, which is negative if the row shrinks. */
  readonly rows: [key: Key, bytes: number][] = [];
  bytes = 0;
  /** True if the operation changes more than `rows` lists. */
  isIncomplete = false;
  /**
   * The size change excluding index entries and workflow runs, so that an index build or a run can
   * always finish once started.
   */
  ownBytes = 0;
  /** True if the operation creates a bucket or an index. */
  defines = false;

  /** True if the operation adds data, so that a quota may reject it. */
  get adds(): boolean {
    return this.defines || this.ownBytes > 0;
  }
}

/**
 * Returns a row's size for quota purposes. Documents exclude their key, to match bucket statistics.
 */
export function bytesOfRow(key: Key, value: Uint8Array, kind: QuotaRowKind): number {
  return kind === "document" ? value.length : key.length + value.length;
}

/** Returns the operation's size changes per owner. `before` is the state before the operation. */
export function computeStorageUsageDeltas<Owner>(
  operation: Pick<OperationTransaction, "peek" | "get">,
  before: ReadView,
  owners: QuotaOwnerCache<Owner>,
): ReadonlyMap<Owner, StorageUsageDelta> {
  owners.forgetOld();
  const touched = new WrittenRowCollector(before, owners);
  operation.peek(touched);
  for (const key of touched.rows.keys()) touched.measure(key, operation);
  return touched.changes;
}

/** Returns the size changes of an operation whose staged writes were measured in advance. */
export type StagedUsage<Owner> = (
  operation: Pick<OperationTransaction, "peekUnstaged" | "get">,
) => ReadonlyMap<Owner, StorageUsageDelta>;

/**
 * Measures staged writes in steps. Others may write the same rows before these are applied, so the
 * result is marked as incomplete. Nothing else may use `owners`.
 */
export function* measureStagedWrites<Owner>(
  staged: StagedWrites,
  tip: ReadView,
  owners: QuotaOwnerCache<Owner>,
): Steps<StagedUsage<Owner>> {
  const touched = new WrittenRowCollector(tip, owners);
  const after = new LayeredView(staged.index, [], tip);
  yield* staged.list.replayInSteps(touched);
  yield* forEachInSteps(touched.rows.keys(), (key) => {
    touched.measure(key, after);
    return 0;
  });
  return (operation) => {
    const rest = new WrittenRowCollector(tip, owners);
    for (const [owner, change] of touched.changes) {
      rest.changes.set(
        owner,
        Object.assign(new StorageUsageDelta(), change, {
          rows: change.rows.slice(),
          isIncomplete: true,
        }),
      );
    }
    operation.peekUnstaged(rest);
    for (const key of rest.rows.keys()) if (!touched.rows.has(key)) rest.measure(key, operation);
    return rest.changes;
  };
}

class WrittenRowCollector<Owner> implements WriteSink {
  readonly rows = new Map<
    Key,
    { readonly kind: QuotaRowKind; readonly owners: readonly Owner[] }
  >();
  readonly changes = new Map<Owner, StorageUsageDelta>();
  readonly #before: ReadView;
  readonly #owners: QuotaOwnerCache<Owner>;
  #rangeRows = 0;
  #rangeBytes = 0;

  constructor(before: ReadView, owners: QuotaOwnerCache<Owner>) {
    this.#before = before;
    this.#owners = owners;
  }

  put(key: Key, value: Uint8Array): void {
    const kind = kindOfRow(key);
    if (kind === "namespace") this.#incomplete(this.#owners.noteNamespace(key, value));
    else if (kind === "bucket") this.#putBucket(key, value);
    else if (kind !== undefined) this.#touch(key, kind);
  }

  delete(key: Key): void {
    const kind = kindOfRow(key);
    if (kind === "bucket") this.#incomplete(this.#owners.ofRow(key, kind));
    else if (kind !== undefined && kind !== "namespace") this.#touch(key, kind);
  }

  /** The start key identifies the owner, because only FLUSHALL deletes across namespaces. */
  deleteRange(start: Key, end: Key | undefined): void {
    if (start === keysModelPrefix) return this.#deleteAllKeys();
    const kind = kindOfRow(start);
    if (kind === undefined || kind === "namespace") return;
    const owners = this.#owners.ofRow(start, kind);
    if (owners.length === 0) return;
    if (kind === "bucket" || !this.#touchRange(start, end, kind)) this.#incomplete(owners);
  }

  /** Adds the size change of a touched row, whose new value is in `after`. */
  measure(key: Key, after: Pick<ReadView, "get">): void {
    const { kind, owners } = must(this.rows.get(key));
    const grown = this.#bytesIn(after, key) - this.#bytesIn(this.#before, key);
    if (grown === 0) return;
    for (const change of this.#changesOf(owners)) {
      change.rows.push([key, grown]);
      change.bytes += grown;
      if (kind !== "entry" && kind !== "run") change.ownBytes += grown;
    }
  }

  #deleteAllKeys(): void {
    for (const [row] of this.#before.range(keyCountPrefix, keyCountPrefixEnd)) {
      const { headers } = new Keyspace(readKeyU32(row, keyCountPrefix.length));
      this.#incomplete(this.#owners.ofRow(headers, "data"));
    }
  }

  #changesOf(owners: readonly Owner[]): readonly StorageUsageDelta[] {
    return owners.map((owner) => {
      const change = this.changes.get(owner) ?? new StorageUsageDelta();
      this.changes.set(owner, change);
      return change;
    });
  }

  /**
   * Returns a touched row's size. A damaged row counts as 0, so it can still be replaced or
   * deleted.
   */
  #bytesIn(view: Pick<ReadView, "get">, key: Key): number {
    const { kind = "data", owners = [] } = this.rows.get(key) ?? {};
    try {
      const value = view.get(key);
      return value === undefined ? 0 : bytesOfRow(key, value, kind);
    } catch (error) {
      if (!isCronosError(error, "CORRUPTION")) throw error;
      this.#incomplete(owners);
      return 0;
    }
  }

  #touch(key: Key, kind: QuotaRowKind): void {
    const owners = this.#owners.ofRow(key, kind);
    if (owners.length > 0) this.rows.set(key, { kind, owners });
  }

  /**
   * Marks the rows of a range as touched. Returns false if the range could not be read completely.
   */
  #touchRange(start: Key, end: Key | undefined, kind: QuotaRowKind): boolean {
    try {
      for (const [key, value] of this.#before.range(start, end)) {
        this.#touch(key, kind);
        this.#rangeBytes += value.length;
        if (++this.#rangeRows > RANGE_ROWS_MAX || this.#rangeBytes > RANGE_BYTES_MAX) return false;
      }
      return true;
    } catch (error) {
      if (isCronosError(error, "CORRUPTION")) return false;
      throw error;
    }
  }

  #putBucket(key: Key, value: Uint8Array): void {
    const ids = bucketAndIndexIds(key, value);
    this.#owners.noteBucket(key, ids);
    const old = this.#before.get(key);
    const known = old === undefined ? [] : bucketAndIndexIds(key, old);
    if (ids.every((id) => known.includes(id))) return;
    // Mark the size change as incomplete, because the bucket may have been moved here from another
    // namespace, together with its documents.
    for (const change of this.#incomplete(this.#owners.ofRow(key, "bucket"))) change.defines = true;
  }

  #incomplete(owners: readonly Owner[]): readonly StorageUsageDelta[] {
    const changes = this.#changesOf(owners);
    for (const change of changes) change.isIncomplete = true;
    return changes;
  }
}
