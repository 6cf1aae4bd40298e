/** Makes the library's key operations fail atomically, with an error that names the key. */
import { CronosError } from "../../base/errors.ts";
import type { Steps } from "../../base/steps.ts";
import { KeyCommandError, WrongTypeError } from "../../models/keys/key-error.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Bytes } from "./zmap-api.ts";

/** Runs a write in a savepoint, so that a failure changes nothing even if the caller catches it. */
export function writeKeyAtomically<T>(tx: Transaction, key: Bytes, operation: () => T): T {
  return translateKeyErrors(key, () => tx.savepoint(operation));
}

/** The maximum number of characters of a key in an error message. */
const KEY_SHOWN_MAX = 100;

/**
 * Runs the operation and converts Redis-style errors to a CronosError that names the key. The Redis
 * error prefix is kept in `details.word`.
 */
export function translateKeyErrors<T>(key: Bytes, operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    throw translatedKeyError(key, error);
  }
}

/** Works like translateKeyErrors(), for steps. */
export function* translateKeyErrorsInSteps<T>(key: Bytes, steps: Steps<T>): Steps<T> {
  try {
    return yield* steps;
  } catch (error) {
    throw translatedKeyError(key, error);
  }
}

function translatedKeyError(key: Bytes, error: unknown): unknown {
  if (!(error instanceof KeyCommandError)) return error;
  const [, word = "ERR", rest = error.message] = /^([A-Z]+) ([^]*)$/.exec(error.message) ?? [];
  const name = Buffer.from(key).toString("utf8").slice(0, KEY_SHOWN_MAX);
  let message = `${rest.charAt(0).toUpperCase()}${rest.slice(1)}: key ${name}`;
  if (error instanceof WrongTypeError) message += ` is a ${error.found}, not a ${error.expected}`;
  return new CronosError("INVALID_ARGUMENT", message, { cause: error, details: { word, key } });
}
