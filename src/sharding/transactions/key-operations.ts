/**
 * The key operations that one process can run on another's shard, apart from forwarded RESP
 * commands: library calls, and the per-shard parts of multi-key commands. Arguments and results are
 * plain data.
 */
import type { Key } from "../../base/key.ts";
import { countInSteps } from "../../base/steps.ts";
import { createMethodInvoker } from "../../engine/operations/operation.ts";
import { FEW_ITEMS_MAX } from "../../models/keys/bulk-adds.ts";
import { deleteKey, deleteKeys, typeOfKey } from "../../models/keys/generic.ts";
import {
  findKeyNearestToPrefix,
  scanKeyBatchByPrefix,
} from "../../models/keys/list-keys-by-prefix.ts";
import type { ListedKey } from "../../models/keys/list-keys-by-prefix.ts";
import { getStrings, setString } from "../../models/keys/strings.ts";
import { createTransactionKeysApi } from "../../engine/keys/keys-scope.ts";
import { findSteppedKeyCall } from "../../engine/keys/stepped-key-calls.ts";
import { createTransactionZMapApi, isSteppedZMapRead } from "../../engine/keys/zmap-scope.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { callKeyOnShard, readZMapInSlices } from "../../engine/sessions/sliced-calls.ts";
import { readKeysInSlices } from "../../engine/sessions/sliced-read.ts";
import { writeKeysInSlices } from "../../engine/sessions/sliced-write.ts";
import { abortReasonAlreadyEnded, transactionAbortedError } from "../links/local-shard.ts";
import { readRequestedRows, applyRemoteRowWrites } from "./key-rows.ts";
import type { RowReadOptions, RowReply, RowRequest, RowWrite } from "./key-rows.ts";

export interface KeyListSliceRequest {
  readonly prefix: Key;
  /** The key at which the scan starts, in the shortened form that rows use. */
  readonly from: Key;
  readonly limit: number;
}

export interface KeyListSlice {
  readonly keys: readonly ListedKey[];
  /** The position at which the scan continues, or undefined at the end. */
  readonly next: Key | undefined;
}

export const keyOperations = {
  call(session: Session, method: string, args: readonly unknown[]): unknown {
    const stepped = findSteppedKeyCall(method, args);
    if (stepped !== undefined) return callKeyOnShard(session, stepped);
    const keys = session.keys();
    return session.write((tx) =>
      createMethodInvoker(method)(createTransactionKeysApi(tx, keys), args),
    );
  },
  callMap(session: Session, method: string, args: readonly unknown[]): unknown {
    if (isSteppedZMapRead(method)) return readZMapInSlices(session, { name: method, args });
    const space = session.zmap;
    return session.write((tx) =>
      createMethodInvoker(method)(createTransactionZMapApi(tx, space), args),
    );
  },
  get(session: Session, names: readonly Key[]): (Buffer | undefined)[] {
    const texts = getStrings(session.view(), session.keys(), names);
    return texts.map((text) => text && Buffer.from(text));
  },
  set(session: Session, pairs: readonly (readonly [Key, Uint8Array])[]): void {
    const keys = session.keys();
    session.write((tx) => {
      for (const [key, value] of pairs) setString(tx, keys, { key, value });
    });
  },
  count(session: Session, names: readonly Key[]): number | Promise<number> {
    if (pausesInTransaction(session, names)) {
      return readKeysInSlices(session, (view, keys) =>
        countInSteps(names, (key) => typeOfKey(view, keys, key) !== undefined),
      );
    }
    // The client's earlier writes may have come through another session, and not be durable yet.
    if (session.transaction === undefined) session.context.seeNewest();
    const view = session.view();
    const keys = session.keys();
    return names.filter((key) => typeOfKey(view, keys, key) !== undefined).length;
  },
  delete(session: Session, names: readonly Key[]): number | Promise<number> {
    if (pausesInTransaction(session, names)) {
      return writeKeysInSlices(session, {
        keys: names,
        steps: (tx, keys) => deleteKeys(tx, keys, names),
      });
    }
    const keys = session.keys();
    return session.write((tx) => names.filter((key) => deleteKey(tx, keys, key)).length);
  },
  readRows(session: Session, requests: readonly RowRequest[], how?: RowReadOptions): RowReply[] {
    const transaction = transactionOf(session);
    const read = () => readRequestedRows(transaction, requests, how);
    // Check these reads at commit even with SNAPSHOTREAD, because writes may depend on them.
    return transaction.checked(read, how?.locksAllKeys !== true);
  },
  writeRows(
    session: Session,
    writes: readonly RowWrite[],
    ...declared: [consumedBytes?: number | undefined, exemptBytes?: number]
  ): void {
    const [consumedBytes, exemptBytes] = declared;
    if (typeof exemptBytes === "number") transactionOf(session).exempt(exemptBytes);
    if (typeof consumedBytes === "number") transactionOf(session).consume(consumedBytes);
    applyRemoteRowWrites(transactionOf(session), writes, session.keys().watcher);
  },
  slice(session: Session, { prefix, from, limit }: KeyListSliceRequest): KeyListSlice {
    const keys: ListedKey[] = [];
    const { space, now } = session.keys();
    const take = (key: ListedKey) => (keys.length < limit && keys.push(key) > 0 ? "taken" : "stop");
    return {
      keys,
      next: scanKeyBatchByPrefix(session.view(), { space, now, prefix }, { from, take }).next,
    };
  },
  /** Returns the keys just before or after the range with this prefix, nearest first. */
  neighbours(session: Session, prefix: Key, reverse: boolean): Key[] {
    const keys: Key[] = [];
    const { space, now } = session.keys();
    const isWanted = (key: Key): boolean => keys.push(key) === 0;
    findKeyNearestToPrefix(session.view(), { space, now, prefix }, { reverse, isWanted });
    return keys;
  },
} as const;

/**
 * The coordinator does not divide the calls of an interactive transaction, because later calls would
 * overtake the parts. The shard can pause instead: a later call completes the paused one first.
 */
function pausesInTransaction({ transaction }: Session, names: readonly Key[]): boolean {
  return transaction !== undefined && names.length > FEW_ITEMS_MAX;
}

function transactionOf({ transaction }: Session) {
  if (transaction === undefined) throw transactionAbortedError(abortReasonAlreadyEnded);
  return transaction;
}

export type KeyOperationName = keyof typeof keyOperations;
export type KeyOperationArguments<Name extends KeyOperationName> =
  Parameters<(typeof keyOperations)[Name]> extends [Session, ...infer Rest] ? Rest : never;
export type KeyOperationResult<Name extends KeyOperationName> = Awaited<
  ReturnType<(typeof keyOperations)[Name]>
>;
