/**
 * A receipt records the outcome of a retryable write, which a client resends if the reply is lost.
 * Receipts are written atomically with the write, as one row of kind 11 for each statement that
 * changed something. The session's next command overwrites them.
 *
 *   0   6  shard time when it was written, little-endian
 *   6   8  number of the command in its session
 *   14  1  kind of write: see `receiptKinds`
 *   15  1  whether and where the reply's document is stored: see `ANSWER`
 *   16  n  insert: u32, the number of documents from this statement on; in a divided
 *          bucket instead 0, followed by the statement numbers as u32 each
 *          other kinds: {_id: …} in BSON, followed by the reply's document
 *
 * If the reply's document does not fit in the operation, it is written afterwards to a separate
 * row, which has the first 14 bytes and the document.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { assert } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { joinKey, encodeKeyU32, readKeyU32 } from "../../base/key.ts";
import { sha256 } from "../../base/sha256.ts";
import { ElementCursor, int32At, readField } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rowRangeOfPrefix, receiptRowPrefix } from "./rows.ts";

/** How long a client may wait before it sends a write again. */
export const RECEIPT_RETENTION_MS = 30 * 60 * 1000;
const SESSION_BYTES = 16;
/** The maximum number of rows that pruneExpiredReceipts() examines in one operation. */
const PRUNED_MAX = 1_000;
const PRUNED_BYTES = 1024 * 1024;

const KIND_AT = 14;
const ANSWER_AT = 15;
const HEAD_BYTES = 16;
const LIST_AT = HEAD_BYTES + 4;
const ANSWER = { absent: 0, none: 1, here: 2, apart: 3 } as const;
const receiptKinds = ["insert", "update", "upsert", "delete"] as const;
const INSERT = receiptKinds.indexOf("insert");

/** Identifies one statement of a retryable command. */
export interface RetryableWriteId {
  /** The client's session: see receiptSessionKey(). */
  readonly session: Key;
  /** The number of the command, which increases within a session. */
  readonly number: bigint;
  /** The position of the statement in the command. */
  readonly statement: number;
}

/**
 * Converts a session id to the form used in `RetryableWriteId`, which is the key of the session's
 * first receipt row. Callers can cache the result to avoid hashing on every write.
 */
export function receiptSessionKey(id: string): Key {
  return joinKey(receiptRowPrefix, sha256(id).slice(0, SESSION_BYTES));
}

export interface RetryableWriteReceipt {
  readonly kind: (typeof receiptKinds)[number];
  /** The number of inserted documents, one per statement. It is 1 for other kinds of writes. */
  readonly count: number;
  /** The _id of the affected document. It is undefined for inserts. */
  readonly id: BsonValue | undefined;
  /**
   * The document that findAndModify returned, or null if none. It is undefined for other writes.
   */
  readonly answer: Buffer | null | undefined;
}

/**
 * Writes the receipt of an insert. `inserted` is either the number of consecutive statements
 * starting at `name`, or a list of statement numbers.
 */
export function putInsertReceipt(
  tx: Transaction,
  name: RetryableWriteId,
  inserted: number | readonly number[],
): void {
  const [count, listed] = typeof inserted === "number" ? [inserted, []] : [0, inserted];
  const row = tx.reserve(keyOf(name), LIST_AT + 4 * listed.length);
  for (let at = 0; at < listed.length; at++) row.writeUInt32LE(listed[at] ?? 0, LIST_AT + 4 * at);
  writeHead(row, tx.now, name.number);
  row[KIND_AT] = INSERT;
  row[ANSWER_AT] = ANSWER.absent;
  row.writeUInt32LE(count, HEAD_BYTES);
}

/** A write to one document. `of` is any version of that document and supplies the _id. */
export interface WriteReceiptInput {
  readonly kind: Exclude<RetryableWriteReceipt["kind"], "insert">;
  readonly of: Buffer;
  readonly answer?: RetryableWriteReceipt["answer"];
}

/**
 * Writes the receipt of an update, upsert or delete. Returns false if the reply's document did not
 * fit, in which case the caller must store it with putReceiptReplyDocument().
 */
export function putWriteReceipt(
  tx: Transaction,
  name: RetryableWriteId,
  written: WriteReceiptInput,
): boolean {
  try {
    put(tx, name, written);
    return true;
  } catch (error) {
    const { kind, of, answer } = written;
    if (!isCronosError(error, "TOO_LARGE") || !answer) throw error;
    put(tx, name, { kind, of, answer: "apart" });
    return false;
  }
}

interface ReceiptContents extends Omit<WriteReceiptInput, "answer"> {
  readonly answer?: WriteReceiptInput["answer"] | "apart";
}

function put(tx: Transaction, name: RetryableWriteId, { kind, of, answer }: ReceiptContents): void {
  // The _id is the first element.
  const first = new ElementCursor(of);
  first.next();
  const idBytes = first.end + 1;
  const document = Buffer.isBuffer(answer) ? answer : undefined;
  const length = HEAD_BYTES + idBytes + (document?.length ?? 0);
  const row = tx.reserve(keyOf(name), length);
  writeHead(row, tx.now, name.number);
  row[KIND_AT] = receiptKinds.indexOf(kind);
  if (answer === undefined) row[ANSWER_AT] = ANSWER.absent;
  else if (answer === null) row[ANSWER_AT] = ANSWER.none;
  else row[ANSWER_AT] = answer === "apart" ? ANSWER.apart : ANSWER.here;
  row.writeInt32LE(idBytes, HEAD_BYTES);
  of.copy(row, HEAD_BYTES + 4, 4, first.end);
  row[HEAD_BYTES + first.end] = 0;
  document?.copy(row, HEAD_BYTES + idBytes);
  // Allow the receipt of a delete to use reserved disk space, because deletes must work on a full
  // disk.
  if (kind === "delete") tx.useReserve(FURTHER_BYTES + length);
}

export function putReceiptReplyDocument(
  tx: Transaction,
  name: RetryableWriteId,
  document: Buffer,
): void {
  const row = tx.reserve(apartKeyOf(name), KIND_AT + document.length);
  writeHead(row, tx.now, name.number);
  document.copy(row, KIND_AT);
}

function writeHead(row: Buffer, now: number, number: bigint): void {
  row.writeUIntLE(now, 0, 6);
  row.writeBigInt64LE(number, 6);
}

/**
 * Returns the receipt of a statement, or undefined if it has not been applied. Throws if the
 * session has since run a newer command.
 */
export function findWriteReceipt(
  view: ReadView,
  name: RetryableWriteId,
): RetryableWriteReceipt | undefined {
  const bytes = view.get(keyOf(name));
  if (bytes === undefined) return undefined;
  const row = asBuffer(bytes);
  const number = numberIn(row);
  if (number > name.number) {
    throw mqlError(
      "TransactionTooOld",
      `Retryable write with txnNumber ${name.number} is prohibited on this session because a ` +
        `newer retryable write with txnNumber ${number} has already started`,
    );
  }
  return number < name.number ? undefined : decode(view, name, row);
}

/**
 * Finds the inserts already applied among `count` statements starting at `name`. Returns a map from
 * the relative position of each run of inserts to its length.
 */
export function findInsertReceipts(
  view: ReadView,
  name: RetryableWriteId,
  count: number,
): ReadonlyMap<number, number> {
  const found = new Map<number, number>();
  const { statement } = name;
  const end = keyOf({ ...name, statement: statement + count });
  for (const [key, value] of view.range(keyOf(name), end)) {
    const row = asBuffer(value);
    const isApart = key.length !== FIRST_BYTES && key.length !== FURTHER_BYTES;
    if (isApart || numberIn(row) !== name.number || row[KIND_AT] !== INSERT) continue;
    const at = key.length === FIRST_BYTES ? 0 : readKeyU32(key, FIRST_BYTES);
    if (row.length === LIST_AT) found.set(at - statement, row.readUInt32LE(HEAD_BYTES));
    for (let from = LIST_AT; from < row.length; from += 4) {
      found.set(row.readUInt32LE(from) - statement, 1);
    }
  }
  return found;
}

/** Deletes the receipts of an ended session. Rows beyond PRUNED_MAX are left to expire. */
export function dropSessionReceipts(tx: Transaction, session: Key): void {
  const { start, end } = rowRangeOfPrefix(session);
  const keys = Array.from(tx.range(start, end, { limit: PRUNED_MAX }), ([key]) => key);
  for (const key of keys) tx.delete(key);
}

/** Stores a receipt of another shard, unless its session has a newer one here. */
export function importReceiptFromShard(tx: Transaction, key: Key, row: Buffer): void {
  const own = tx.get(key);
  if (own === undefined || numberIn(asBuffer(own)) < numberIn(row)) tx.put(key, row);
}

export function hasRetryableWriteReceipts(view: ReadView): boolean {
  const { start, end } = rowRangeOfPrefix(receiptRowPrefix);
  const [first] = view.range(start, end, { limit: 1 });
  return first !== undefined;
}

/** Deletes a batch of expired receipts. Returns the key to resume from, or undefined when done. */
export function pruneExpiredReceipts(
  tx: Transaction,
  from: Key = receiptRowPrefix,
): Key | undefined {
  const old: Key[] = [];
  let count = 0;
  let bytes = 0;
  let next: Key | undefined;
  for (const [key, value] of tx.range(from, rowRangeOfPrefix(receiptRowPrefix).end)) {
    if (count === PRUNED_MAX || bytes > PRUNED_BYTES) {
      next = key;
      break;
    }
    count++;
    bytes += value.length;
    if (asBuffer(value).readUIntLE(0, 6) + RECEIPT_RETENTION_MS < tx.now) old.push(key);
  }
  for (const key of old) tx.delete(key);
  return next;
}

function decode(view: ReadView, name: RetryableWriteId, row: Buffer): RetryableWriteReceipt {
  const kind = receiptKinds[row[KIND_AT] as number];
  assert(kind !== undefined, "A receipt must be of a known kind");
  if (kind === "insert") {
    return { kind, count: row.readUInt32LE(HEAD_BYTES), id: undefined, answer: undefined };
  }
  const end = HEAD_BYTES + int32At(row, HEAD_BYTES);
  const id = readField(row.subarray(HEAD_BYTES, end), "_id");
  const state = row[ANSWER_AT];
  if (state === ANSWER.absent) return { kind, count: 1, id, answer: undefined };
  if (state === ANSWER.none) return { kind, count: 1, id, answer: null };
  // Copy the document, because the row's bytes belong to the store.
  const answer = Buffer.from(
    state === ANSWER.here ? row.subarray(end) : readReceiptDocument(view, name),
  );
  return { kind, count: 1, id, answer };
}

function readReceiptDocument(view: ReadView, name: RetryableWriteId): Buffer {
  const bytes = view.get(apartKeyOf(name));
  const row = bytes && asBuffer(bytes);
  if (row !== undefined && numberIn(row) === name.number) return row.subarray(KIND_AT);
  throw mqlError(
    "IncompleteTransactionHistory",
    `Write ${name.number} of this session was applied, but the document it returned is not known`,
  );
}

function numberIn(row: Buffer): bigint {
  return row.readBigInt64LE(6);
}

/** The key lengths for the first statement of a command and for later statements. */
const FIRST_BYTES = receiptRowPrefix.length + SESSION_BYTES;
const FURTHER_BYTES = FIRST_BYTES + 4;

function keyOf({ session, statement }: RetryableWriteId): Key {
  return statement === 0 ? session : joinKey(session, encodeKeyU32(statement));
}

function apartKeyOf(name: RetryableWriteId): Key {
  return `${keyOf(name)}\0`;
}
