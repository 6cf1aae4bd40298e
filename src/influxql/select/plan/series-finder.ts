/**
 * Uses the tag index to find the series that may satisfy a condition, by intersecting and uniting
 * posting lists. The result is exact for conditions on tags, and a superset if fields are involved.
 */
import { compareKeys } from "../../../base/key.ts";
import type { BinaryExpression, Expression } from "../../ast.ts";
import type { MeasurementInfo, SelectDataSource } from "../../select-data-source.ts";
import { runWithoutPausing } from "./pacer.ts";
import type { PausableWork } from "./pacer.ts";
import { isTagReference, tagValueMatches } from "./predicate.ts";

export interface FindSeriesOptions {
  readonly data: SelectDataSource;
  readonly info: MeasurementInfo;
  readonly isField: (name: string) => boolean;
}

/** The number of tag values processed between two chances to yield to the event loop. */
const VALUES_PER_STEP = 256;

/** Returns the ids of the candidate series in ascending order. */
export function findCandidateSeries(
  condition: Expression | undefined,
  options: FindSeriesOptions,
): Uint32Array {
  return runWithoutPausing(findCandidateSeriesPausable(condition, options));
}

/**
 * Like findCandidateSeries(), but as a generator, so that the caller can yield to the event loop
 * between steps.
 */
export function* findCandidateSeriesPausable(
  condition: Expression | undefined,
  options: FindSeriesOptions,
): PausableWork<Uint32Array> {
  return (yield* candidatesOf(condition, options)) ?? options.data.allSeries(options.info);
}

/** Returns the series for which the condition can be true, or undefined for all series. */
function* candidatesOf(
  condition: Expression | undefined,
  options: FindSeriesOptions,
): PausableWork<Uint32Array | undefined> {
  switch (condition?.kind) {
    case "parens":
      return yield* candidatesOf(condition.inner, options);
    case "binary":
      return yield* candidatesOfBinary(condition, options);
    case "in": {
      const { operand, items, isNegated } = condition;
      if (isNegated || operand.kind !== "reference" || !isTagReference(operand, options.isField)) {
        return undefined;
      }
      let all = noIds;
      for (const right of items) {
        const set = yield* candidatesOf(
          { kind: "binary", operator: "=", left: operand, right },
          options,
        );
        all = all && set ? unite(all, set) : undefined;
        yield;
      }
      return all;
    }
    default:
      return undefined;
  }
}

const noIds: Uint32Array | undefined = new Uint32Array(0);

function* candidatesOfBinary(
  condition: BinaryExpression,
  options: FindSeriesOptions,
): PausableWork<Uint32Array | undefined> {
  const { operator, left, right } = condition;
  if (operator === "AND" || operator === "OR") {
    const one = yield* candidatesOf(left, options);
    yield;
    const two = yield* candidatesOf(right, options);
    if (operator === "OR") return one && two ? unite(one, two) : undefined;
    return one && two ? intersect(one, two) : (one ?? two);
  }
  const name = left.kind === "parens" ? left.inner : left;
  if (name.kind !== "reference" || !isTagReference(name, options.isField)) return undefined;
  return yield* candidatesOfTag(name.name, condition, options);
}

function* candidatesOfTag(
  key: string,
  condition: BinaryExpression,
  { data, info }: FindSeriesOptions,
): PausableWork<Uint32Array | undefined> {
  const { operator, right } = condition;
  if (!["=", "!=", "=~", "!~"].includes(operator)) return undefined;
  if (right.kind !== "string" && right.kind !== "regex") return undefined;
  const takesEmpty = tagValueMatches(operator, "", right);
  if (operator === "=" && right.kind === "string" && !takesEmpty) {
    return data.seriesWithTag(info, key, right.value);
  }
  // Series without the tag are found by removing those that have it with another value.
  let ids: Uint32Array = new Uint32Array(0);
  const parts: Uint32Array[] = [];
  let seen = 0;
  for (const { value, series } of data.tagValues(info, key)) {
    if (tagValueMatches(operator, value, right) !== takesEmpty) parts.push(series());
    if (++seen % VALUES_PER_STEP === 0) yield;
  }
  ids = uniteAll(parts);
  return takesEmpty ? without(data.allSeries(info), ids) : ids;
}

function uniteAll(parts: readonly Uint32Array[]): Uint32Array {
  if (parts.length === 1 && parts[0] !== undefined) return parts[0];
  const total = parts.reduce((sum, part) => sum + part.length, 0);
  const all = new Uint32Array(total);
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  // Sort without deduplicating: a series has only one value per tag, so it is in only one list.
  return all.sort();
}

function unite(a: Uint32Array, b: Uint32Array): Uint32Array {
  const result = new Uint32Array(a.length + b.length);
  let count = 0;
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const x = a[i] ?? Infinity;
    const y = b[j] ?? Infinity;
    result[count++] = Math.min(x, y);
    if (x <= y) i++;
    if (y <= x) j++;
  }
  return result.subarray(0, count);
}

function intersect(a: Uint32Array, b: Uint32Array): Uint32Array {
  const result: number[] = [];
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    const x = a[i] ?? 0;
    const y = b[j] ?? 0;
    if (x === y) result.push(x);
    if (x <= y) i++;
    if (y <= x) j++;
  }
  return Uint32Array.from(result);
}

function without(a: Uint32Array, b: Uint32Array): Uint32Array {
  let j = 0;
  return a.filter((id) => {
    while ((b[j] ?? Infinity) < id) j++;
    return b[j] !== id;
  });
}

/** Compares the tags of two series of one measurement in series key order. */
export function compareTags(
  a: readonly (readonly [string, string])[],
  b: readonly (readonly [string, string])[],
): number {
  for (let i = 0; i < a.length && i < b.length; i++) {
    const [keyA = "", valueA = ""] = a[i] ?? [];
    const [keyB = "", valueB = ""] = b[i] ?? [];
    const order = compareKeys(keyA, keyB) || compareKeys(valueA, valueB);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}
