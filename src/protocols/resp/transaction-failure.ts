/**
 * Which errors fail a whole transaction, and which only their command.
 *
 * Redis continues an EXEC or a script after an error in a command, such as WRONGTYPE. It never
 * fails in the middle because of a size, a quota, a disk or another process, so its clients do not
 * look for such errors among the replies. These errors therefore undo the EXEC or the script.
 * They also end a transaction that began with BEGIN, unless a single command was too large.
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { KeyLimitError } from "../../models/keys/key-error.ts";
import { mongoCodeOf, mongoCodes } from "../../mql/mql-error.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { notDone } from "../../sharding/transactions/coordinator.ts";
import { isReply, ReplyError, TransactionError } from "./reply-error.ts";

/** MongoDB's code for a result of `distinct` above 16 MB. It has no name. */
const DISTINCT_TOO_LARGE = 17_217;

/** The query language reports these limits as INVALID_ARGUMENT. */
const documentLimits: ReadonlySet<number | undefined> = new Set([
  mongoCodes.BSONObjectTooLarge,
  mongoCodes.ExceededMemoryLimit,
  mongoCodes.MaxTimeMSExpired,
  mongoCodes.Interrupted,
  DISTINCT_TOO_LARGE,
]);

/** The RESP error codes that only such errors have. */
const failureCodes: ReadonlySet<string | undefined> = new Set([
  "TRYAGAIN",
  "NOT_COMMITTED",
  "MISCONF",
  "BUSY",
  "OOM",
]);

export function failsTransaction(error: unknown): boolean {
  if (isReply(error)) return error instanceof TransactionError || error instanceof KeyLimitError;
  if (!isCronosError(error) || error.kind !== "request" || error.code === "TOO_LARGE") return true;
  if (error.details["failsTransaction"] === true) return true;
  return error.details["isLimit"] === true || documentLimits.has(mongoCodeOf(error));
}

/** For an error that failsTransaction(): whether its cause is the command and not the server. */
export function isSizeLimit(error: unknown): boolean {
  if (isReply(error)) return !failureCodes.has(error.message.split(" ", 1)[0]);
  return isCronosError(error) && error.kind === "request";
}

/** Rolls the transaction back if the error fails it. Its later commands then return the error. */
export function endIfFailed(transaction: InteractiveTransaction | undefined, error: unknown): void {
  if (failsTransaction(error)) transaction?.end(portableError(notDone(error)));
}

/** Converts an error for a transaction or another process, keeping its reply and its class. */
export function portableError(error: unknown): CronosError {
  if (!isReply(error)) return toCronosError(error);
  const [word, ...rest] = error.message.split(" ");
  const details = { word, reply: rest.join(" "), failsTransaction: failsTransaction(error) };
  return new CronosError("INVALID_ARGUMENT", error.message, { details });
}

/**
 * Converts an error reply of another shard. The code ERR does not show the class, but that shard
 * has classified the error itself and ended its part of the transaction, so the commit fails.
 */
export function errorOfReply(reply: Buffer): ReplyError {
  const text = reply.toString("utf8", 1, reply.length - 2);
  const [code] = text.split(" ", 1);
  return failureCodes.has(code) ? new TransactionError(text) : new ReplyError(text);
}
