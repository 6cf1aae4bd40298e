/**
 * Errors of the keys model, in Redis' words: RESP clients get them unchanged.
 */

/** An error with a Redis message, whose first word is the error code. */
export class KeyCommandError extends Error {
  override readonly name = "KeyError";
}

/**
 * An error for exceeding a limit that is lower than Redis's, so that Redis would have accepted the
 * command.
 */
export class KeyCommandLimitError extends KeyCommandError {}

/**
 * A WRONGTYPE error. It keeps the actual and expected types for the library's more detailed
 * message.
 */
export class WrongTypeError extends KeyCommandError {
  readonly found: string;
  readonly expected: string;

  constructor(found: string, expected: string) {
    super(wrongTypeMessage);
    this.found = found;
    this.expected = expected;
  }
}

export const wrongTypeMessage = "WRONGTYPE Operation against a key holding the wrong kind of value";
export const notIntegerMessage = "ERR value is not an integer or out of range";
export const notFloatMessage = "ERR value is not a valid float";
export const incrementOverflowMessage = "ERR increment or decrement would overflow";
export const decrementOverflowMessage = "ERR decrement would overflow";
export const nonFiniteResultMessage = "ERR increment would produce NaN or Infinity";
export const nonFiniteValueMessage = "ERR value is NaN or Infinity";
export const hashNotIntegerMessage = "ERR hash value is not an integer";
export const hashNotFloatMessage = "ERR hash value is not a float";
export const stringTooLongMessage = "ERR string exceeds maximum allowed size (proto-max-bulk-len)";
export const offsetOutOfRangeMessage = "ERR offset is out of range";
export const noSuchKeyMessage = "ERR no such key";

/** The maximum size of a string value, chosen to fit comfortably into one log record. */
export const STRING_BYTES_MAX = 16 * 1024 * 1024;
/** The default of proto-max-bulk-len in Redis. */
export const REDIS_STRING_BYTES_MAX = 512 * 1024 * 1024;
