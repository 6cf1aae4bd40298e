/** Helpers for table-driven tests of accumulators. All three columns are extended JSON. */
import assert from "node:assert/strict";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonValue } from "../../bson/types.ts";
import { accumulatorNeedsInput } from "./accumulator.ts";
import { compileAccumulator } from "./accumulators.ts";
import { formatResultOrError } from "./test-cases.ts";

/** Runs an accumulator such as {"$sum": "$a"} over documents and formats its result. */
function accumulated(spec: string, documents: string): string {
  return formatResultOrError(() => {
    const [[name, argument]] = parseExtendedJson(spec) as unknown as [[string, BsonValue]];
    const { input, create } = compileAccumulator(name, argument, { now: 0 });
    const group = create();
    for (const document of parseExtendedJson(documents) as Map<string, BsonValue>[]) {
      if (accumulatorNeedsInput(group, document)) group.add(input.evaluate(document));
    }
    return group.result();
  });
}

/** Each case is an accumulator, the documents of a group, and the result. */
export function checkAccumulatorCases(cases: readonly (readonly [string, string, string])[]): void {
  for (const [spec, documents, expected] of cases) {
    const isText = expected === "missing" || /^\d+ /.test(expected);
    const wanted = isText ? expected : formatResultOrError(() => parseExtendedJson(expected));
    assert.equal(accumulated(spec, documents), wanted, `${spec} of ${documents}`);
  }
}
