/**
 * The outcomes of transactions that their clients gave a token, so that a client that lost its
 * connection during COMMIT can look up the outcome. Every row key starts with "T" and the number of
 * its kind.
 *
 *   kind          row key after "T" + kind     value
 *   0  outcome    token                        see below
 *   1  age        time u48, token              empty: the outcome may be removed an hour later
 *
 *   outcome   0   1   1 done, 2 void: it was requested before it was done, and never will be
 *             1   6   shard time when this row was written, little-endian
 *             7   10  done only: the stamp of the commit
 *
 * Void makes an answer final. Otherwise a COMMIT that is still on its way could be executed after
 * the server answered that it was not, and the client has repeated the transaction.
 *
 * Each write removes a few rows that are too old: more than it adds, so no timer is needed.
 */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyU48, keyU8, readKeyU48 } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";

/** How long an outcome is known. */
export const TOKEN_KEPT_MS = 3_600_000;
export const TOKEN_BYTES_MAX = 64;
/** About what a transaction writes for its token. */
export const TOKEN_ROWS_BYTES = 256;
/** Outcomes that are removed when one is written. */
const REMOVED_AT_ONCE = 4;

const outcomeKind: Key = `T${keyU8(0)}`;
const ageKind: Key = `T${keyU8(1)}`;
const DONE = 1;
const VOID = 2;
const STAMP_AT = 7;
const OUTCOME_BYTES_MAX = 17;

/** `stamp` is the place of the commit; a void transaction has none. */
export interface CommitOutcome {
  readonly stamp: Uint8Array | undefined;
}

/** What is known about a token at this shard time. */
export function findOutcome(view: ReadView, token: Key, now: number): CommitOutcome | undefined {
  const row = view.get(outcomeKind + token);
  if (row === undefined || timeOf(row) + TOKEN_KEPT_MS <= now) return undefined;
  return { stamp: row[0] === DONE ? row.slice(STAMP_AT) : undefined };
}

/**
 * Remembers with the transaction that it is done, and returns its stamp. Throws ALREADY_EXISTS if
 * one with this token was done, CONFLICT if a client got the answer that it never will be.
 */
export function rememberDone(tx: Transaction, token: Key): Uint8Array {
  const known = findOutcome(tx, token, tx.now);
  if (known !== undefined) throw known.stamp === undefined ? isVoid() : wasDone();
  write(tx, token, (stamp) => Buffer.concat([head(DONE, tx.now), stamp()]));
  const stamp = findOutcome(tx, token, tx.now)?.stamp;
  assert(stamp !== undefined, "An outcome that was written must be there");
  return stamp;
}

/** What became of a transaction: if nothing did, nothing ever will. */
export function settleOutcome(tx: Transaction, token: Key): CommitOutcome {
  const known = findOutcome(tx, token, tx.now);
  if (known !== undefined) return known;
  write(tx, token, () => head(VOID, tx.now));
  return { stamp: undefined };
}

/** Throws INVALID_ARGUMENT unless it can be a token. */
export function checkToken(token: Key): void {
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
  const old = tx.get(row);
  // This outcome is too old to count, but removeOld() has not come to it yet.
  if (old !== undefined) tx.delete(ageKey(timeOf(old), token));
  tx.modify(row, (_before, stamp) => value(stamp));
  const age = ageKey(tx.now, token);
  tx.put(age, new Uint8Array(0));
  // Only the transaction's own writes decide whether a full disk accepts it.
  tx.useReserve(row.length + OUTCOME_BYTES_MAX + age.length);
}

function removeOld(tx: Transaction): void {
  const until = tx.now - TOKEN_KEPT_MS + 1;
  if (until <= 0) return;
  const rows = tx.range(ageKind, ageKind + keyU48(until), { limit: REMOVED_AT_ONCE });
  const old = Array.from(rows, ([key]) => key);
  for (const key of old) {
    assert(readKeyU48(key, ageKind.length) < until, "Only what is old enough is removed");
    tx.delete(key);
    tx.delete(outcomeKind + key.slice(ageKind.length + 6));
  }
}

function ageKey(time: number, token: Key): Key {
  return ageKind + keyU48(time) + token;
}

function head(state: number, time: number): Buffer {
  const bytes = Buffer.alloc(STAMP_AT);
  bytes[0] = state;
  bytes.writeUIntLE(time, 1, 6);
  return bytes;
}

function timeOf(row: Uint8Array): number {
  return Buffer.from(row.buffer, row.byteOffset, row.byteLength).readUIntLE(1, 6);
}

function isVoid(): CronosError {
  return new CronosError(
    "CONFLICT",
    "Transaction was aborted: its token was looked up before the commit. Retry it with a new token",
    { details: { reason: "void" } },
  );
}

function wasDone(): CronosError {
  return new CronosError(
    "ALREADY_EXISTS",
    "Transaction with this token was already committed; this attempt changed nothing",
    { details: { word: "DUPLICATE" } },
  );
}
