/**
 * Uses the tag index to find the series that may satisfy a condition, by intersecting and uniting
 * posting lists. The result is exact for conditions on tags, and a superset if fields are involved.
 */
import { compareKeys } from "../../../base/key.ts";
import {
  intersectIdsInSteps,
  subtractIdsInSteps,
} from "../../../models/series/index/series-id-steps.ts";
import { SeriesIdUnion, unionIdsInSteps } from "../../../models/series/index/series-id-union.ts";
import { seriesWithMatchingValue } from "../../../models/series/index/tag-entries.ts";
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
  return (yield* candidatesOf(condition, options)) ?? (yield* options.data.allSeries(options.info));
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
      const union = new SeriesIdUnion();
      for (const right of items) {
        const set = yield* candidatesOf(
          { kind: "binary", operator: "=", left: operand, right },
          options,
        );
        if (set === undefined) return undefined;
        union.add(set);
        yield;
      }
      return yield* union.finish();
    }
    default:
      return undefined;
  }
}

function* candidatesOfBinary(
  condition: BinaryExpression,
  options: FindSeriesOptions,
): PausableWork<Uint32Array | undefined> {
  const { operator, left, right } = condition;
  if (operator === "AND" || operator === "OR") {
    const one = yield* candidatesOf(left, options);
    yield;
    const two = yield* candidatesOf(right, options);
    yield;
    if (operator === "OR") return one && two ? yield* unionIdsInSteps([one, two]) : undefined;
    return one && two ? yield* intersectIdsInSteps(one, two) : (one ?? two);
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
    return yield* data.seriesWithTag(info, key, right.value);
  }
  // Series without the tag are found by removing those that have it with another value.
  const differs = (value: string) => tagValueMatches(operator, value, right) !== takesEmpty;
  const ids = yield* seriesWithMatchingValue(data.tagValues(info, key), differs);
  if (!takesEmpty) return ids;
  yield;
  return yield* subtractIdsInSteps(yield* data.allSeries(info), ids);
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
