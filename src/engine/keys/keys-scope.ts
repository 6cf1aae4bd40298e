/** Redis keys inside a transaction: the operations of `tx.keys()` in db.transact(). */
import { addListForm } from "../../base/argument-lists.ts";
import { CronosError } from "../../base/errors.ts";
import { globMatches, globPrefix } from "../../base/glob.ts";
import type { Key } from "../../base/key.ts";
import { keyToBytes, KEY_U48_MAX } from "../../base/key.ts";
import {
  deleteKey,
  setKeyExpiry,
  expiryOfKey,
  listKeys,
  removeKeyExpiry,
  typeOfKey,
} from "../../models/keys/generic.ts";
import {
  deleteHashFields,
  getHashField,
  incrementHashField,
  setHashFields,
} from "../../models/keys/hashes.ts";
import { keyTypeCodes } from "../../models/keys/header.ts";
import type { KeyType, KeyTypeName } from "../../models/keys/header.ts";
import type { KeyOperationContext, ExpiryUpdate } from "../../models/keys/keys.ts";
import { shortenLongName } from "../../models/keys/rows.ts";
import { getString, incrementString, setStringWithOptions } from "../../models/keys/strings.ts";
import { keyTypeInfo } from "../../models/keys/key-types.ts";
import type { SetStringOptions } from "../../models/keys/strings.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import {
  TransactionListOperations,
  TransactionSetOperations,
  TransactionSortedSetOperations,
} from "./collection-operations.ts";
import type { ListScope, SetScope, SortedScope } from "./collections-api.ts";
import type {
  HashEntry,
  HashScope,
  KeyScanOptions,
  KeySetOptions,
  KeySetResult,
  KeysScope,
} from "./keys-api.ts";
import { writeKeyAtomically, translateKeyErrors } from "./scope-errors.ts";
import { finishKeyCall } from "./stepped-call.ts";
import { callsWithMany, hashGetAllCall } from "./stepped-key-calls.ts";
import type { Bytes, Value } from "./zmap-api.ts";
import { copyBytes, toBinaryKey, valueToBytes } from "./zmap-scope.ts";

/** The number of keys examined per page of a scan. */
const PAGE_KEYS = 256;

/** Returns the key operations bound to a running transaction and a keyspace. */
export function createTransactionKeysApi(tx: Transaction, keys: KeyOperationContext): KeysScope {
  return new TransactionKeyOperations(tx, keys);
}

/** One page of a scan. `next` is the position to continue from, or undefined at the end. */
export interface ScanPage {
  readonly keys: readonly Buffer[];
  readonly next: Key | undefined;
}

/** Returns the position at which a scan starts. */
export function keyScanStartPosition({ after }: KeyScanOptions): Key {
  return after === undefined ? "" : `${shortenLongName(toBinaryKey(after))}\0`;
}

/** Reads the page of a scan that starts at `from`. */
export function readKeyScanPage(
  view: ReadView,
  keys: KeyOperationContext,
  { from, options }: { readonly from: Key; readonly options: KeyScanOptions },
): ScanPage {
  const { type } = options;
  const match = options.match === undefined ? undefined : toBinaryKey(options.match);
  // Skip the rows that sort before the pattern's literal prefix.
  const first =
    match === undefined ? "" : shortenLongName(globPrefix(match)).slice(0, PREFIX_BYTES_MAX);
  const start = from > first ? from : first;
  const { keys: found, next } = listKeys(view, keys, { from: start, limit: PAGE_KEYS });
  const isPastPrefix = next !== undefined && next.slice(0, first.length) > first;
  const wanted = found.filter((each) => {
    const isType = type === undefined || keyTypeCodes[type] === each.type;
    return isType && (match === undefined || globMatches(match, each.key));
  });
  return { keys: wanted.map(({ key }) => keyToBytes(key)), next: isPastPrefix ? undefined : next };
}

/**
 * This many leading bytes of a key always appear verbatim in its row key, even if the key is long.
 */
const PREFIX_BYTES_MAX = 800;

/** This is a class rather than closures because one instance is allocated per key operation. */
class TransactionKeyOperations implements KeysScope {
  readonly #tx: Transaction;
  readonly #keys: KeyOperationContext;

  constructor(tx: Transaction, keys: KeyOperationContext) {
    this.#tx = tx;
    this.#keys = keys;
  }

  static {
    addListForm(this.prototype.delete, function (this: TransactionKeyOperations, args) {
      return finishKeyCall(this.#tx, this.#keys, callsWithMany.delete(args));
    });
    addListForm(this.prototype.exists, function (this: TransactionKeyOperations, args) {
      return finishKeyCall(this.#tx, this.#keys, callsWithMany.exists(args));
    });
  }

  get hash(): HashScope {
    return new TransactionHashOperations(this.#tx, this.#keys);
  }

  get list(): ListScope {
    return new TransactionListOperations(this.#tx, this.#keys);
  }

  get sets(): SetScope {
    return new TransactionSetOperations(this.#tx, this.#keys);
  }

  get sorted(): SortedScope {
    return new TransactionSortedSetOperations(this.#tx, this.#keys);
  }

  get(key: Bytes): Buffer | undefined {
    return translateKeyErrors(key, () =>
      copyBytes(getString(this.#tx, this.#keys, toBinaryKey(key))),
    );
  }

  set(key: Bytes, value: Value, options: KeySetOptions = {}): KeySetResult {
    const rules = setRules(options, this.#keys.now);
    return writeKeyAtomically(this.#tx, key, () => {
      const request = { ...rules, key: toBinaryKey(key), value: valueToBytes(value) };
      const { stored, old } = setStringWithOptions(this.#tx, this.#keys, request);
      return { stored, old: copyBytes(old) };
    });
  }

  delete(...names: Bytes[]): number {
    const tx = this.#tx;
    const keys = this.#keys;
    const deleted = (): Bytes[] => names.filter((name) => deleteKey(tx, keys, toBinaryKey(name)));
    return writeKeyAtomically(tx, names[0] ?? "", () => deleted().length);
  }

  exists(...keys: Bytes[]): number {
    const { length } = keys.filter((key) => this.#typeOf(key) !== undefined);
    return length;
  }

  expire(key: Bytes, ms: number): boolean {
    const expiresAt = expiryAfter("ms", ms, { unitMs: 1, now: this.#keys.now, min: 0 });
    const expiry = { key: toBinaryKey(key), expiresAt, condition: {} };
    return writeKeyAtomically(this.#tx, key, () => setKeyExpiry(this.#tx, this.#keys, expiry));
  }

  ttl(key: Bytes): number | undefined {
    const expiry = expiryOfKey(this.#tx, this.#keys, toBinaryKey(key));
    if (expiry === -2) return undefined;
    return expiry === -1 ? Number.POSITIVE_INFINITY : expiry - this.#keys.now;
  }

  persist(key: Bytes): boolean {
    return writeKeyAtomically(this.#tx, key, () =>
      removeKeyExpiry(this.#tx, this.#keys, toBinaryKey(key)),
    );
  }

  increment(key: Bytes, by: bigint | number = 1n): bigint {
    const increment = { key: toBinaryKey(key), by: BigInt(by) };
    return writeKeyAtomically(this.#tx, key, () =>
      incrementString(this.#tx, this.#keys, increment),
    );
  }

  type(key: Bytes): KeyTypeName | undefined {
    const type = this.#typeOf(key);
    return type === undefined ? undefined : keyTypeInfo(type).name;
  }

  *scan(options: KeyScanOptions = {}): Generator<Buffer> {
    let from: Key | undefined = keyScanStartPosition(options);
    while (from !== undefined) {
      const page: ScanPage = readKeyScanPage(this.#tx, this.#keys, { from, options });
      yield* page.keys;
      from = page.next;
    }
  }

  #typeOf(key: Bytes): KeyType | undefined {
    return typeOfKey(this.#tx, this.#keys, toBinaryKey(key));
  }
}

class TransactionHashOperations implements HashScope {
  readonly #tx: Transaction;
  readonly #keys: KeyOperationContext;

  constructor(tx: Transaction, keys: KeyOperationContext) {
    this.#tx = tx;
    this.#keys = keys;
  }

  static {
    addListForm(this.prototype.delete, function (this: TransactionHashOperations, args) {
      return finishKeyCall(this.#tx, this.#keys, callsWithMany["hash.delete"](args));
    });
  }

  get(key: Bytes, field: Bytes): Buffer | undefined {
    const location = { key: toBinaryKey(key), name: toBinaryKey(field) };
    return translateKeyErrors(key, () => copyBytes(getHashField(this.#tx, this.#keys, location)));
  }

  set(key: Bytes, fields: Readonly<Record<string, Value>>): number {
    const pairs = Object.entries(fields).map(([field, value]) => {
      return [toBinaryKey(field), valueToBytes(value)] as const;
    });
    if (pairs.length === 0) return 0;
    return writeKeyAtomically(this.#tx, key, () => {
      return setHashFields(this.#tx, this.#keys, { key: toBinaryKey(key), fields: pairs });
    });
  }

  delete(key: Bytes, ...fields: Bytes[]): number {
    const removal = { key: toBinaryKey(key), names: fields.map(toBinaryKey) };
    return writeKeyAtomically(this.#tx, key, () => deleteHashFields(this.#tx, this.#keys, removal));
  }

  getAll(key: Bytes): HashEntry[] {
    return finishKeyCall(this.#tx, this.#keys, hashGetAllCall(key));
  }

  increment(key: Bytes, field: Bytes, by: bigint | number = 1n): bigint {
    const increment = { key: toBinaryKey(key), name: toBinaryKey(field), by: BigInt(by) };
    return writeKeyAtomically(this.#tx, key, () =>
      incrementHashField(this.#tx, this.#keys, increment),
    );
  }
}

function setRules(options: KeySetOptions, now: number): SetStringOptions {
  const { ex, px, keepTtl, nx, xx, get } = options;
  if (Number(ex !== undefined) + Number(px !== undefined) + Number(keepTtl === true) > 1) {
    throw new CronosError("INVALID_ARGUMENT", "Set accepts at most one of ex, px and keepTtl");
  }
  if (nx === true && xx === true) {
    throw new CronosError("INVALID_ARGUMENT", "Set accepts at most one of nx and xx");
  }
  let expiry: ExpiryUpdate = keepTtl === true ? "keep" : "none";
  if (ex !== undefined) expiry = expiryAfter("ex", ex, { unitMs: 1000, now, min: 1 });
  if (px !== undefined) expiry = expiryAfter("px", px, { unitMs: 1, now, min: 1 });
  return {
    expiry,
    ...(nx === true ? { only: "absent" } : {}),
    ...(xx === true ? { only: "present" } : {}),
    wantsOld: get === true,
  };
}

/** Converts a time to live into an absolute expiry in Unix ms. */
function expiryAfter(
  name: string,
  value: number,
  { unitMs, now, min }: { readonly unitMs: number; readonly now: number; readonly min: number },
): number {
  if (Number.isSafeInteger(value) && value >= min)
    return Math.min(now + value * unitMs, KEY_U48_MAX);
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Expiry ${name} must be an integer, ${min} or more: got ${value}`,
  );
}
