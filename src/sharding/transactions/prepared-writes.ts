/**
 * Encodes a prepared transaction's writes as the value of a row, and applies them once it has
 * committed.
 *
 * Its keys, entries and documents stay locked until then, so its mutations remain valid. Only the
 * counts of keys and documents can change meanwhile, so they are stored as differences. All other
 * effects are stored as calls that run when the writes are applied.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import type { ShardTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, readKeyU32 } from "../../base/key.ts";
import type { Steps } from "../../base/steps.ts";
import { MutationArena } from "../../log/mutation-arena.ts";
import { decodeMutations, decodeMutationsInSteps } from "../../log/mutation-codec.ts";
import { addToBucketTotals, readBucketTotals } from "../../models/documents/bucket-totals.ts";
import {
  bucketIdOfTotalsKey,
  bucketTotalsKey,
  bucketTotalsPrefix,
} from "../../models/documents/rows.ts";
import { decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { addToKeyCounts, decodeKeyCounts } from "../../models/keys/keys.ts";
import type { KeyWatcher } from "../../models/keys/keys.ts";
import {
  keyCountPrefix,
  expiryPrefix,
  Keyspace,
  decodeExpiryRowKey,
} from "../../models/keys/rows.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import { LongCommitError } from "../../shard/sliced-operations.ts";
import type { StagedWrites } from "../../shard/staged-writes.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { WriteOverlay } from "../../shard/write-overlay.ts";
import type { WriteSink } from "../../shard/write-overlay.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { KeyLock, KeyLockRequest } from "../locks/key-locks.ts";
import type { DocumentReadWriteSet, StoredReadWriteSet } from "../locks/document-read-write-set.ts";

const LENGTH_BYTES = 4;
const STEP_NAMES = 1_000;
const NAMES_END = Buffer.from("]}}");

type CountChange = readonly [namespaceId: number, keys: number, timed: number];
type StatisticsChange = readonly [bucketId: number, documents: number, bytes: number];
type Call = readonly [kind: string, argument: Uint8Array];
type CallGroup = readonly [kind: string, args: Buffer[]];

export interface PreparedTransactionHeader {
  /** The commit-point shard, whose own commit decides whether the transaction is committed. */
  readonly decider: number;
  readonly lock: KeyLockRequest;
  /**
   * The changes to key counts. It is absent if all keys are locked, and the mutations then contain
   * the final counts.
   */
  readonly counts?: readonly CountChange[];
  readonly held?: StoredReadWriteSet;
  readonly figures?: readonly StatisticsChange[];
  /**
   * The kind and argument size of each call that Transaction.atFinish() has deferred until the
   * writes are applied. The arguments are stored between this header and the mutations.
   */
  readonly calls?: readonly (readonly [kind: string, bytes: number])[];
}

/** The part of a prepared transaction's mutations that can be applied without decoding it. */
export interface StagedPreparedWrites {
  readonly writes: StagedWrites;
  /** The number of bytes of the mutations that precede the part. */
  readonly offset: number;
  /** The number of bytes of the mutations that the part replaces. */
  readonly bytes: number;
  /** The earliest time at which one of its keys expires, or Infinity. */
  readonly expiresAt: number;
}

class DryRunOperation extends OperationTransaction {
  readonly calls: Call[] = [];
  readonly preparations: CommitPreparation[] = [];
  /** The staged writes, unless they include counts, which must be applied as differences. */
  reusable: StagedPreparedWrites | undefined;
  #arena: MutationArena | undefined;

  override begin(arena: MutationArena, now: ShardTimeMs): void {
    super.begin(arena, now);
    this.#arena = arena;
  }

  override applyStaged(writes: StagedWrites): void {
    const offset = must(this.#arena).byteLength;
    super.applyStaged(writes);
    const hasCounts = [keyCountPrefix, bucketTotalsPrefix].some(
      (prefix) => firstRow(writes, prefix, "any") !== undefined,
    );
    const expiry = firstRow(writes, expiryPrefix, "put");
    const expiresAt =
      expiry === undefined ? Number.POSITIVE_INFINITY : decodeExpiryRowKey(expiry).at;
    const bytes = writes.arena.byteLength;
    this.reusable = hasCounts ? undefined : { writes, offset, bytes, expiresAt };
    this.onUndone(() => (this.reusable = undefined));
  }

  /** Works like peek(), but may leave out writes that are not counts. */
  peekCounts(sink: WriteSink): void {
    if (this.reusable === undefined) this.peek(sink);
    else this.peekUnstaged(sink);
  }

  atFinish(kind: string, argument: Uint8Array): void {
    this.calls.push([kind, argument]);
    this.onUndone(() => this.calls.pop());
  }

  prepareFinish(preparation: CommitPreparation): void {
    this.preparations.push(preparation);
  }
}

/** Returns the first row with the prefix that the staged writes put, or put or delete. */
function firstRow({ index }: StagedWrites, prefix: Key, kind: "put" | "any"): Key | undefined {
  const cursor = index.openCursor(false);
  cursor.seek({ start: prefix, end: keyAfterPrefix(prefix) });
  if (kind === "put") while (cursor.key !== undefined && cursor.value === null) cursor.advance();
  return cursor.key;
}

/**
 * The result of a trial run: an operation whose writes were recorded but not applied to the shard.
 */
export interface DryRunResult {
  readonly operation: DryRunOperation;
  readonly mutations: readonly Uint8Array[];
}

/**
 * Runs operations without applying their writes. Successive runs share arena memory, as a shard's
 * batches do.
 */
export class DryRunExecutor {
  readonly #stamp: () => Uint8Array;
  /** The memory for the next run. It is undefined while a run uses it. */
  #arena: MutationArena | undefined;

  constructor(stamp: () => Uint8Array = noStamp) {
    this.#stamp = stamp;
  }

  run(now: ShardTimeMs, view: ReadView, run: (tx: OperationTransaction) => void): DryRunResult {
    const started = this.begin(now, view);
    try {
      run(started.operation);
      return started.result();
    } catch (error) {
      if (error instanceof LongCommitError) started.operation.undo();
      throw error;
    } finally {
      started.release();
    }
  }

  /** Starts a run that may pause. Other runs get their own memory until release() is called. */
  begin(now: ShardTimeMs, view: ReadView) {
    const arena = this.#arena ?? new MutationArena();
    this.#arena = undefined;
    const operation = new DryRunOperation(view, Number.POSITIVE_INFINITY, this.#stamp);
    operation.begin(arena, now);
    return {
      operation,
      result: (): DryRunResult => {
        operation.checkEnd();
        return { operation, mutations: arena.chunks() };
      },
      release: (): void => void (this.#arena = arena.next()),
    };
  }
}

function noStamp(): never {
  throw new RangeError("Keys have no stamps");
}

/** The elements of the JSON array of a lock's names, in parts. */
export interface EncodedLockNames {
  readonly nameSet: ReadonlySet<Key>;
  /** A lock can gain names, but never loses any. */
  readonly count: number;
  readonly parts: readonly Buffer[];
}

export function* encodeLockNames(nameSet: ReadonlySet<Key>): Steps<EncodedLockNames> {
  const names = [...nameSet];
  const parts: Buffer[] = [];
  for (let at = 0; at < names.length; at += STEP_NAMES) {
    if (at > 0) yield;
    const elements = JSON.stringify(names.slice(at, at + STEP_NAMES)).slice(1, -1);
    parts.push(Buffer.from(at === 0 ? elements : `,${elements}`));
  }
  return { nameSet, count: names.length, parts };
}

interface About extends Pick<PreparedTransactionHeader, "decider"> {
  readonly lock: KeyLockRequest & Partial<Pick<KeyLock, "nameSet">>;
  readonly footprint?: DocumentReadWriteSet;
  /** It is used if it still has the names of the lock. */
  readonly encodedNames?: EncodedLockNames | undefined;
}

/** What applying the writes needs from the header of their row. */
export type PreparedEffects = Pick<PreparedTransactionHeader, "counts" | "figures" | "calls">;

/** Returns the row in parts, so that the caller can copy them to their place at once. */
export function encodePreparedWrites(
  about: About,
  trial: DryRunResult,
  tip: ReadView,
): { readonly parts: readonly Uint8Array[]; readonly effects: PreparedEffects } {
  const { decider, lock } = about;
  const { names, isWrite } = lock;
  const counts = names && countChanges(trial.operation, tip);
  const { calls } = trial.operation;
  const held = about.footprint?.isEmpty === false ? about.footprint : undefined;
  const effects: PreparedEffects = {
    ...(counts && { counts }),
    ...(held && { figures: statisticsChanges(trial.operation, tip) }),
    ...(calls.length > 0 && { calls: calls.map(([kind, { length }]) => [kind, length] as const) }),
  };
  const encoded = about.encodedNames;
  const isEncoded =
    encoded !== undefined && encoded.nameSet === lock.nameSet && encoded.count === names?.length;
  const json = JSON.stringify({
    decider,
    held,
    ...effects,
    lock: { isWrite, names: isEncoded ? [] : names },
  });
  // The names end the header, which lets the encoded ones be inserted before the last brackets.
  const head = isEncoded
    ? [Buffer.from(json.slice(0, -NAMES_END.length)), ...encoded.parts, NAMES_END]
    : [Buffer.from(json)];
  const length = Buffer.allocUnsafe(LENGTH_BYTES);
  length.writeUInt32LE(head.reduce((sum, part) => sum + part.length, 0));
  return {
    parts: [length, ...head, ...calls.map(([, bytes]) => bytes), ...trial.mutations],
    effects,
  };
}

function statisticsChanges(operation: DryRunOperation, tip: ReadView): StatisticsChange[] {
  const ids = new Set<number | undefined>();
  const put = (row: Key): void => void ids.add(bucketIdOfTotalsKey(row));
  operation.peekCounts({ put, delete: () => {}, deleteRange: () => {} });
  return [...ids].flatMap((id) => {
    // Skip a bucket that was dropped, because it has no statistics.
    if (id === undefined || operation.get(bucketTotalsKey(id)) === undefined) return [];
    const before = readBucketTotals(tip, id);
    const after = readBucketTotals(operation, id);
    return [[id, after.documents - before.documents, after.bytes - before.bytes]];
  });
}

function countChanges(operation: DryRunOperation, tip: ReadView): CountChange[] {
  const rows = new Set<Key>();
  const note = (row: Key): void => void (row.startsWith(keyCountPrefix) && rows.add(row));
  operation.peekCounts({ put: note, delete: note, deleteRange: () => {} });
  return [...rows].map((row) => {
    const before = decodeKeyCounts(tip.get(row));
    const after = decodeKeyCounts(operation.get(row));
    const namespaceId = readKeyU32(row, keyCountPrefix.length);
    return [namespaceId, after.keys - before.keys, after.timed - before.timed];
  });
}

export function readPreparedTransactionHeader(row: Uint8Array): PreparedTransactionHeader {
  return decodeJsonRowValue<PreparedTransactionHeader>(row.subarray(LENGTH_BYTES, headEnd(row)));
}

/** A prepared transaction's mutations, decoded so that they can be staged again. */
export interface DecodedPreparedWrites extends Omit<StagedPreparedWrites, "writes"> {
  readonly list: WriteOverlay;
}

/** Appends the writes to `list`, without the counts. They refer to the memory of `row`. */
export function* decodePreparedWrites(
  row: Uint8Array,
  list = new WriteOverlay(),
): Steps<DecodedPreparedWrites> {
  const header = readPreparedTransactionHeader(row);
  const mutations = row.subarray(mutationsStart(row, header));
  let expiresAt = Number.POSITIVE_INFINITY;
  const sink = sinkWithoutCounts(list, header, (at) => (expiresAt = Math.min(expiresAt, at)));
  yield* decodeMutationsInSteps(mutations, sink);
  return { list, offset: 0, bytes: mutations.length, expiresAt };
}

/** Leaves out the counts that are applied as differences, and reports when keys expire. */
function sinkWithoutCounts(
  target: WriteSink,
  { counts }: PreparedEffects,
  onExpiry: (at: number) => void,
): WriteSink {
  return {
    put: (key, value) => {
      if (bucketIdOfTotalsKey(key) !== undefined) return;
      if (counts !== undefined && key.startsWith(keyCountPrefix)) return;
      target.put(key, value);
      if (key.startsWith(expiryPrefix)) onExpiry(decodeExpiryRowKey(key).at);
    },
    delete: (key) => target.delete(key),
    deleteRange: (start, end) => target.deleteRange(start, end),
  };
}

/**
 * Applies the writes that are stored in a prepared transaction's row. Returns the calls that it
 * deferred with Transaction.atFinish().
 */
export function applyPreparedWrites(
  tx: Transaction,
  {
    row,
    staged,
    effects,
  }: {
    readonly row: Uint8Array;
    readonly staged?: StagedPreparedWrites | undefined;
    /** Spares parsing the header, which takes long if it has many lock names. */
    readonly effects?: PreparedEffects | undefined;
  },
  watcher: KeyWatcher,
): CallGroup[] {
  const header = effects ?? readPreparedTransactionHeader(row);
  const mutationsAt = mutationsStart(row, header);
  const sink = sinkWithoutCounts(tx, header, (at) => tx.onApplied(() => watcher.expiresAt(at)));
  let restAt = mutationsAt;
  if (staged !== undefined && tx.applyStaged !== undefined) {
    const { writes, offset, bytes, expiresAt } = staged;
    decodeMutations(row.subarray(mutationsAt, mutationsAt + offset), sink);
    tx.applyStaged(writes);
    tx.onApplied(() => watcher.expiresAt(expiresAt));
    restAt += offset + bytes;
  }
  decodeMutations(row.subarray(restAt), sink);
  applyPreparedCounts(tx, header);
  return readPreparedCalls(row, header);
}

/** Returns the deferred calls in their order, with consecutive calls of a kind together. */
export function readPreparedCalls(row: Uint8Array, header: PreparedEffects): CallGroup[] {
  const { calls = [] } = header;
  const copy = Buffer.from(row.subarray(headEnd(row), mutationsStart(row, header)));
  const groups: CallGroup[] = [];
  let at = 0;
  for (const [kind, bytes] of calls) {
    const argument = copy.subarray(at, (at += bytes));
    const last = groups.at(-1);
    if (last?.[0] === kind) last[1].push(argument);
    else groups.push([kind, [argument]]);
  }
  return groups;
}

export function applyPreparedCounts(
  tx: Transaction,
  { counts = [], figures = [] }: PreparedEffects,
): void {
  for (const [id, keys, timed] of counts) addToKeyCounts(tx, new Keyspace(id), { keys, timed });
  for (const [id, documents, bytes] of figures) addToBucketTotals(tx, id, { documents, bytes });
}

function mutationsStart(row: Uint8Array, { calls = [] }: PreparedEffects): number {
  return calls.reduce((at, [, bytes]) => at + bytes, headEnd(row));
}

function headEnd(row: Uint8Array): number {
  return LENGTH_BYTES + asBuffer(row).readUInt32LE();
}
