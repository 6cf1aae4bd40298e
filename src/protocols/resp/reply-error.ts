/**
 * Converts errors to RESP error replies: an upper-case prefix that programs match, then a message.
 */
import { toCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { isPartlyApplied } from "../../base/outcome.ts";
import { isQuotaRefusal } from "../../engine/limits/subject.ts";
import { KeyCommandError } from "../../models/keys/key-error.ts";

/** An error whose message is sent verbatim as the reply. */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
}

/** An error that aborts the whole enclosing transaction, rather than only the command. */
export class TransactionAbortError extends ReplyError {}

/**
 * The reply prefix for each error code, matching Redis or Kronotop where possible. `details.word`
 * overrides it, and the default is ERR.
 */
const words: Partial<Readonly<Record<ErrorCode, string>>> = {
  UNAUTHENTICATED: "NOAUTH",
  PERMISSION_DENIED: "NOPERM",
  CONFLICT: "NOT_COMMITTED",
  DISK_FULL: "MISCONF",
  READ_ONLY: "MISCONF",
  OVERLOADED: "BUSY",
  LIMIT_EXCEEDED: "BUSY",
  UNAVAILABLE: "TRYAGAIN",
  FENCED: "TRYAGAIN",
};

/** Whether the error's message can be sent verbatim as the reply. */
export function isReplyError(thrown: unknown): thrown is ReplyError | KeyCommandError {
  return thrown instanceof ReplyError || thrown instanceof KeyCommandError;
}

/** Returns the text of the error reply for any thrown value. */
export function errorReplyText(thrown: unknown): string {
  if (isReplyError(thrown)) return thrown.message;
  const error = toCronosError(thrown);
  const { code, message, details } = error;
  const text = typeof details["reply"] === "string" ? details["reply"] : message;
  // OOM is the prefix that Redis uses when it reaches its memory limit.
  if (isQuotaRefusal(error)) return `OOM ${text}`;
  // Use ERR for a partly applied command, because cluster clients would repeat it after TRYAGAIN.
  if (isPartlyApplied(error) && words[code] === "TRYAGAIN") return `ERR ${message}`;
  const word = typeof details["word"] === "string" ? details["word"] : words[code];
  return `${word ?? "ERR"} ${text}`;
}

export function syntaxError(): ReplyError {
  return new ReplyError("ERR syntax error");
}

export function notAnIntegerError(): ReplyError {
  return new ReplyError("ERR value is not an integer or out of range");
}

/** Returns the error for a command that another client unblocked with CLIENT UNBLOCK … ERROR. */
export function clientUnblockedError(): ReplyError {
  return new ReplyError("UNBLOCKED client unblocked via CLIENT UNBLOCK");
}

/** Returns the error for a wrong number of arguments. Subcommands are named like `config|get`. */
export function arityError(name: string): ReplyError {
  return new ReplyError(`ERR wrong number of arguments for '${name}' command`);
}
