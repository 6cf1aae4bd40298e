/**
 * Computes how an operation changes the storage use of namespaces that have quotas. Like
 * shard/frees-space.ts, it inspects the written rows rather than the command name, so it covers
 * every command.
 */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { keyAfterPrefix, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { eventsPrefix } from "../../models/events/topics/rows.ts";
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
import type { Growth } from "./overdraft.ts";
import {
  bucketAndIndexIds,
  bucketSettingsBytes,
  countsBucketDefinitions,
  explicitBucketAndIndexIds,
  kindOfRow,
} from "./row-owners.ts";
import type { QuotaRowKind, QuotaOwnerCache } from "./row-owners.ts";
import { sharedBatchTable } from "../../models/events/results/batch-rows.ts";
import { sharesOfRow } from "./shared-rows.ts";

const eventAndHistoryKinds: ReadonlySet<QuotaRowKind> = new Set([
  "consumer",
  "work",
  "batch",
  "change",
  "topic",
]);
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
   * The size change of keys, maps, documents and consumers. It excludes index entries and the rows
   * of events and runs, so that work can always finish once it has started.
   */
  ownBytes = 0;
  /** The part of `ownBytes` that defines groups and webhooks. */
  consumerBytes = 0;
  /** The part of `bytes` that is change history. */
  historyBytes = 0;
  /** True if the operation inserts or updates a document. */
  putsDocuments = false;
  /** True if the operation creates a bucket or an index, or enlarges a bucket's settings. */
  defines = false;

  /** True if the operation adds data, so that a quota may reject it. */
  get adds(): boolean {
    return this.defines || this.ownBytes > 0;
  }

  /**
   * `declared` is what the operation has passed to Transaction.consume(). The history of inserts and
   * updates is new data, even if no document grows. That of deletions alone is never rejected.
   */
  growth(declared: number | undefined, postponedHistoryBytes = 0): Growth {
    const history = this.putsDocuments ? Math.max(0, this.historyBytes) + postponedHistoryBytes : 0;
    const consumes =
      declared !== undefined || this.consumerBytes > 0 || (history > 0 && this.ownBytes < 0);
    return {
      bytes: this.bytes + (this.putsDocuments ? postponedHistoryBytes : 0),
      ownBytes: this.ownBytes + history,
      consumedBytes: consumes
        ? (declared ?? 0) + Math.max(0, this.consumerBytes) + history
        : undefined,
      defines: this.defines,
    };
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
  owners.forgetNotedBuckets();
  const touched = new WrittenRowCollector(before, owners);
  operation.peek(touched);
  for (const key of touched.rows.keys()) touched.measure(key, operation);
  return touched.changes;
}

/**
 * Works like computeStorageUsageDeltas() for an operation whose keys and documents are counted
 * elsewhere. A prepared transaction writes its events and its history only when it finishes.
 */
export function computeAdmittedUsageDeltas<Owner>(
  operation: Pick<OperationTransaction, "peek" | "peekUnstaged" | "get" | "staged">,
  before: ReadView,
  owners: QuotaOwnerCache<Owner>,
): ReadonlyMap<Owner, StorageUsageDelta> {
  const touched = new WrittenRowCollector(before, owners, (kind) => eventAndHistoryKinds.has(kind));
  const cursor = operation.staged?.index.openCursor(false);
  cursor?.seek({ start: eventsPrefix, end: keyAfterPrefix(eventsPrefix) });
  if (cursor?.key === undefined) operation.peekUnstaged(touched);
  else operation.peek(touched);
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
  readonly #isWanted: (kind: QuotaRowKind) => boolean;
  #rangeRows = 0;
  #rangeBytes = 0;

  constructor(
    before: ReadView,
    owners: QuotaOwnerCache<Owner>,
    isWanted = (kind: QuotaRowKind) => owners.hasStorageQuotas || !eventAndHistoryKinds.has(kind),
  ) {
    this.#before = before;
    this.#owners = owners;
    this.#isWanted = isWanted;
  }

  put(key: Key, value: Uint8Array): void {
    const kind = this.#kindOf(key);
    if (kind === "namespace") this.#incomplete(this.#owners.noteNamespace(key, value));
    else if (kind === "bucket") this.#putBucket(key, value);
    else if (kind !== undefined && kind !== "topic") this.#touch(key, kind);
  }

  delete(key: Key): void {
    const kind = this.#kindOf(key);
    if (kind === "bucket") this.#touchBucket(key);
    if (kind === "bucket" || kind === "topic") this.#incomplete(this.#owners.ofRow(key, kind));
    else if (kind !== undefined && kind !== "namespace") this.#touch(key, kind);
  }

  /** The start key identifies the owner, except for FLUSHALL and the pruning of the history. */
  deleteRange(start: Key, end: Key | undefined): void {
    if (start === keysModelPrefix && this.#isWanted("data")) return this.#deleteAllKeys();
    const kind = this.#kindOf(start);
    if (kind === undefined || kind === "namespace" || kind === "topic") return;
    if (kind === "change") return void this.#touchRange(start, end, kind);
    const owners = start.startsWith(sharedBatchTable)
      ? [...this.#sharesIn(this.#before, start).keys()]
      : this.#owners.ofRow(start, kind);
    if (owners.length === 0) return;
    if (kind === "bucket" || !this.#touchRange(start, end, kind)) this.#incomplete(owners);
  }

  /** Adds the size change of a touched row, whose new value is in `after`. */
  measure(key: Key, after: Pick<ReadView, "get">): void {
    const { kind, owners } = must(this.rows.get(key));
    if (isShared(kind)) return this.#measureShared(key, after, kind);
    const bytes = this.#bytesIn(after, key);
    const grown = bytes - this.#bytesIn(this.#before, key);
    const isDocumentPut = kind === "document" && bytes > 0;
    if (grown === 0 && !isDocumentPut) return;
    for (const change of this.#changesOf(owners)) {
      change.putsDocuments ||= isDocumentPut;
      change.rows.push([key, grown]);
      change.bytes += grown;
      if (kind !== "entry" && kind !== "work" && kind !== "bucket") change.ownBytes += grown;
      if (kind === "consumer") change.consumerBytes += grown;
    }
  }

  #kindOf(key: Key): QuotaRowKind | undefined {
    const kind = kindOfRow(key);
    return kind !== undefined && this.#isWanted(kind) ? kind : undefined;
  }

  #measureShared(key: Key, after: Pick<ReadView, "get">, kind: QuotaRowKind): void {
    const shares = this.#sharesIn(after, key);
    for (const [owner, bytes] of this.#sharesIn(this.#before, key))
      shares.set(owner, (shares.get(owner) ?? 0) - bytes);
    for (const [owner, grown] of shares) {
      const change = must(this.#changesOf([owner])[0]);
      change.rows.push([key, grown]);
      change.bytes += grown;
      if (kind === "change") change.historyBytes += grown;
    }
  }

  /** Returns each owner's bytes of a shared row. A damaged row has no owner. */
  #sharesIn(view: Pick<ReadView, "get">, key: Key): Map<Owner, number> {
    const shares = new Map<Owner, number>();
    try {
      const value = view.get(key);
      for (const share of value === undefined ? [] : sharesOfRow(view, [key, value])) {
        for (const owner of this.#owners.ofShare(share))
          shares.set(owner, (shares.get(owner) ?? 0) + share[1]);
      }
    } catch (error) {
      if (!isCronosError(error, "CORRUPTION")) throw error;
    }
    return shares;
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
    const owners = isShared(kind) ? [] : this.#owners.ofRow(key, kind);
    if (owners.length > 0 || isShared(kind)) this.rows.set(key, { kind, owners });
  }

  /**
   * Marks the rows of a range as touched. Returns false if the range could not be read completely.
   */
  #touchRange(start: Key, end: Key | undefined, kind: QuotaRowKind): boolean {
    try {
      for (const [key, value] of this.#before.range(start, end)) {
        this.#touch(key, kind);
        // The history is pruned in batches, and a rescan would be needed for every namespace.
        if (kind === "change") continue;
        this.#rangeBytes += value.length;
        if (++this.#rangeRows > RANGE_ROWS_MAX || this.#rangeBytes > RANGE_BYTES_MAX) return false;
      }
      return true;
    } catch (error) {
      if (isCronosError(error, "CORRUPTION")) return false;
      throw error;
    }
  }

  #touchBucket(key: Key): void {
    if (countsBucketDefinitions(this.#before)) this.#touch(key, "bucket");
  }

  #putBucket(key: Key, value: Uint8Array): void {
    const ids = bucketAndIndexIds(key, value);
    this.#owners.noteBucket(key, ids);
    this.#touchBucket(key);
    const old = this.#before.get(key);
    if (old !== undefined && bucketSettingsBytes(key, value) > bucketSettingsBytes(key, old))
      for (const change of this.#changesOf(this.#owners.ofRow(key, "bucket")))
        change.defines = true;
    const known = old === undefined ? [] : bucketAndIndexIds(key, old);
    if (ids.every((id) => known.includes(id))) return;
    // Mark the size change as incomplete, because the bucket may have been moved here from another
    // namespace, together with its documents.
    const changes = this.#incomplete(this.#owners.ofRow(key, "bucket"));
    // The index on collated ids is added by an upgrade, which a quota must not prevent.
    if (explicitBucketAndIndexIds(key, value).every((id) => known.includes(id))) return;
    for (const change of changes) change.defines = true;
  }

  #incomplete(owners: readonly Owner[]): readonly StorageUsageDelta[] {
    const changes = this.#changesOf(owners);
    for (const change of changes) change.isIncomplete = true;
    return changes;
  }
}

function isShared(kind: QuotaRowKind): boolean {
  return kind === "batch" || kind === "change";
}
