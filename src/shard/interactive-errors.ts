/**
 * The errors of interactive transactions, and stand-ins for the commit stamp, which is unknown
 * before the commit.
 */
import { CronosError } from "../base/errors.ts";

/** These errors are created once, because a stack trace costs more than a small transaction. */
export const transactionEndedErrors = {
  committed: new CronosError("CLOSED", "Transaction was ended by commit()"),
  rolledBack: new CronosError("CLOSED", "Transaction was rolled back"),
} as const;

export function idleTimeoutError(timeoutMs: number): CronosError {
  const time = `${timeoutMs / 1_000} s`;
  return new CronosError(
    "TIMEOUT",
    `Transaction was rolled back after ${time} without a command: BEGIN another one, or ROLLBACK`,
    { details: { word: "TRANSACTION" } },
  );
}

/** Returns a placeholder with the length of a commit stamp. */
export function placeholderCommitStamp(): Uint8Array {
  return new Uint8Array(10);
}

export function throwCommitStampUnknown(): never {
  throw new CronosError(
    "INVALID_ARGUMENT",
    "Stamped value cannot be read by its own transaction: it is known at commit",
    { details: { word: "ACCESSED_UNREADABLE" } },
  );
}
