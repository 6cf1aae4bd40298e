/**
 * Implements expect() of a call in atomic(). The expected value is always encoded as BSON and
 * decoded again, so that the comparison is the same in the client and on a server.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import { decodeBsonToPlainObject } from "../../documents/library/read-plain.ts";
import { encodeArgumentsAsBson } from "../../documents/library/write-plain.ts";

export class Expectation {
  /** A valid BSON document with the field `expected`. */
  readonly encoded: Buffer;

  constructor(encoded: Buffer) {
    this.encoded = encoded;
  }

  /** Throws INVALID_ARGUMENT for a value that no call can return. */
  static of(value: unknown): Expectation {
    // BSON omits undefined fields, which would then go unchecked.
    const fields = isPlainObject(value) ? Object.entries(value) : undefined;
    const expected = fields
      ? Object.fromEntries(fields.map(([n, each]) => [n, each ?? null]))
      : value;
    return new Expectation(encodeArgumentsAsBson("expect()", { expected }));
  }

  get value(): unknown {
    return decodeBsonToPlainObject(this.encoded)["expected"];
  }

  /** Compares the given fields of an object, and any other result as a whole. */
  isMetBy(result: unknown): boolean {
    const expected = this.value;
    if (!isPlainObject(expected) || !isPlainObject(result)) return isSame(expected, result);
    return Object.keys(expected).every((name) => isSame(expected[name], ownField(result, name)));
  }
}

export function unmetExpectationError(expectation: Expectation, actual: unknown): CronosError {
  const expected = expectation.value;
  const text = `Result is ${shown(actual)}: expected ${shown(expected)}`;
  return new CronosError("EXPECTATION_FAILED", text, { details: { expected, actual } });
}

const SHOWN_CHARS_MAX = 300;
const shownParts = { depth: 2, maxArrayLength: 10, maxStringLength: 100, breakLength: Infinity };

function shown(value: unknown): string {
  const readable = isBytes(value) ? Buffer.from(value.subarray(0, 100)).toString() : value;
  const text = inspect(readable, { ...shownParts, compact: true });
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text;
}

/** Text equals its UTF-8 bytes and a number its bigint, because arguments take either form too. */
function isSame(expected: unknown, actual: unknown): boolean {
  if (expected === undefined || expected === null) return actual === undefined || actual === null;
  if (isBytes(actual) && typeof expected !== "object")
    return Buffer.from(String(expected)).equals(actual);
  if (typeof actual === "bigint" && Number.isInteger(expected))
    return BigInt(expected as number) === actual;
  if (Array.isArray(expected) && Array.isArray(actual))
    return expected.length === actual.length && expected.every((it, at) => isSame(it, actual[at]));
  if (isPlainObject(expected) && isPlainObject(actual)) {
    const names = Object.keys({ ...expected, ...actual });
    return names.every((name) => isSame(ownField(expected, name), ownField(actual, name)));
  }
  return expected === actual || isDeepStrictEqual(expected, actual);
}

function ownField(object: Readonly<Record<string, unknown>>, name: string): unknown {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}

function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
