/** Ordered maps inside a transaction: the operations of `tx.zmap()` in db.transact(). */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import { stringifyIfNumber } from "../../base/number-text.ts";
import { finishSteps, mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { createAtomicMutation } from "../../models/zmap/mutations.ts";
import {
  decodeD128,
  decodeF64,
  decodeI64,
  encodeD128,
  encodeF64,
  encodeI64,
  createD128Incrementer,
  createF64Incrementer,
  createI64Incrementer,
} from "../../models/zmap/numbers.ts";
import type { ValueIncrementer } from "../../models/zmap/numbers.ts";
import type { ZMapKeyspace } from "../../models/zmap/rows.ts";
import { resolveKeySelector } from "../../models/zmap/scan.ts";
import type { KeySelectorQuery } from "../../models/zmap/scan.ts";
import {
  modifyZMapValueWithoutRead,
  deleteZMapKey,
  deleteZMapRange,
  getZMapValue,
  getZMapRange,
  setZMapValue,
  readModifyWriteZMapValue,
} from "../../models/zmap/zmap.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Bytes, Value, ZMapEntry, ZMapNumbers, ZMapRange, ZMapScope } from "./zmap-api.ts";

/**
 * Returns the ordered-map operations bound to a running transaction and a namespace. Single-row
 * operations write as their last step, so only multi-row operations need a savepoint.
 */
export function createTransactionZMapApi(tx: Transaction, space: ZMapKeyspace): ZMapScope {
  return {
    get: (key) => copyBytes(getZMapValue(tx, space, toBinaryKey(key))),
    set: (key, value) =>
      setZMapValue(tx, space, { key: toBinaryKey(key), value: valueToBytes(value) }),
    delete: (key) => deleteZMapKey(tx, space, toBinaryKey(key)),
    deleteRange: ({ begin, end }) => {
      const range = { begin: optionalKey(begin), end: optionalKey(end) };
      tx.savepoint(() => deleteZMapRange(tx, space, range));
    },
    range: (range) => finishSteps(readZMapEntries(tx, space, range)),
    key: (key, selector) =>
      finishSteps(readZMapKey(tx, space, { key: toBinaryKey(key), selector })),
    mutate: (key, kind, param) => {
      modifyZMapValueWithoutRead(tx, space, {
        key: toBinaryKey(key),
        change: createAtomicMutation(kind, bytesOf(param)),
      });
    },
    i64: numbers(tx, space, i64),
    f64: numbers(tx, space, f64),
    d128: numbers(tx, space, d128),
  };
}

/** The operations that run in steps, because they scan. */
export function isSteppedZMapRead(name: string): name is "range" | "key" {
  return name === "range" || name === "key";
}

export function startZMapRead(
  view: ReadView,
  space: ZMapKeyspace,
  { name, args }: { readonly name: "range" | "key"; readonly args: readonly unknown[] },
): Steps<unknown> {
  // The casts are safe because the arguments were checked against the table of operations.
  if (name === "range") return readZMapEntries(view, space, args[0] as ZMapRange);
  const [key, selector] = args as Parameters<ZMapScope["key"]>;
  return readZMapKey(view, space, { key: toBinaryKey(key), selector });
}

function* readZMapKey(
  view: ReadView,
  space: ZMapKeyspace,
  query: KeySelectorQuery,
): Steps<Buffer | undefined> {
  const found = yield* resolveKeySelector(view, space, query);
  return found === undefined ? undefined : keyToBytes(found);
}

function* readZMapEntries(
  view: ReadView,
  space: ZMapKeyspace,
  range: ZMapRange,
): Steps<ZMapEntry[]> {
  return yield* mapInSteps(yield* getZMapRange(view, space, rangeOf(range)), ({ key, value }) => {
    return { key: keyToBytes(key), value: Buffer.from(value) };
  });
}

/** The encoding of a numeric type `T`. `Taken` is the additional type accepted as input. */
interface NumberFormat<T, Taken> {
  readonly decode: (value: Uint8Array) => T;
  readonly encode: (value: T | Taken) => Uint8Array;
  readonly increment: (delta: T | Taken) => ValueIncrementer;
}

const i64: NumberFormat<bigint, number> = {
  decode: decodeI64,
  encode: (value) => encodeI64(BigInt(value)),
  increment: (delta) => createI64Incrementer(BigInt(delta)),
};
const f64: NumberFormat<number, number> = {
  decode: decodeF64,
  encode: encodeF64,
  increment: createF64Incrementer,
};
const d128: NumberFormat<string, number | bigint> = {
  decode: decodeD128,
  encode: (value) => encodeD128(stringifyIfNumber(value)),
  increment: (delta) => createD128Incrementer(stringifyIfNumber(delta)),
};

function numbers<T, Taken>(
  tx: Transaction,
  space: ZMapKeyspace,
  format: NumberFormat<T, Taken>,
): ZMapNumbers<T, Taken> {
  return {
    get: (key) => {
      const value = getZMapValue(tx, space, toBinaryKey(key));
      return value === undefined ? undefined : format.decode(value);
    },
    set: (key, value) =>
      setZMapValue(tx, space, { key: toBinaryKey(key), value: format.encode(value) }),
    increment: (key, delta) => {
      readModifyWriteZMapValue(tx, space, {
        key: toBinaryKey(key),
        change: format.increment(delta),
      });
    },
  };
}

/** Converts a range for the model. The end selector is set so that `end` is exclusive. */
function rangeOf({ begin, end, limit, reverse }: ZMapRange): Parameters<typeof getZMapRange>[2] {
  if (limit !== undefined && !(Number.isSafeInteger(limit) && limit > 0)) {
    throw new CronosError("INVALID_ARGUMENT", `Limit must be an integer above 0: got ${limit}`);
  }
  return {
    begin: optionalKey(begin),
    end: optionalKey(end),
    endSelector: "first_greater_or_equal",
    limit,
    reverse,
  };
}

/** Converts a user-supplied key to the binary string used in row keys. */
export function toBinaryKey(bytes: Bytes): Key {
  // ASCII text is its own encoding, and checking that is several times as fast as encoding it.
  if (typeof bytes === "string" && Buffer.byteLength(bytes) === bytes.length) return bytes;
  return keyFromBytes(bytesOf(bytes));
}

function optionalKey(bytes: Bytes | undefined): Key | undefined {
  return bytes === undefined ? undefined : toBinaryKey(bytes);
}

/** Encodes a string as UTF-8 and passes bytes through. Throws INVALID_ARGUMENT for other types. */
export function bytesOf(bytes: Bytes): Uint8Array {
  if (typeof bytes === "string") return Buffer.from(bytes, "utf8");
  // instanceof would fail for arrays from another VM context, such as a test runner's.
  if (ArrayBuffer.isView(bytes) && bytes.BYTES_PER_ELEMENT === 1) return bytes;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Keys and values must be strings or Uint8Arrays: got ${typeOf(bytes)}`,
  );
}

/** Converts a value to the bytes to store. A number becomes its decimal text. */
export function valueToBytes(value: Value): Uint8Array {
  return bytesOf(stringifyIfNumber(value));
}

function typeOf(value: unknown): string {
  if (value === null || typeof value !== "object") return String(value);
  return value.constructor?.name ?? "an object";
}

export function copyBytes(bytes: Uint8Array | undefined): Buffer | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes);
}
