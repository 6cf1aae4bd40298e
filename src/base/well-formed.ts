/**
 * Rejects names that contain a lone surrogate. UTF-8 encodes every lone surrogate as U+FFFD, so two
 * different names could become identical when stored.
 */
import { CronosError } from "./errors.ts";

/**
 * Throws INVALID_ARGUMENT if `text` has a lone surrogate. `what` labels the value in the message.
 */
export function checkWellFormedUnicode(what: string, text: unknown): void {
  // Ignore non-strings, which separate type checks reject.
  if (typeof text !== "string" || text.isWellFormed()) return;
  const position = text.search(/\p{Surrogate}/u) + 1;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `${what} must be well-formed text: it has half a surrogate pair at character ${position}`,
  );
}
