/** Runs table-driven tests of aggregation pipelines, written in extended JSON. */
import assert from "node:assert/strict";
import { isCronosError } from "../../src/base/errors.ts";
import { parseExtendedJson, printExtendedValue } from "../../src/bson/extended-json.ts";
import type { BsonArray, BsonDocument } from "../../src/bson/types.ts";
import { encodeDocument } from "../../src/bson/write.ts";
import { compileFilterNode } from "../../src/mql/filter/compile-filter.ts";
import { toDecodedDocument } from "../../src/mql/mql-document.ts";
import type { MqlDocument } from "../../src/mql/mql-document.ts";
import { mongoCodeOf } from "../../src/mql/mql-error.ts";
import type { QueryContext } from "../../src/mql/query-context.ts";
import type { PausableIterable } from "../../src/mql/steps.ts";
import { skipYieldPoints } from "../../src/mql/steps.ts";
import { compilePipeline } from "../../src/mql/pipeline/compile-pipeline.ts";
import { SubPipelineRunner } from "../../src/mql/pipeline/sub-pipeline-runner.ts";
import type { ForeignCollectionReader } from "../../src/mql/pipeline/pipeline.ts";
import { filterDocuments } from "../../src/mql/pipeline/stages/match.ts";

/**
 * A pipeline, its input documents, and either the expected array or an error such as "15958 the
 * limit must be positive". Numeric types must match exactly.
 */
export type PipelineCase = readonly [pipeline: string, documents: string, result: string];

export interface PipelineCaseOptions extends Partial<QueryContext> {
  /** Other collections by name, as arrays of documents. */
  readonly collections?: Readonly<Record<string, string>>;
  /** Skips the stage-by-stage run, for pipelines whose stages depend on each other. */
  readonly isWhole?: boolean;
}

export const testContext: QueryContext = { now: Date.UTC(2024, 1, 29), random: () => 0.25 };

/**
 * Runs each case on encoded and on decoded documents. It also runs each stage as a separate
 * pipeline, so that the optimizer cannot reorder or merge stages.
 */
export function checkPipelineCases(
  cases: readonly PipelineCase[],
  { collections = {}, isWhole = false, ...more }: PipelineCaseOptions = {},
): void {
  const context = { ...testContext, ...more };
  const sources = pipelineSourcesOf(collections, context);
  for (const [pipeline, documents, expected] of cases) {
    const stages = parseExtendedJson(pipeline) as BsonArray;
    const values = parseExtendedJson(documents) as readonly BsonDocument[];
    const isError = /^\d+ /.test(expected);
    const wanted = isError ? expected : shown(() => parseExtendedJson(expected) as BsonArray);
    const run = (given: readonly MqlDocument[]) => () => {
      return runPipeline(stages, given, { sources, context });
    };
    assert.equal(shown(run(values.map(encodeDocument))), wanted, pipeline);
    assert.equal(shown(run(values)), wanted, `${pipeline} of values`);
    if (isError || isWhole) continue;
    const apart = () => runStagesSeparately(stages, values, { sources, context });
    assert.equal(shown(apart), wanted, `${pipeline}, each stage alone`);
  }
}

export interface PipelineEnvironment {
  readonly sources: ForeignCollectionReader;
  readonly context: QueryContext;
}

export function runPipeline(
  stages: BsonArray,
  documents: Iterable<MqlDocument>,
  { sources, context }: PipelineEnvironment,
): readonly BsonDocument[] {
  const pipeline = new SubPipelineRunner(compilePipeline(stages, context), context);
  return [...skipYieldPoints(pipeline.runOn(interleavePauses(documents), sources))].map(
    toDecodedDocument,
  );
}

export function runStagesSeparately(
  stages: BsonArray,
  documents: readonly BsonDocument[],
  run: PipelineEnvironment,
): readonly BsonDocument[] {
  return stages.reduce((all: readonly BsonDocument[], stage) => {
    return runPipeline([stage], all.map(encodeDocument), run);
  }, documents);
}

/** Yields the documents with a pause before each one. */
function* interleavePauses(documents: Iterable<MqlDocument>): PausableIterable<MqlDocument> {
  for (const document of documents) {
    yield undefined;
    yield document;
  }
}

export function pipelineSourcesOf(
  collections: Readonly<Record<string, string>>,
  context: QueryContext = testContext,
): ForeignCollectionReader {
  const parsed = new Map(
    Object.entries(collections).map(([name, documents]) => {
      return [name, (parseExtendedJson(documents) as readonly BsonDocument[]).map(encodeDocument)];
    }),
  );
  return {
    find({ collection }, filter) {
      const all = parsed.get(collection) ?? [];
      if (filter === undefined) return all;
      return filterDocuments(all, compileFilterNode(filter, context)) as PausableIterable<Buffer>;
    },
  };
}

function shown(run: () => BsonArray): string {
  try {
    return printExtendedValue(run(), { isCanonical: true });
  } catch (error) {
    if (!isCronosError(error)) throw error;
    return `${mongoCodeOf(error)} ${error.message}`;
  }
}
