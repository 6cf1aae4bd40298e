/** cjson.encode(). Bytes above 127 are copied, whether or not they are UTF-8. */
import { chargeSteps } from "../runtime/meter.ts";
import { formatNumber } from "../runtime/numbers.ts";
import { libraryCallError } from "../runtime/state.ts";
import type { LuaError } from "../runtime/state.ts";
import { Table, typeName } from "../runtime/values.ts";
import type { Value } from "../runtime/values.ts";
import { TextBuilder } from "./text-builder.ts";

export interface EncoderSettings {
  encodeDepth: number;
  precision: number;
  encodesInvalidNumbers: boolean | "null";
  /**
   * An array is too sparse if its highest index exceeds both `sparseSafe` and this ratio × its
   * value count.
   */
  sparseRatio: number;
  sparseSafe: number;
  /** Whether an array that is too sparse is encoded as an object instead of raising an error. */
  convertsSparse: boolean | "null";
}

const escapes = Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0x2f) return "\\/";
  if (byte === 0x7f) return "\\u007f";
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return escaped.length > 1 ? escaped : undefined;
});

export class JsonEncoder {
  readonly #settings: EncoderSettings;
  readonly #text = new TextBuilder();

  constructor(settings: EncoderSettings) {
    this.#settings = settings;
  }

  encode(value: Value): string {
    this.#value(value, 1);
    return this.#text.finish();
  }

  #value(value: Value, depth: number): void {
    if (typeof value === "string") this.#string(value);
    else if (typeof value === "number") this.#text.add(this.#numberText(value));
    else if (value instanceof Table) this.#table(value, depth);
    else if (typeName(value) === "function") throw cannotEncode(value, "type not supported");
    else this.#text.add(String(value ?? null));
  }

  #numberText(value: number): string {
    const { precision, encodesInvalidNumbers } = this.#settings;
    if (Number.isFinite(value) || encodesInvalidNumbers === true) {
      return Number.isNaN(value) ? "nan" : formatNumber(value, precision);
    }
    if (encodesInvalidNumbers === "null") return "null";
    throw cannotEncode(value, "must not be NaN or Inf");
  }

  #string(value: string): void {
    chargeSteps(value.length >> 1);
    this.#text.add('"');
    let from = 0;
    for (let at = 0; at < value.length; at++) {
      const escaped = escapes[value.charCodeAt(at)];
      if (escaped === undefined) continue;
      this.#text.add(value.slice(from, at) + escaped);
      from = at + 1;
    }
    this.#text.add(`${value.slice(from)}"`);
  }

  #table(table: Table, depth: number): void {
    if (depth > this.#settings.encodeDepth) {
      throw libraryCallError(`Cannot serialise, excessive nesting (${depth})`);
    }
    const keys = table.keys();
    const length = this.#arrayLength(table, keys);
    if (length === 0) return this.#object(table, keys, depth);
    for (let key = 1; key <= length; key++) {
      this.#text.add(key === 1 ? "[" : ",");
      this.#value(table.get(key), depth + 1);
    }
    return this.#text.add("]");
  }

  #object(table: Table, keys: readonly Value[], depth: number): void {
    this.#text.add("{");
    for (const [at, key] of keys.entries()) {
      if (at > 0) this.#text.add(",");
      const name = typeof key === "number" ? this.#numberText(key) : key;
      if (typeof name !== "string") throw cannotEncode(key, "table key must be a number or string");
      this.#string(name);
      this.#text.add(":");
      this.#value(table.get(key), depth + 1);
    }
    this.#text.add("}");
  }

  /** Returns the table's length as a JSON array, or 0 if it must be encoded as an object. */
  #arrayLength(table: Table, keys: readonly Value[]): number {
    let length = 0;
    for (const key of keys) {
      if (typeof key !== "number" || key !== (key | 0) || key < 1) return 0;
      length = Math.max(length, key);
    }
    const { sparseRatio, sparseSafe, convertsSparse } = this.#settings;
    const lengthMax = Math.max(keys.length * sparseRatio, sparseSafe);
    if (sparseRatio === 0 || length <= lengthMax) return length;
    if (convertsSparse === true) return 0;
    throw cannotEncode(table, "excessively sparse array");
  }
}

function cannotEncode(value: Value, reason: string): LuaError {
  return libraryCallError(`Cannot serialise ${typeName(value)}: ${reason}`);
}
