/**
 * What a transaction will write on a shard once another has decided for it, as the value of a row.
 *
 * Its keys and entries stay locked until then, so its mutations are right whenever they are
 * applied. Only the counts of keys change meanwhile; of these the difference is kept.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { ShardTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { readKeyU32 } from "../../base/key.ts";
import { MutationArena } from "../../log/mutation-arena.ts";
import { decodeMutations } from "../../log/mutation-codec.ts";
import { readJson } from "../../models/events/topics/rows.ts";
import { addToCount, countsOf } from "../../models/keys/keys.ts";
import type { KeyWatcher } from "../../models/keys/keys.ts";
import { countPrefix, expiryPrefix, Keyspace, readExpiryKey } from "../../models/keys/rows.ts";
import { Operation } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { LockRequest } from "./key-locks.ts";

const LENGTH_BYTES = 4;

type CountChange = readonly [namespaceId: number, keys: number, timed: number];

export interface PreparedHead {
  /** The shard that decides. */
  readonly decider: number;
  readonly lock: LockRequest;
  /** Absent: all keys are locked, and the mutations have the counts. */
  readonly counts?: readonly CountChange[];
}

/** An operation that has run on the side: nothing of it is in the shard. */
export interface Trial {
  readonly operation: Operation;
  readonly mutations: readonly Uint8Array[];
}

/** Runs operations on the side. Their memory is shared, as that of the batches of a shard is. */
export class Trials {
  readonly #stamp: () => Uint8Array;
  #arena = new MutationArena();

  constructor(stamp: () => Uint8Array = noStamp) {
    this.#stamp = stamp;
  }

  run(now: ShardTimeMs, view: ReadView, run: (tx: Operation) => void): Trial {
    const arena = this.#arena;
    const operation = new Operation(view, Number.POSITIVE_INFINITY, this.#stamp);
    operation.begin(arena, now);
    try {
      run(operation);
      operation.checkEnd();
      return { operation, mutations: arena.chunks() };
    } finally {
      this.#arena = arena.next();
    }
  }
}

function noStamp(): never {
  throw new RangeError("Keys have no stamps");
}

export function encodePrepared(about: PreparedHead, trial: Trial, tip: ReadView): Buffer {
  const {
    decider,
    lock: { names, isWrite },
  } = about;
  const counts = names && countChanges(trial.operation, tip);
  const head = Buffer.from(JSON.stringify({ decider, lock: { names, isWrite }, counts }));
  const length = Buffer.allocUnsafe(LENGTH_BYTES);
  length.writeUInt32LE(head.length);
  return Buffer.concat([length, head, ...trial.mutations]);
}

function countChanges(operation: Operation, tip: ReadView): CountChange[] {
  const rows = new Set<Key>();
  const note = (row: Key): void => void (row.startsWith(countPrefix) && rows.add(row));
  operation.peek({ put: note, delete: note, deleteRange: () => {} });
  return [...rows].map((row) => {
    const [before, after] = [countsOf(tip.get(row)), countsOf(operation.get(row))];
    const namespaceId = readKeyU32(row, countPrefix.length);
    return [namespaceId, after.keys - before.keys, after.timed - before.timed];
  });
}

export function preparedHead(row: Uint8Array): PreparedHead {
  return readJson<PreparedHead>(row.subarray(LENGTH_BYTES, headEnd(row)));
}

export function applyPrepared(tx: Transaction, row: Uint8Array, watcher: KeyWatcher): void {
  const { counts } = preparedHead(row);
  decodeMutations(row.subarray(headEnd(row)), {
    put: (key, value) => {
      if (counts !== undefined && key.startsWith(countPrefix)) return;
      tx.put(key, value);
      if (!key.startsWith(expiryPrefix)) return;
      tx.onApplied(() => watcher.expiresAt(readExpiryKey(key).at));
    },
    delete: (key) => tx.delete(key),
    deleteRange: (start, end) => tx.deleteRange(start, end),
  });
  for (const [id, keys, timed] of counts ?? []) addToCount(tx, new Keyspace(id), { keys, timed });
}

function headEnd(row: Uint8Array): number {
  return LENGTH_BYTES + asBuffer(row).readUInt32LE();
}
