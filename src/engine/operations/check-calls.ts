/**
 * Wraps an interface so that its functions check their arguments first. A table has a row for each
 * function; the compiler reports a missing one:
 *
 *   const checkedKeys = checkedBy<KeysApi>("keys", {
 *     get: takes({ key: bytes }),
 *     set: takes({ key: bytes, value, options: optional(setOptions) }),
 *     …
 *
 * A function that returns a promise rejects it; the others throw.
 */
import { assert } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { refusalOf } from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";
import { tooManyItems } from "./item-limit.ts";

/** The arguments of one function, in their order. */
export interface Row {
  readonly names: readonly string[];
  readonly shapes: readonly Shape[];
  /** Of all further arguments. */
  readonly rest?: Shape;
  /** Counts the items in an argument, for the limit of item-limit.ts. Default: those of `rest`. */
  readonly countItems?: (args: readonly unknown[]) => number;
  /** Its answer is no promise, whatever the others have. */
  readonly isAtOnce: boolean;
  /** Creates a checked one of what it returns. */
  readonly checkResult?: (result: unknown, itemsMax?: number) => unknown;
}

/** A row for each function, a table for each object with functions, "data" for what has none. */
export type Rows<Api> = {
  readonly [Name in keyof Api]-?: Api[Name] extends (...args: never) => unknown
    ? Row
    : Api[Name] extends object
      ? Rows<Api[Name]>
      : "data";
};

/** Arguments by name. */
export function takes(args: Readonly<Record<string, Shape>> = {}): Row {
  return { names: Object.keys(args), shapes: Object.values(args), isAtOnce: false };
}

/** The same, and then any number of others. */
export function takesMany(row: Row, name: string, rest: Shape): Row {
  return { ...row, names: [...row.names, name], rest };
}

/** An argument, by default the last, is an object or a list whose entries count as items. */
export function withItems(row: Row, at = row.shapes.length - 1): Row {
  return { ...row, countItems: (args) => sizeOf(args[at]) };
}

function sizeOf(value: unknown): number {
  if (Array.isArray(value)) return value.length;
  return typeof value === "object" && value !== null ? Object.keys(value).length : 0;
}

/** A function whose answer is no promise. */
export function atOnce<Kind extends Row>(row: Kind): Kind {
  return { ...row, isAtOnce: true };
}

/** One that gives an object, whose functions check their arguments, too. */
export function gives<Api>(row: Row, checked: (api: Api, itemsMax?: number) => Api): Row {
  // It returns what its interface says; the tables of both are made for that.
  return { ...row, isAtOnce: true, checkResult: (result, max) => checked(result as Api, max) };
}

/**
 * Creates checked versions of objects with the interface. `name` is what errors call them;
 * `answers` says what their functions give.
 */
export function checkedBy<Api extends object>(
  name: string,
  rows: Rows<Api>,
  answers: "promises" | "values" = "promises",
): (api: Api, itemsMax?: number) => Api {
  const check = checkedMembers(name, rows, answers);
  // It has the members of the rows, which are those of the interface.
  return (api, itemsMax) => check(api, api, itemsMax) as Api;
}

interface Table {
  readonly [member: string]: Row | Table | "data";
}

/** Creates a checked member of an object out of its own one. */
type Wrap = (member: unknown, api: object, itemsMax: number | undefined) => unknown;

/**
 * Each function is created on demand: an object that lives for one call, or for one
 * transaction, has many and needs two or three. It may be used without its object.
 */
function checkedMembers(name: string, rows: Table, answers: "promises" | "values"): Wrap {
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

function wrapOf(path: string, row: Row | Table | "data", answers: "promises" | "values"): Wrap {
  if (row === "data") return (member) => member;
  if (!isRow(row)) return checkedMembers(path, row, answers);
  return callOf(`${path}()`, row, answers === "promises" && !row.isAtOnce);
}

function isRow(row: Row | Table): row is Row {
  return Array.isArray(row.shapes);
}

function callOf(name: string, row: Row, rejects: boolean): Wrap {
  const { checkResult = (result: unknown): unknown => result } = row;
  return (method, api, itemsMax) => {
    assert(typeof method === "function", "What takes arguments must be a function");
    return (...args: unknown[]): unknown => {
      const refusal = refusalIn(row, args, { name, itemsMax });
      if (refusal === undefined) return checkResult(Reflect.apply(method, api, args), itemsMax);
      if (rejects) return Promise.reject(refusal);
      throw refusal;
    };
  };
}

/** The error for too many items, or for the first argument that is wrong. */
export function refusalIn(
  { names, shapes, rest, countItems }: Row,
  args: readonly unknown[],
  { name, itemsMax }: { readonly name: string; readonly itemsMax: number | undefined },
): CronosError | undefined {
  const count = shapes.length;
  const excess = tooManyItems(name, countItems?.(args) ?? args.length - count, itemsMax);
  if (excess !== undefined) return excess;
  for (let at = 0; at < count; at++) {
    const shape = shapes[at] as Shape;
    if (!shape.accepts(args[at])) return refusalOf(shape, args[at], `${name} ${names[at]}`);
  }
  if (rest === undefined) return undefined;
  for (let at = count; at < args.length; at++) {
    if (!rest.accepts(args[at])) {
      return refusalOf(rest, args[at], `${name} ${names[count]}[${at - count}]`);
    }
  }
  return undefined;
}
