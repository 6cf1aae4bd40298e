/** Helpers for table-driven tests of window functions. */
import assert from "node:assert/strict";
import { must } from "../../base/assert.ts";
import { areEqual } from "../../bson/compare.ts";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonValue } from "../../bson/types.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import { skipYieldPoints } from "../steps.ts";
import { formatResultOrError } from "./test-cases.ts";
import { compileWindowFunction } from "./window-functions.ts";

interface WindowCase {
  readonly spec: string;
  /** The [x, y] pair of each document, sorted by x. */
  readonly points: string;
  readonly result: string;
  /** The number of documents that the window includes before and after the current document. */
  readonly window?: readonly [number, number];
}

/** Runs a window function and formats its results or its error. */
export function evaluateWindowCase({ spec, points, window }: WindowCase): string {
  return formatResultOrError(() => {
    const [[name, argument]] = parseExtendedJson(spec) as unknown as [[string, BsonValue]];
    const found = compileWindowFunction(name, argument, { now: 0 });
    assert.ok(found);
    found.checkUse({ sortFields: 1, hasWindow: window !== undefined });
    const pairs = parseExtendedJson(points) as BsonValue[][];
    const sortValues = pairs.map(([x]) => x);
    const [before, behind] = window ?? [Infinity, Infinity];
    const documents = pairs.map(([x = null, y = null]) => bsonDocumentFromFields({ x, y }));
    const results = found.evaluate({
      count: documents.length,
      inputAt: (index, input = 0) => found.inputs[input]?.evaluate(must(documents[index])),
      sortValues,
      isTied: (index) => index > 0 && areEqual(sortValues[index], sortValues[index - 1]),
      windowOf(index) {
        return [Math.max(0, index - before), Math.min(pairs.length, index + behind + 1)];
      },
    });
    return [...skipYieldPoints(results)];
  });
}

export function checkWindowCases(cases: readonly WindowCase[]): void {
  for (const each of cases) {
    const isText = /^\d+ /.test(each.result);
    const wanted = isText ? each.result : formatResultOrError(() => parseExtendedJson(each.result));
    assert.equal(evaluateWindowCase(each), wanted, `${each.spec} of ${each.points}`);
  }
}
