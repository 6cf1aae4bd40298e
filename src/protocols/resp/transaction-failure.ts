/**
 * Decides which errors abort a whole transaction, and which fail only their command.
 *
 * Redis continues an EXEC or a script after a command error such as WRONGTYPE. But it never fails
 * midway because of a size limit, a quota, a disk or another process, so its clients do not look
 * for such errors among the replies. These errors therefore undo the EXEC or the script. They also
 * abort a transaction started by BEGIN, unless a single command was too large.
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { KeyCommandLimitError } from "../../models/keys/key-error.ts";
import { mongoCodeOf, mongoErrorCodes } from "../../mql/mql-error.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import {
  abortReasonBucketMoved,
  convertUnknownOutcomeToAbort,
  transactionAbortedError,
} from "../../sharding/links/local-shard.ts";
import { errorReplyText, isReplyError, ReplyError, TransactionAbortError } from "./reply-error.ts";
import { runWriteCommands } from "./workflows/workflow-command-names.ts";

/** MongoDB's code for a result of `distinct` above 16 MB. It has no name. */
const DISTINCT_TOO_LARGE = 17_217;

/** The query language reports these limits as INVALID_ARGUMENT. */
const documentLimits: ReadonlySet<number | undefined> = new Set([
  mongoErrorCodes.BSONObjectTooLarge,
  mongoErrorCodes.ExceededMemoryLimit,
  mongoErrorCodes.MaxTimeMSExpired,
  mongoErrorCodes.Interrupted,
  DISTINCT_TOO_LARGE,
]);

/** The RESP error prefixes that always abort a transaction. */
const failureCodes: ReadonlySet<string | undefined> = new Set([
  "TRYAGAIN",
  "NOT_COMMITTED",
  "MISCONF",
  "BUSY",
  "OOM",
]);

export function isFatalToTransaction(error: unknown): boolean {
  if (isReplyError(error))
    return error instanceof TransactionAbortError || error instanceof KeyCommandLimitError;
  if (!isCronosError(error) || error.kind !== "request" || error.code === "TOO_LARGE") return true;
  if (error.code === "EXPECTATION_FAILED" || error.details["failsTransaction"] === true)
    return true;
  return error.details["isLimit"] === true || documentLimits.has(mongoCodeOf(error));
}

/** Makes any error of a workflow write one that aborts transactions. Returns others unchanged. */
export function escalateWorkflowError(command: string, error: unknown): unknown {
  if (!runWriteCommands.has(command) || isFatalToTransaction(error)) return error;
  return new TransactionAbortError(errorReplyText(error));
}

/**
 * Whether an error that aborts transactions was caused by the request rather than by the server.
 */
export function isSizeLimitError(error: unknown): boolean {
  if (isReplyError(error)) return !failureCodes.has(error.message.split(" ", 1)[0]);
  return isCronosError(error) && error.kind === "request";
}

/** Rolls the transaction back if the error aborts it. Its later commands then return the error. */
export function abortOnFatalError(
  transaction: InteractiveTransaction | undefined,
  error: unknown,
): void {
  if (isFatalToTransaction(error))
    transaction?.end(toSerializableError(convertUnknownOutcomeToAbort(error)));
}

/**
 * Converts an error to a CronosError that a transaction can store or another process can receive.
 * It keeps the reply text, and whether the error aborts transactions.
 */
export function toSerializableError(error: unknown): CronosError {
  if (!isReplyError(error)) return toCronosError(error);
  const [word, ...rest] = error.message.split(" ");
  const details = { word, reply: rest.join(" "), failsTransaction: isFatalToTransaction(error) };
  return new CronosError("INVALID_ARGUMENT", error.message, { details });
}

/**
 * Converts another shard's error reply to an error. The prefix ERR does not show whether it aborts
 * the transaction. If it does, that shard has already aborted its part, so the commit will fail.
 */
export function parseErrorReply(reply: Buffer): ReplyError | CronosError {
  const text = reply.toString("utf8", 1, reply.length - 2);
  // Keep this reason, for which a script or an EXEC begins again.
  const moved = text.startsWith("NOT_COMMITTED") && transactionAbortedError(abortReasonBucketMoved);
  if (moved && text.endsWith(moved.message)) return moved;
  const [code] = text.split(" ", 1);
  return failureCodes.has(code) ? new TransactionAbortError(text) : new ReplyError(text);
}
