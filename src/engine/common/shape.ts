/**
 * Runtime type checks ("shapes") for the arguments of public functions. accepts() runs on every
 * call, so it only returns a boolean. The explanation is computed only when a check fails.
 *
 *   const options = fields<KeySetOptions>({ ex: optional(integer), nx: optional(flag) });
 *   shapeError(options, { EX: 60 }, "keys.set() options")
 *     "Invalid keys.set() options.EX 60: expected one of ex, nx; did you mean ex?"
 *
 * Only types and field names are checked here. Other constraints, such as ranges and lengths, are
 * checked by the code that uses the value, so that they apply to all protocols.
 */
import { isInt64 } from "../../base/bigints.ts";
import { isRecord } from "../../base/is-record.ts";
import type { CronosError } from "../../base/errors.ts";
import { invalidArgumentError, describeValidNames } from "../../base/invalid-argument.ts";
import { stringifyIfNumber } from "../../base/number-text.ts";

export interface Shape {
  /** Describes the accepted values for error messages, such as "text, bytes or a number". */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  /** Returns the error for the first invalid member of an object or array, if there is one. */
  readonly refusal?: (value: object, field: string) => CronosError | undefined;
  /** Returns TOO_LARGE for a text that exceeds the shape's limit. */
  readonly sizeError?: (value: string, field: string) => CronosError | undefined;
  /** Converts an accepted value to the canonical type in which it is sent to a server. */
  readonly toWire?: (value: unknown) => unknown;
}

/** Builds the error for a value that the shape does not accept. */
export function shapeError(shape: Shape, value: unknown, field: string): CronosError {
  const isWhole = typeof value === "object" && value !== null;
  const part = isWhole ? shape.refusal?.(value, field) : undefined;
  if (part !== undefined) return part;
  const excess = typeof value === "string" ? shape.sizeError?.(value, field) : undefined;
  return excess ?? invalidArgumentError(field, value, shape.expected);
}

/** Throws a descriptive INVALID_ARGUMENT error unless the shape accepts the value. */
export function checkShape(shape: Shape, value: unknown, field: string): void {
  if (!shape.accepts(value)) throw shapeError(shape, value, field);
}

export function predicateShape(expected: string, accepts: Shape["accepts"]): Shape {
  return { expected, accepts };
}

/** Accepts everything: the code that uses the value checks it. */
export const anyValueShape = predicateShape("a value", () => true);
export const textShape = predicateShape("text", (value) => typeof value === "string");
export const numberShape = predicateShape("a number", (value) => typeof value === "number");
/** For numbers that are only compared, where NaN would silently mean "never" or "always". */
export const comparableNumberShape = predicateShape("a number other than NaN", (value) => {
  return typeof value === "number" && !Number.isNaN(value);
});
/** For sizes and durations that no later code checks. Infinity is accepted. */
export const amountShape = predicateShape("a number other than NaN, 0 or more", (value) => {
  return typeof value === "number" && value >= 0;
});
export const functionShape = predicateShape("a function", (value) => typeof value === "function");
export const objectShape = predicateShape(
  "an object",
  (value) => typeof value === "object" && value !== null,
);
/** Accepts a boolean, or null, which some callers pass to mean "not set". */
export const booleanOrNullShape = predicateShape("true or false", (given) => {
  return typeof given === "boolean" || given === null;
});
/** Like `booleanOrNullShape`, but also accepts 1 and 0 for backward compatibility. */
export const booleanOrBitShape = predicateShape("true or false", (given) => {
  return booleanOrNullShape.accepts(given) || given === 0 || given === 1;
});
export const abortSignalShape = predicateShape("an AbortSignal", (value) => {
  return typeof value === "object" && value !== null && "aborted" in value;
});

/** Accepts a key or field name: a string or bytes. */
export const textOrBytesShape = predicateShape("text or bytes", isBytesOrText);

/** Accepts a value to be stored. A number is stored as its decimal text. */
export const storableValueShape: Shape = {
  expected: "text, bytes or a number",
  accepts: (given) => isBytesOrText(given) || isFiniteNumber(given),
  toWire: stringifyIfNumber,
};

/** Accepts the value of a tag. */
export const textOrNumberShape: Shape = {
  expected: "text or a number",
  accepts: (given) => typeof given === "string" || isFiniteNumber(given),
  toWire: stringifyIfNumber,
};

const int32Max = 2 ** 31 - 1;

/**
 * Accepts an integer or Infinity, which is sent as the largest integer. Other numbers must be
 * rejected here, because the wire encoding would round, wrap or drop them before the server sees
 * them.
 */
export const integerShape = predicateShape("an integer", (given) => {
  return typeof given === "number" && Math.trunc(given) === given;
});
export const int32Shape = int32From(-int32Max - 1, "an integer of 32 bits");
export const nonNegativeInt32Shape = int32From(0, "an integer of 32 bits, 0 or more");
export const positiveInt32Shape = int32From(1, "an integer of 32 bits, 1 or more");

function int32From(min: number, expected: string): Shape {
  return predicateShape(expected, (given) => {
    return Number.isInteger(given) && Number(given) >= min && Number(given) <= int32Max;
  });
}

/** Accepts a safe integer, or a bigint that fits in 64 bits. */
export const int64Shape: Shape = {
  expected: "an integer of 64 bits: 5 or 5n",
  accepts: (given) => {
    if (typeof given !== "bigint") return Number.isSafeInteger(given);
    return isInt64(given);
  },
  toWire: (given) => (typeof given === "number" ? BigInt(given) : given),
};

export const nonEmptyTextShape = predicateShape("text of one character or more", (given) => {
  return typeof given === "string" && given !== "";
});

/** Rejects the empty name, which would select the default namespace when sent over the network. */
export const namespaceNameShape = predicateShape(
  'the name of a namespace, such as "global"',
  (given) => {
    return typeof given === "string" && given !== "";
  },
);

export function oneOf(words: readonly string[]): Shape {
  const known: ReadonlySet<unknown> = new Set(words);
  return predicateShape(`one of ${words.join(", ")}`, (given) => known.has(given));
}

export function optional({ accepts, ...rest }: Shape): Shape {
  return { ...rest, accepts: (given) => given === undefined || accepts(given) };
}

/** Like optional(), but also accepts null. */
export function orNull({ accepts, ...rest }: Shape): Shape {
  return { ...rest, accepts: (given) => given === undefined || given === null || accepts(given) };
}

export function listOf(item: Shape): Shape {
  return {
    expected: `a list of ${item.expected}`,
    accepts: (given) => Array.isArray(given) && given.every(item.accepts),
    refusal: (given, field) => {
      if (!Array.isArray(given)) return undefined;
      const index = given.findIndex((each) => !item.accepts(each));
      return shapeError(item, given[index], `${field}[${index}]`);
    },
  };
}

/** Accepts an object with arbitrary keys whose values all match `item`. */
export function recordOf(item: Shape): Shape {
  return {
    expected: `an object, by name ${item.expected}`,
    accepts: (given) =>
      // For a large object, Object.values() takes several times as long as this.
      isRecord(given) && Object.keys(given).every((name) => item.accepts(given[name])),
    toWire: (given) => {
      const { toWire } = item;
      if (toWire === undefined || !isRecord(given)) return given;
      return Object.fromEntries(Object.entries(given).map(([name, each]) => [name, toWire(each)]));
    },
    refusal: (given, field) => {
      if (!isRecord(given)) return undefined;
      const [name, part] = Object.entries(given).find(([, each]) => !item.accepts(each)) ?? [];
      return shapeError(item, part, `${field}.${name}`);
    },
  };
}

/** The shapes of all members of an object type. */
export type FieldShapes<T> = { readonly [Name in keyof T]-?: Shape };

/**
 * Accepts an object that has only the given fields. An undefined field counts as absent. The
 * `ignored` fields are tolerated too, because callers pass results back in as arguments.
 */
export function objectWithFields<T extends object>(
  shapes: FieldShapes<T>,
  ignored: readonly string[] = [],
): Shape {
  const names = Object.keys(shapes);
  const known = new Map<string, Shape>(Object.entries(shapes));
  for (const name of ignored) if (!known.has(name)) known.set(name, anyValueShape);
  const required = names.filter((name) => known.get(name)?.accepts(undefined) === false);
  const isRight = (given: Fields, name: string): boolean => {
    const part = known.get(name);
    if (part !== undefined) return part.accepts(given[name]);
    // Inherited properties, such as additions to Object.prototype, are ignored.
    return given[name] === undefined || !Object.hasOwn(given, name);
  };
  return {
    expected: `an object with ${names.join(", ")}`,
    accepts: (given) => {
      if (!isRecord(given)) return false;
      for (const name in given) if (!isRight(given, name)) return false;
      for (const name of required) if (given[name] === undefined) return false;
      return true;
    },
    refusal: (given, field) => {
      if (!isRecord(given)) return undefined;
      const wrong = [...Object.keys(given), ...required].find((name) => {
        return !isRight(given, name) || (required.includes(name) && given[name] === undefined);
      });
      if (wrong === undefined) return undefined;
      const part = known.get(wrong);
      if (part !== undefined) return shapeError(part, given[wrong], `${field}.${wrong}`);
      return invalidArgumentError(
        `${field}.${wrong}`,
        given[wrong],
        describeValidNames(wrong, names),
      );
    },
  };
}

type Fields = Readonly<Record<string, unknown>>;

function isFiniteNumber(given: unknown): boolean {
  return typeof given === "bigint" || Number.isFinite(given);
}

/** Returns true for a string or any typed array with one-byte elements. */
function isBytesOrText(given: unknown): boolean {
  if (typeof given === "string") return true;
  return ArrayBuffer.isView(given) && "BYTES_PER_ELEMENT" in given && given.BYTES_PER_ELEMENT === 1;
}
