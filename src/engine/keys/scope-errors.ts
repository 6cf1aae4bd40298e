/** How the library's operations on keys fail: atomically, with an error that names the key. */
import { CronosError } from "../../base/errors.ts";
import { KeyError, WrongTypeError } from "../../models/keys/key-error.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Bytes } from "./zmap-api.ts";

/** Runs what writes: all of it or, if it throws, nothing, also if the caller continues. */
export function change<T>(tx: Transaction, key: Bytes, operation: () => T): T {
  return inOurWords(key, () => tx.savepoint(operation));
}

/** Characters of a key in a message. */
const KEY_SHOWN_MAX = 100;

/** Runs it; errors in Redis' words become ours, which name the key and keep the first word. */
export function inOurWords<T>(key: Bytes, operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    const [, word = "ERR", rest = error.message] = /^([A-Z]+) ([^]*)$/.exec(error.message) ?? [];
    const name = Buffer.from(key).toString("utf8").slice(0, KEY_SHOWN_MAX);
    let message = `${rest.charAt(0).toUpperCase()}${rest.slice(1)}: key ${name}`;
    if (error instanceof WrongTypeError) message += ` is a ${error.found}, not a ${error.expected}`;
    throw new CronosError("INVALID_ARGUMENT", message, { cause: error, details: { word, key } });
  }
}
