/**
 * Stores the outcomes of transactions that have a client token, so that a client which lost its
 * connection during COMMIT can look up the outcome. Every row key starts with "T" and the number of
 * its kind.
 *
 *   kind          row key after "T" + kind     value
 *   0  outcome    token                        see below
 *   1  age        time u48, token              empty: the outcome may be removed an hour later
 *
 *   outcome   0   1   1 committed, 2 aborted: it was looked up before it committed
 *             1   6   shard time when this row was written, little-endian
 *             7   10  committed only: the versionstamp of the commit
 *             17  n   optional: the receipt, which has the results of an atomic() call
 *
 * Recording an abort makes the lookup's reply final. Otherwise a COMMIT that is still in flight
 * could run after the server reported that it had not, and after the client has repeated the
 * transaction.
 *
 * Each write removes up to a few expired rows, which is more than it adds, so no timer is needed.
 */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { encodeKeyU48, encodeKeyU8, readKeyU48 } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";

/** How long a transaction's outcome can be looked up. */
export const TOKEN_RETENTION_MS = 3_600_000;
export const TOKEN_BYTES_MAX = 64;
/** The approximate number of bytes that a transaction writes for its token. */
export const TOKEN_OVERHEAD_BYTES = 256;
/** The maximum number of expired outcomes that each write removes. */
const REMOVED_AT_ONCE = 4;
const SWEEP_PAUSE_MS = 1000;
const PAGE_BYTES = 32 * 1024;

/**
 * Where and when removeOld() continues, for each shard's operations. Otherwise every commit would
 * scan all deletions that are not flushed yet. Rows that it skips are found after the next pause.
 */
const sweeps = new WeakMap<Transaction, { readonly from: Key; readonly notBefore: number }>();

const outcomeKind: Key = `T${encodeKeyU8(0)}`;
const ageKind: Key = `T${encodeKeyU8(1)}`;
const noBytes = new Uint8Array(0);
const COMMITTED = 1;
const ABORTED = 2;
const STAMP_AT = 7;
const RECEIPT_AT = 17;
/** How much of an outcome may use the disk reserve. It covers the results of a few writes. */
const RESERVED_BYTES_MAX = 1024;

/**
 * A transaction's outcome. `stamp` is the commit's versionstamp, or undefined if it was aborted.
 */
export interface CommitOutcome {
  readonly stamp: Uint8Array | undefined;
  readonly receipt?: Uint8Array;
}

/**
 * Returns the outcome for a token, or undefined if it is unknown or has expired by shard time
 * `now`.
 */
export function findCommitOutcome(
  view: ReadView,
  token: Key,
  now: number,
): CommitOutcome | undefined {
  return outcomeIn(view.get(outcomeKind + token), now);
}

function outcomeIn(row: Uint8Array | undefined, now: number): CommitOutcome | undefined {
  if (row === undefined || timeOf(row) + TOKEN_RETENTION_MS <= now) return undefined;
  if (row[0] !== COMMITTED) return { stamp: undefined };
  const stamp = row.slice(STAMP_AT, RECEIPT_AT);
  return row.length > RECEIPT_AT ? { stamp, receipt: row.slice(RECEIPT_AT) } : { stamp };
}

/**
 * Records the token as committed within `tx`, and returns the versionstamp. Throws ALREADY_EXISTS
 * if the token was already committed, or CONFLICT if a lookup has aborted it.
 */
export function recordTokenCommitted(
  tx: Transaction,
  token: Key,
  receipt: Uint8Array = noBytes,
): Uint8Array {
  const known = findCommitOutcome(tx, token, tx.now);
  if (known !== undefined)
    throw known.stamp === undefined ? abortedError() : alreadyCommittedError();
  let used: Uint8Array | undefined;
  write(tx, token, (stamp) => Buffer.concat([head(COMMITTED, tx.now), (used = stamp()), receipt]));
  tx.useReserve(Math.min(receipt.length, RESERVED_BYTES_MAX));
  assert(used !== undefined, "A token must be recorded in an operation");
  return used;
}

/**
 * Returns a token's outcome. An unknown token is recorded as aborted, so that it cannot commit
 * later.
 */
export function findOutcomeOrAbortToken(tx: Transaction, token: Key): CommitOutcome {
  const known = findCommitOutcome(tx, token, tx.now);
  if (known !== undefined) return known;
  write(tx, token, () => head(ABORTED, tx.now));
  return { stamp: undefined };
}

/** Follows the 40 hexadecimal digits of a token that is never sent with a second transaction. */
export const SINGLE_USE_TOKEN_SUFFIX = "-once";
const singleUseToken = new RegExp(`^[0-9a-f]{40}${SINGLE_USE_TOKEN_SUFFIX}$`);

export function isSingleUseToken(token: Key): boolean {
  return singleUseToken.test(token);
}

export type CommitOutcomeRow = readonly [token: Key, value: Uint8Array];

/** Returns the next page of stored outcomes, which is empty at the end. */
export function readCommitOutcomeRows(view: ReadView, after: Key): CommitOutcomeRow[] {
  const rows: CommitOutcomeRow[] = [];
  let bytes = 0;
  for (const [key, value] of view.range(`${outcomeKind}${after}\0`, ageKind)) {
    rows.push([key.slice(outcomeKind.length), Buffer.from(value)]);
    if ((bytes += key.length + value.length) >= PAGE_BYTES) break;
  }
  return rows;
}

/** Stores the commits of another shard. They replace what a lookup has recorded here. */
export function adoptCommitOutcomes(tx: Transaction, rows: readonly CommitOutcomeRow[]): void {
  for (const [token, value] of rows) {
    if (outcomeIn(value, tx.now)?.stamp === undefined) continue;
    write(tx, token, () => Buffer.concat([head(COMMITTED, tx.now), value.subarray(STAMP_AT)]));
  }
}

/** Throws INVALID_ARGUMENT if the token is empty or too long. */
export function checkCommitToken(token: Key): void {
  if (token.length >= 1 && token.length <= TOKEN_BYTES_MAX) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Token of a transaction must have 1 to ${TOKEN_BYTES_MAX} bytes: it has ${token.length}`,
    { details: { bytes: token.length, bytesMax: TOKEN_BYTES_MAX } },
  );
}

function write(tx: Transaction, token: Key, value: (stamp: () => Uint8Array) => Uint8Array): void {
  removeOld(tx);
  const row = outcomeKind + token;
  let expired: Uint8Array | undefined;
  tx.modify(row, (before, stamp) => {
    expired = before;
    return value(stamp);
  });
  // The token may have an expired outcome that removeOld() has not reached yet.
  if (expired !== undefined) tx.delete(ageKey(timeOf(expired), token));
  const age = ageKey(tx.now, token);
  tx.put(age, noBytes);
  // Token rows use the disk reserve, so that they never cause a full disk to reject the
  // transaction.
  tx.useReserve(row.length + RECEIPT_AT + age.length);
}

function removeOld(tx: Transaction): void {
  const until = tx.now - TOKEN_RETENTION_MS + 1;
  const { from, notBefore } = sweeps.get(tx) ?? { from: ageKind, notBefore: 0 };
  if (until <= 0 || tx.now < notBefore) return;
  const rows = tx.range(from, ageKind + encodeKeyU48(until), { limit: REMOVED_AT_ONCE });
  const old = Array.from(rows, ([key]) => key);
  const last = old[REMOVED_AT_ONCE - 1];
  sweeps.set(tx, { from: last ?? ageKind, notBefore: last ? 0 : tx.now + SWEEP_PAUSE_MS });
  for (const key of old) {
    assert(readKeyU48(key, ageKind.length) < until, "Only what is old enough is removed");
    tx.delete(key);
    tx.delete(outcomeKind + key.slice(ageKind.length + 6));
  }
}

function ageKey(time: number, token: Key): Key {
  return ageKind + encodeKeyU48(time) + token;
}

function head(state: number, time: number): Buffer {
  const bytes = Buffer.allocUnsafe(STAMP_AT);
  bytes[0] = state;
  bytes.writeUIntLE(time, 1, 6);
  return bytes;
}

function timeOf(row: Uint8Array): number {
  return Buffer.from(row.buffer, row.byteOffset, row.byteLength).readUIntLE(1, 6);
}

function abortedError(): CronosError {
  return new CronosError(
    "CONFLICT",
    "Transaction was aborted: its token was looked up before the commit. Retry it with a new token",
    { details: { reason: "void" } },
  );
}

function alreadyCommittedError(): CronosError {
  return new CronosError(
    "ALREADY_EXISTS",
    "Transaction with this token was already committed; this attempt changed nothing",
    { details: { word: "DUPLICATE" } },
  );
}
