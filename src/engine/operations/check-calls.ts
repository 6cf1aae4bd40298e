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

/** The arguments of one function, in their order. */
export interface Row {
  readonly names: readonly string[];
  readonly shapes: readonly Shape[];
  /** Of all further arguments. */
  readonly rest?: Shape;
  /** Its answer is no promise, whatever the others have. */
  readonly isAtOnce: boolean;
  /** Creates a checked one of what it returns. */
  readonly checkResult?: (result: unknown) => unknown;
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

/** A function whose answer is no promise. */
export function atOnce<Kind extends Row>(row: Kind): Kind {
  return { ...row, isAtOnce: true };
}

/** One that gives an object, whose functions check their arguments, too. */
export function gives<Api>(row: Row, checked: (api: Api) => Api): Row {
  // It returns what its interface says; the tables of both are made for that.
  return { ...row, isAtOnce: true, checkResult: (result) => checked(result as Api) };
}

/**
 * Creates checked versions of objects with the interface. `name` is what errors call them;
 * `answers` says what their functions give.
 */
export function checkedBy<Api extends object>(
  name: string,
  rows: Rows<Api>,
  answers: "promises" | "values" = "promises",
): (api: Api) => Api {
  const check = checkedMembers(name, rows, answers);
  // It has the members of the rows, which are those of the interface.
  return (api) => check(api, api) as Api;
}

interface Table {
  readonly [member: string]: Row | Table | "data";
}

/** Creates a checked member of an object out of its own one. */
type Wrap = (member: unknown, api: object) => unknown;

/**
 * Each function is created on demand: an object that lives for one call, or for one
 * transaction, has many and needs two or three. It may be used without its object.
 */
function checkedMembers(name: string, rows: Table, answers: "promises" | "values"): Wrap {
  class Checked {
    readonly #api: object;

    constructor(api: object) {
      this.#api = api;
    }

    static {
      for (const [member, row] of Object.entries(rows)) {
        const wrap = wrapOf(`${name}.${member}`, row, answers);
        const get = function (this: Checked): unknown {
          return wrap(Reflect.get(this.#api, member), this.#api);
        };
        Object.defineProperty(this.prototype, member, { get, enumerable: true });
      }
    }
  }
  return (api) => {
    assert(typeof api === "object" && api !== null, "What has members must be an object");
    return new Checked(api);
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
  return (method, api) => {
    assert(typeof method === "function", "What takes arguments must be a function");
    return (...args: unknown[]): unknown => {
      const refusal = refusalIn(name, row, args);
      if (refusal === undefined) return checkResult(Reflect.apply(method, api, args));
      if (rejects) return Promise.reject(refusal);
      throw refusal;
    };
  };
}

/** The error for the first argument that is wrong. */
export function refusalIn(
  name: string,
  { names, shapes, rest }: Row,
  args: readonly unknown[],
): CronosError | undefined {
  const count = shapes.length;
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
