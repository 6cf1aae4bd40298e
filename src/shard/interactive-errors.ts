/** Why an interactive transaction has ended, and what it cannot know before its commit. */
import { CronosError } from "../base/errors.ts";

/** Made once: the stack trace of an error costs more than the rest of a small transaction. */
export const endings = {
  committed: new CronosError("CLOSED", "Transaction was ended by commit()"),
  rolledBack: new CronosError("CLOSED", "Transaction was rolled back"),
} as const;

export function idleError(timeoutMs: number): CronosError {
  const time = `${timeoutMs / 1_000} s`;
  return new CronosError(
    "TIMEOUT",
    `Transaction was rolled back after ${time} without a command: BEGIN another one, or ROLLBACK`,
    { details: { word: "TRANSACTION" } },
  );
}

/** As long as a stamp. */
export function anyStamp(): Uint8Array {
  return new Uint8Array(10);
}

export function unknownStamp(): never {
  throw new CronosError(
    "INVALID_ARGUMENT",
    "Stamped value cannot be read by its own transaction: it is known at commit",
    { details: { word: "ACCESSED_UNREADABLE" } },
  );
}
