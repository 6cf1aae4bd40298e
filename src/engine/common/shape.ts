/**
 * Shapes of arguments of public functions. accepts() runs on every call and only returns yes or no.
 * The reason, and the part that is wrong, are computed only for the error.
 *
 *   const options = fields<KeySetOptions>({ ex: optional(integer), nx: optional(flag) });
 *   refusalOf(options, { EX: 60 }, "keys.set() options")
 *     "Invalid keys.set() options.EX 60: expected one of ex, nx; did you mean ex?"
 *
 * Only types and names are checked here. Other rules (a range, the length of a text) are checked by
 * the code that uses the value, for all protocols alike.
 */
import { isInt64 } from "../../base/bigints.ts";
import type { CronosError } from "../../base/errors.ts";
import { invalidArgument, oneOfNames } from "../../base/invalid-argument.ts";
import { textOfNumber } from "../../base/number-text.ts";

export interface Shape {
  /** "text, bytes or a number". */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  /** The error for the part that is wrong, of a value with parts; undefined: none is. */
  readonly refusal?: (value: object, field: string) => CronosError | undefined;
  /** Converts an accepted value to the one type in which it is sent to a server. */
  readonly toWire?: (value: unknown) => unknown;
}

/** The error for a value that the shape does not accept. */
export function refusalOf(shape: Shape, value: unknown, field: string): CronosError {
  const isWhole = typeof value === "object" && value !== null;
  const part = isWhole ? shape.refusal?.(value, field) : undefined;
  if (part !== undefined) return part;
  return invalidArgument(field, value, shape.expected);
}

/** Throws INVALID_ARGUMENT, which names what is wrong, unless the shape accepts the value. */
export function checkShape(shape: Shape, value: unknown, field: string): void {
  if (!shape.accepts(value)) throw refusalOf(shape, value, field);
}

function simple(expected: string, accepts: Shape["accepts"]): Shape {
  return { expected, accepts };
}

/** Accepts everything: the code that uses the value checks it. */
export const anything = simple("a value", () => true);
export const text = simple("text", (value) => typeof value === "string");
export const number = simple("a number", (value) => typeof value === "number");
export const func = simple("a function", (value) => typeof value === "function");
export const object = simple("an object", (value) => typeof value === "object" && value !== null);
/** null is what some callers write for "not set". */
export const flag = simple("true or false", (given) => {
  return typeof given === "boolean" || given === null;
});
/** Of what is on or off, 1 and 0 have always done. */
export const onOff = simple("true or false", (given) => {
  return flag.accepts(given) || given === 0 || given === 1;
});
export const signal = simple("an AbortSignal", (value) => {
  return typeof value === "object" && value !== null && "aborted" in value;
});

/** Of keys and fields. */
export const bytes = simple("text or bytes", isBytesOrText);

/** Of what is stored: a number is its decimal text. */
export const value: Shape = {
  expected: "text, bytes or a number",
  accepts: (given) => isBytesOrText(given) || isFiniteNumber(given),
  toWire: textOfNumber,
};

/** Of tags. */
export const textOrNumber: Shape = {
  expected: "text or a number",
  accepts: (given) => typeof given === "string" || isFiniteNumber(given),
  toWire: textOfNumber,
};

const int32Max = 2 ** 31 - 1;

/**
 * Over the network, other numbers would be rounded or wrapped, or taken for "not set", before the
 * server could refuse them. Infinity arrives as the greatest integer.
 */
export const integer = simple("an integer", (given) => {
  return typeof given === "number" && Math.trunc(given) === given;
});
export const int32 = int32From(-int32Max - 1, "an integer of 32 bits");
export const ordinal = int32From(0, "an integer of 32 bits, 0 or more");
export const positive = int32From(1, "an integer of 32 bits, 1 or more");

function int32From(min: number, expected: string): Shape {
  return simple(expected, (given) => {
    return Number.isInteger(given) && Number(given) >= min && Number(given) <= int32Max;
  });
}

/** What is exact in 64 bits. */
export const int64: Shape = {
  expected: "an integer of 64 bits: 5 or 5n",
  accepts: (given) => {
    if (typeof given !== "bigint") return Number.isSafeInteger(given);
    return isInt64(given);
  },
  toWire: (given) => (typeof given === "number" ? BigInt(given) : given),
};

export const someText = simple("text of one character or more", (given) => {
  return typeof given === "string" && given !== "";
});

/** An empty one would mean another namespace over the network. */
export const namespaceName = simple('the name of a namespace, such as "global"', (given) => {
  return typeof given === "string" && given !== "";
});

export function oneOf(words: readonly string[]): Shape {
  const known: ReadonlySet<unknown> = new Set(words);
  return simple(`one of ${words.join(", ")}`, (given) => known.has(given));
}

export function optional({ accepts, ...rest }: Shape): Shape {
  return { ...rest, accepts: (given) => given === undefined || accepts(given) };
}

/** Where null is the same as nothing. */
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
      return refusalOf(item, given[index], `${field}[${index}]`);
    },
  };
}

/** An object with any names. */
export function recordOf(item: Shape): Shape {
  return {
    expected: `an object, by name ${item.expected}`,
    accepts: (given) => isFields(given) && Object.values(given).every(item.accepts),
    toWire: (given) => {
      const { toWire } = item;
      if (toWire === undefined || !isFields(given)) return given;
      return Object.fromEntries(Object.entries(given).map(([name, each]) => [name, toWire(each)]));
    },
    refusal: (given, field) => {
      if (!isFields(given)) return undefined;
      const [name, part] = Object.entries(given).find(([, each]) => !item.accepts(each)) ?? [];
      return refusalOf(item, part, `${field}.${name}`);
    },
  };
}

/** The shapes of all members of an object type. */
export type FieldShapes<T> = { readonly [Name in keyof T]-?: Shape };

/**
 * An object that has no other fields than these; an undefined one counts as absent. `ignored` may
 * be there, too: fields of results that callers pass as arguments again.
 */
export function fields<T extends object>(
  shapes: FieldShapes<T>,
  ignored: readonly string[] = [],
): Shape {
  const names = Object.keys(shapes);
  const known = new Map<string, Shape>(Object.entries(shapes));
  for (const name of ignored) if (!known.has(name)) known.set(name, anything);
  const required = names.filter((name) => known.get(name)?.accepts(undefined) === false);
  const isRight = (given: Fields, name: string): boolean => {
    const part = known.get(name);
    if (part !== undefined) return part.accepts(given[name]);
    // Not properties that were added to Object.prototype.
    return given[name] === undefined || !Object.hasOwn(given, name);
  };
  return {
    expected: `an object with ${names.join(", ")}`,
    accepts: (given) => {
      if (!isFields(given)) return false;
      for (const name in given) if (!isRight(given, name)) return false;
      for (const name of required) if (given[name] === undefined) return false;
      return true;
    },
    refusal: (given, field) => {
      if (!isFields(given)) return undefined;
      const wrong = [...Object.keys(given), ...required].find((name) => {
        return !isRight(given, name) || (required.includes(name) && given[name] === undefined);
      });
      if (wrong === undefined) return undefined;
      const part = known.get(wrong);
      if (part !== undefined) return refusalOf(part, given[wrong], `${field}.${wrong}`);
      return invalidArgument(`${field}.${wrong}`, given[wrong], oneOfNames(wrong, names));
    },
  };
}

type Fields = Readonly<Record<string, unknown>>;

function isFields(given: unknown): given is Fields {
  // Lists, bytes and maps have no names.
  return typeof given === "object" && given !== null && !(Symbol.iterator in given);
}

function isFiniteNumber(given: unknown): boolean {
  return typeof given === "bigint" || Number.isFinite(given);
}

/** Any view of single bytes. */
function isBytesOrText(given: unknown): boolean {
  if (typeof given === "string") return true;
  return ArrayBuffer.isView(given) && "BYTES_PER_ELEMENT" in given && given.BYTES_PER_ELEMENT === 1;
}
