/** Serializes a large response, such as all topics or a run with its signals, in steps. */
import { ChunkedText } from "../../base/chunked-text.ts";
import type { Steps } from "../../base/steps.ts";

/** A step serializes about this many values. */
const STEP_VALUES = 8_192;
const CHARACTERS_PER_VALUE = 16;
/** Deeper values are not divided, so JSON.stringify() reports a cycle as usual. */
const DEPTH_MAX = 64;

type Fields = Readonly<Record<string, unknown>>;

/** Returns undefined for a small body. The steps return the text of JSON.stringify(). */
export function serializeLongJson(
  body: unknown,
  stepValues = STEP_VALUES,
): Steps<string | Buffer> | undefined {
  if (!isDivisible(body) || subtractValues(body, stepValues, 0) >= 0) return undefined;
  return new LongJsonWriter(stepValues).serialize(body);
}

function isDivisible(value: unknown): value is Fields | unknown[] {
  if (typeof value !== "object" || value === null) return false;
  if (typeof (value as Fields)["toJSON"] === "function") return false;
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
}

/** Subtracts the size of `value` from `count`, and stops once the result is negative. */
function subtractValues(value: unknown, count: number, depth: number): number {
  let left = count - 1;
  if (typeof value === "string") return left - Math.floor(value.length / CHARACTERS_PER_VALUE);
  if (depth === DEPTH_MAX || !isDivisible(value)) return left;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && left >= 0; at++)
      left = subtractValues(value[at], left, depth + 1);
    return left;
  }
  for (const name in value) {
    left = subtractValues(value[name], left, depth + 1);
    if (left < 0) break;
  }
  return left;
}

class LongJsonWriter {
  readonly #text = new ChunkedText();
  readonly #stepValues: number;

  constructor(stepValues: number) {
    this.#stepValues = stepValues;
  }

  *serialize(body: unknown): Steps<string | Buffer> {
    yield* this.#large(body, 0);
    return this.#text.finish();
  }

  *#large(value: unknown, depth: number): Steps<void> {
    yield;
    if (typeof value === "string") yield* this.#string(value);
    else if (Array.isArray(value)) yield* this.#items(value, depth + 1);
    else yield* this.#fields(value as Fields, depth + 1);
  }

  *#string(value: string): Steps<void> {
    this.#text.add('"');
    for (let from = 0; from < value.length;) {
      let to = from + this.#stepValues * CHARACTERS_PER_VALUE;
      if ((value.codePointAt(to - 1) ?? 0) > 0xffff) to++;
      if (this.#text.add(JSON.stringify(value.slice(from, to)).slice(1, -1))) yield;
      from = to;
    }
    this.#text.add('"');
  }

  *#items(items: readonly unknown[], depth: number): Steps<void> {
    this.#text.add("[");
    for (let from = 0; from < items.length;) {
      if (from > 0) this.#text.add(",");
      let to = from;
      for (let left = this.#stepValues; to < items.length; to++) {
        left = subtractValues(items[to], left, depth);
        if (left < 0) break;
      }
      if (to === from) yield* this.#large(items[to++], depth);
      else if (this.#text.add(JSON.stringify(items.slice(from, to)).slice(1, -1))) yield;
      from = to;
    }
    this.#text.add("]");
  }

  *#fields(fields: Fields, depth: number): Steps<void> {
    this.#text.add("{");
    let comma = "";
    for (const name of Object.keys(fields)) {
      const value = fields[name];
      const isLarge = subtractValues(value, this.#stepValues, depth) < 0;
      const json = isLarge ? "" : (JSON.stringify(value) as string | undefined);
      if (json === undefined) continue;
      if (this.#text.add(`${comma}${JSON.stringify(name)}:${json}`)) yield;
      if (isLarge) yield* this.#large(value, depth);
      comma = ",";
    }
    this.#text.add("}");
  }
}
