/**
 * The values of Lua 5.1.
 *
 *   nil        undefined
 *   string     a string with one character per byte
 *   function   a Closure if it is written in Lua, otherwise a JavaScript function
 *   userdata   null; cjson.null is the only one
 *
 * Keys of tables are never names of JavaScript properties, so a script cannot reach a prototype.
 */
import { chargeAllocation, chargeSteps, chargeStepsForBytes } from "./meter.ts";

export type Value = undefined | null | boolean | number | string | Table | Closure | NativeFunction;
/** The return values of a call. A single value need not be wrapped in an array. */
export type CallResults = Value | readonly Value[];
/** A Lua function implemented in JavaScript. It may modify `args`. */
export type NativeFunction = (args: Value[]) => CallResults;

export const noValues: readonly Value[] = [];
/** The estimated memory of one array element, including spare capacity and a boxed number. */
export const BYTES_PER_ARRAY_ELEMENT = 24;
const TABLE_BYTES = 200;
const ENTRY_BYTES = 80;
/** A table with at most this many non-array keys is searched linearly, without a hash index. */
const SCANNED_KEYS_MAX = 8;

/** A local variable that an inner function uses. */
export interface UpvalueCell {
  value: Value;
}

/** An active call of a closure. */
export interface CallFrame {
  readonly slots: (Value | UpvalueCell)[];
  readonly upvalues: readonly UpvalueCell[];
  readonly varargs: readonly Value[];
  /** The call's return values, or the arguments for `tailCallee`. */
  results: CallResults;
  tailCallee: Closure | undefined;
}

/** A compiled function. */
export interface FunctionPrototype {
  readonly parameters: number;
  readonly hasVarargs: boolean;
  readonly slots: number;
  /** The depth of the function's syntax tree, which estimates its use of the JavaScript stack. */
  readonly nesting: number;
  readonly body: (frame: CallFrame) => unknown;
}

export class Closure {
  readonly code: FunctionPrototype;
  readonly upvalues: readonly UpvalueCell[];

  constructor(code: FunctionPrototype, upvalues: readonly UpvalueCell[]) {
    this.code = code;
    this.upvalues = upvalues;
  }
}

/**
 * A Lua table. Traversal visits the array part (`items`) and then the other keys in insertion
 * order.
 */
export class Table {
  /** Values of the keys 1 to n, some of which may be nil. The key n + 1 never has a value. */
  readonly items: Value[];
  metatable: Table | undefined = undefined;
  /** Whether scripts are prevented from modifying the table, so that all runs can share it. */
  isReadOnly = false;
  /**
   * Alternating keys and values. A removed key stays until a rebuild, because it may be passed to
   * next().
   */
  #entries: Value[] | undefined = undefined;
  #index: Map<Value, number> | undefined = undefined;
  #removed = 0;

  constructor(items: Value[] = []) {
    chargeAllocation(TABLE_BYTES + BYTES_PER_ARRAY_ELEMENT * items.length);
    this.items = items;
  }

  get(key: Value): Value {
    if (typeof key === "number" && this.#isItem(key)) return this.items[key - 1];
    const at = this.#find(key);
    return at < 0 ? undefined : this.#entries?.[at + 1];
  }

  /** The key must not be nil or NaN. */
  set(key: Value, value: Value): this {
    if (typeof key === "number" && this.#isItem(key)) this.items[key - 1] = value;
    else if (key !== this.items.length + 1) this.#setEntry(key, value);
    else if (value !== undefined) this.#append(value);
    return this;
  }

  /** The operator #: an index that has a value and is followed by nil, or 0. */
  get length(): number {
    const { items } = this;
    let high = items.length;
    if (high === 0 || items[high - 1] !== undefined) return high;
    let low = 0;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (items[middle - 1] === undefined) high = middle;
      else low = middle;
    }
    return low;
  }

  /** Returns the position at which a traversal continues after a key; -1 if the key is unknown. */
  positionAfter(key: Value): number {
    if (key === undefined) return 0;
    if (typeof key === "number" && this.#isItem(key)) return key;
    const at = this.#find(key);
    return at < 0 ? -1 : this.items.length + at / 2 + 1;
  }

  /** Returns the first key with a value at or after a position. */
  entryFrom(position: number): readonly [Value, Value] | undefined {
    const { items } = this;
    let at = position;
    for (; at < items.length; at++) {
      chargeSteps(1);
      if (items[at] !== undefined) return [at + 1, items[at]];
    }
    const entries = this.#entries ?? noValues;
    for (at = 2 * (at - items.length); at < entries.length; at += 2) {
      chargeSteps(1);
      if (entries[at + 1] !== undefined) return [entries[at], entries[at + 1]];
    }
    return undefined;
  }

  /** Returns all keys that have a value. */
  keys(): Value[] {
    const { items } = this;
    const entries = this.#entries ?? noValues;
    chargeAllocation(BYTES_PER_ARRAY_ELEMENT * (items.length + entries.length));
    const keys: Value[] = [];
    for (let at = 0; at < items.length; at++) if (items[at] !== undefined) keys.push(at + 1);
    for (let at = 0; at < entries.length; at += 2) {
      if (entries[at + 1] !== undefined) keys.push(entries[at]);
    }
    return keys;
  }

  #isItem(key: number): boolean {
    return (key | 0) === key && key > 0 && key <= this.items.length;
  }

  #find(key: Value): number {
    const entries = this.#entries;
    if (entries === undefined) return -1;
    if (typeof key === "string") chargeStepsForBytes(key.length);
    if (this.#index !== undefined) return this.#index.get(key) ?? -1;
    for (let at = 0; at < entries.length; at += 2) if (entries[at] === key) return at;
    return -1;
  }

  #append(value: Value): void {
    const { items } = this;
    for (let next = value; next !== undefined;) {
      chargeAllocation(BYTES_PER_ARRAY_ELEMENT);
      items.push(next);
      next = this.get(items.length + 1);
      if (next !== undefined) this.#setEntry(items.length + 1, undefined);
    }
  }

  #setEntry(key: Value, value: Value): void {
    const at = this.#find(key);
    const entries = this.#entries;
    if (entries !== undefined && at >= 0) {
      this.#removed += Number(value === undefined) - Number(entries[at + 1] === undefined);
      entries[at + 1] = value;
      return;
    }
    if (value === undefined) return;
    chargeAllocation(ENTRY_BYTES);
    if (entries === undefined) {
      this.#entries = [key, value];
      return;
    }
    this.#index?.set(key, entries.length);
    const count = entries.push(key, value) / 2;
    const needsIndex = this.#index === undefined && count > SCANNED_KEYS_MAX;
    if (needsIndex || 2 * this.#removed > count) this.#rebuild(entries);
  }

  #rebuild(old: readonly Value[]): void {
    const entries: Value[] = [];
    const index = new Map<Value, number>();
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] === undefined) continue;
      index.set(old[at], entries.length);
      entries.push(old[at], old[at + 1]);
    }
    this.#entries = entries;
    this.#index = index;
    this.#removed = 0;
  }
}

export function tableFromFields(fields: Readonly<Record<string, Value>>): Table {
  const table = new Table();
  for (const [name, value] of Object.entries(fields)) table.set(name, value);
  return table;
}

export function readOnlyTable(fields: Readonly<Record<string, Value>>): Table {
  const table = tableFromFields(fields);
  table.isReadOnly = true;
  return table;
}

export function typeName(value: Value): string {
  if (value === undefined) return "nil";
  if (value === null) return "userdata";
  if (typeof value !== "object") return typeof value;
  return value instanceof Table ? "table" : "function";
}

export function isTruthy(value: Value): boolean {
  return value !== undefined && value !== false;
}

export function isFunction(value: Value): value is Closure | NativeFunction {
  return typeof value === "function" || value instanceof Closure;
}

export function firstResult(results: CallResults): Value {
  return (Array.isArray(results) ? results[0] : results) as Value;
}

export function resultsToArray(results: CallResults): readonly Value[] {
  return Array.isArray(results) ? results : [results as Value];
}
