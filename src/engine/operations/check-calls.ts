/**
 * Wraps an interface so that its functions validate their arguments first. A table gives each
 * function's signature, and the compiler reports a missing entry:
 *
 *   const withKeysArgumentChecks = createArgumentCheckWrapper<KeysApi>("keys", {
 *     get: defineCallSignature({ key: bytes }),
 *     set: defineCallSignature({ key: bytes, value, options: optional(setOptions) }),
 *     …
 *
 * On invalid arguments, an async function rejects and a synchronous function throws.
 */
import { callWithList, variadic } from "../../base/argument-lists.ts";
import { assert } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { areStepsTimed, timeStep } from "../../ports/step-timer.ts";
import { shapeError } from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";
import { findTooManyItemsError } from "./item-limit.ts";

/** The names and shapes of a function's arguments, in order. */
export interface CallSignature {
  readonly names: readonly string[];
  readonly shapes: readonly Shape[];
  /** The shape of each rest argument. */
  readonly rest?: Shape;
  /** Counts a call's items for item-limit.ts. By default, the rest arguments are counted. */
  readonly countItems?: (args: readonly unknown[]) => number;
  /**
   * True if the function returns synchronously, even if the rest of its interface returns promises.
   */
  readonly isAtOnce: boolean;
  /** Wraps the returned object so that its functions validate their arguments too. */
  readonly checkResult?: (result: unknown, itemsMax?: number) => unknown;
}

/**
 * Has a signature for each function, a nested table for each object, and "data" for plain values.
 */
export type CallSignatures<Api> = {
  readonly [Name in keyof Api]-?: Api[Name] extends (...args: never) => unknown
    ? CallSignature
    : Api[Name] extends object
      ? CallSignatures<Api[Name]>
      : "data";
};

/** Builds a signature from argument names and shapes. */
export function defineCallSignature(args: Readonly<Record<string, Shape>> = {}): CallSignature {
  return { names: Object.keys(args), shapes: Object.values(args), isAtOnce: false };
}

/** Adds a rest parameter to a signature. */
export function withRestParameter(row: CallSignature, name: string, rest: Shape): CallSignature {
  return { ...row, names: [...row.names, name], rest };
}

/** Counts the entries of one argument (by default the last) towards the item limit. */
export function withArgumentItemLimit(
  row: CallSignature,
  at = row.shapes.length - 1,
): CallSignature {
  return { ...row, countItems: (args) => sizeOf(args[at]) };
}

function sizeOf(value: unknown): number {
  if (Array.isArray(value)) return value.length;
  return typeof value === "object" && value !== null ? Object.keys(value).length : 0;
}

/** Marks a function as returning synchronously rather than a promise. */
export function markSignatureSynchronous<Kind extends CallSignature>(row: Kind): Kind {
  return { ...row, isAtOnce: true };
}

/** Marks a function as returning an object that is to be wrapped with `checked`. */
export function withChecksOnReturnedApi<Api>(
  row: CallSignature,
  checked: (api: Api, itemsMax?: number) => Api,
): CallSignature {
  // The cast is safe because both tables are written against the same interfaces.
  return { ...row, isAtOnce: true, checkResult: (result, max) => checked(result as Api, max) };
}

/**
 * Returns a function that wraps implementations of `Api` with argument checks. `name` appears in
 * errors, and the last parameter says whether the functions return promises or values.
 */
export function createArgumentCheckWrapper<Api extends object>(
  name: string,
  rows: CallSignatures<Api>,
  answers: "promises" | "values" = "promises",
): (api: Api, itemsMax?: number) => Api {
  const check = checkedMembers(name, rows, answers);
  // The cast is safe because the table has exactly the members of `Api`.
  return (api, itemsMax) => check(api, api, itemsMax) as Api;
}

interface Table {
  readonly [member: string]: CallSignature | Table | "data";
}

/** Wraps one member of an object with its checks. */
type MemberWrapper = (member: unknown, api: object, itemsMax: number | undefined) => unknown;

/**
 * Builds wrappers lazily, because a short-lived object such as a `tx` has many functions and uses
 * only two or three. A wrapper also works when detached from its object.
 */
function checkedMembers(name: string, rows: Table, answers: "promises" | "values"): MemberWrapper {
  class Checked {
    readonly #api: object;
    readonly #itemsMax: number | undefined;

    constructor(api: object, itemsMax: number | undefined) {
      this.#api = api;
      this.#itemsMax = itemsMax;
    }

    static {
      for (const [member, row] of Object.entries(rows)) {
        const wrap = wrapOf(`${name}.${member}`, row, answers);
        const get = function (this: Checked): unknown {
          return wrap(Reflect.get(this.#api, member), this.#api, this.#itemsMax);
        };
        Object.defineProperty(this.prototype, member, { get, enumerable: true });
      }
    }
  }
  return (api, _owner, itemsMax) => {
    assert(typeof api === "object" && api !== null, "What has members must be an object");
    return new Checked(api, itemsMax);
  };
}

function wrapOf(
  path: string,
  row: CallSignature | Table | "data",
  answers: "promises" | "values",
): MemberWrapper {
  if (row === "data") return (member) => member;
  if (!isCallSignature(row)) return checkedMembers(path, row, answers);
  return callOf(`${path}()`, row, answers === "promises" && !row.isAtOnce);
}

function isCallSignature(row: CallSignature | Table): row is CallSignature {
  return Array.isArray(row.shapes);
}

function callOf(name: string, row: CallSignature, rejects: boolean): MemberWrapper {
  const { checkResult = (result: unknown): unknown => result } = row;
  return (method, api, itemsMax) => {
    assert(typeof method === "function", "What takes arguments must be a function");
    const call = (args: readonly unknown[]): unknown => {
      const refusal = findArgumentError(row, args, { name, itemsMax });
      if (refusal === undefined) return checkResult(callWithList(method, api, args), itemsMax);
      if (rejects) return Promise.reject(refusal);
      throw refusal;
    };
    return variadic((args) => (areStepsTimed() ? timeStep(name, () => call(args)) : call(args)));
  };
}

/** Returns the error for too many items or for the first invalid argument, if any. */
export function findArgumentError(
  { names, shapes, rest, countItems }: CallSignature,
  args: readonly unknown[],
  { name, itemsMax }: { readonly name: string; readonly itemsMax: number | undefined },
): CronosError | undefined {
  const count = shapes.length;
  // Counting the fields of a large object takes long, so it is skipped if there is no limit.
  const items = (itemsMax ?? 0) === 0 ? 0 : (countItems?.(args) ?? args.length - count);
  const excess = findTooManyItemsError(name, items, itemsMax);
  if (excess !== undefined) return excess;
  for (let at = 0; at < count; at++) {
    const shape = shapes[at] as Shape;
    if (!shape.accepts(args[at])) return shapeError(shape, args[at], `${name} ${names[at]}`);
  }
  if (rest === undefined) return undefined;
  for (let at = count; at < args.length; at++) {
    if (!rest.accepts(args[at])) {
      return shapeError(rest, args[at], `${name} ${names[count]}[${at - count}]`);
    }
  }
  return undefined;
}
