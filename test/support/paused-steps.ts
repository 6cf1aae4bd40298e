/** Runs steps and pipelines, and asserts a limit on the work between two pauses. */
import assert from "node:assert/strict";
import { cpuWorkMeter } from "../../src/base/work-meter.ts";
import type { BsonArray } from "../../src/bson/types.ts";
import type { Collation } from "../../src/mql/collation.ts";
import { compileFilterNode } from "../../src/mql/filter/compile-filter.ts";
import { toEncodedDocument, topLevelValue } from "../../src/mql/mql-document.ts";
import type { MqlDocument } from "../../src/mql/mql-document.ts";
import {
  UNYIELDING_WORK_UNITS_MAX,
  WORK_UNITS_PER_SLICE,
  withYieldingEnabled,
} from "../../src/mql/pauses.ts";
import { compilePipeline } from "../../src/mql/pipeline/compile-pipeline.ts";
import { SubPipelineRunner } from "../../src/mql/pipeline/sub-pipeline-runner.ts";
import { filterDocuments } from "../../src/mql/pipeline/stages/match.ts";
import type { PausableIterable } from "../../src/mql/steps.ts";
import { bson } from "./documents-fixture.ts";
import { testContext } from "./pipeline-cases.ts";

/** The number of elements in a large test value. */
export const LARGE_VALUE_LENGTH = 40_000;
/** Allows for one abandoned attempt and one non-allocating pass, such as measuring a size. */
const WORK_MAX = UNYIELDING_WORK_UNITS_MAX + 2 * WORK_UNITS_PER_SLICE + LARGE_VALUE_LENGTH;

export function runAssertingPauses<T>(
  steps: PausableIterable<T>,
  name: string,
  workMax = WORK_MAX,
): readonly T[] {
  const results: T[] = [];
  let last = cpuWorkMeter.done;
  const pause = (): void => {
    assert.ok(cpuWorkMeter.done - last <= workMax, `${cpuWorkMeter.done - last} units in ${name}`);
    last = cpuWorkMeter.done;
  };
  withYieldingEnabled(undefined, () => {
    for (const step of steps) {
      if (step === undefined) pause();
      else results.push(step);
    }
  });
  pause();
  return results;
}

/** Runs a pipeline and returns field `n` of each result. Lookups also read `documents`. */
export function runPipelineAssertingPauses(
  stages: readonly unknown[],
  documents: readonly MqlDocument[],
  collation?: Collation,
): readonly unknown[] {
  const context = { ...testContext, collation };
  const compiled = compilePipeline(bson(stages) as BsonArray, context);
  const steps = new SubPipelineRunner(compiled, context).runOn(documents, {
    find(_, filter) {
      const all = documents.map(toEncodedDocument);
      return filter ? filterDocuments(all, compileFilterNode(filter, context)) : all;
    },
  });
  return runAssertingPauses(steps, JSON.stringify(stages).slice(0, 200)).map((each) =>
    topLevelValue(each, "n"),
  );
}
