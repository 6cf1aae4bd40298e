/** Validates, optimizes and compiles aggregation pipelines. */
import { assert } from "../../base/assert.ts";
import type { BsonArray } from "../../bson/types.ts";
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { QueryContext } from "../query-context.ts";
import type { PausableIterable } from "../steps.ts";
import { rewriteMetaToTempField } from "./meta-temp-field.ts";
import { extractPushedDownStages } from "./stage-pushdown.ts";
import { setUpMetaOperator } from "./metadata.ts";
import { moveMatchesEarlier } from "./move-matches.ts";
import type { PlannedStage } from "./move-matches.ts";
import { moveSortsBeforeLookups } from "./move-sorts.ts";
import { groupEndsOf } from "./group-ends.ts";
import { parseStages } from "./parse-stages.ts";
import type { Pipeline, PipelineOutputSpec, PipelineInputSpec } from "./pipeline.ts";
import type { SourceStage } from "./stage-table.ts";
import type { EnclosingStage, Stage, StageContext } from "./stage.ts";
import { unionOfFields } from "./stage.ts";
import { parseSampleSize } from "./stages/sample.ts";

/**
 * The maximum size of a result: 16 MB, plus an allowance for the fields that commands wrap around a
 * document.
 */
const DOCUMENT_BYTES_MAX = 16 * 1024 * 1024 + 16 * 1024;

/** The maximum nesting depth of sub-pipelines. */
const DEPTH_MAX = 20;

/** Throws an mqlError for a pipeline that is not valid. */
export function compilePipeline(stages: BsonArray, context: QueryContext): Pipeline {
  const pipeline = compileAt(stages, context, { place: undefined, depth: 0 });
  return {
    ...pipeline,
    run: (input, sources) => encoded(pipeline.run(input, sources)),
  };
}

function* encoded(documents: PausableIterable<MqlDocument>): PausableIterable<Buffer> {
  for (const document of documents) {
    yield (
      document &&
      withinLimit(encodeDocumentIfSmall(document) ?? (yield* encodeDocumentInSteps(document)))
    );
  }
}

/**
 * Checks the size of a final result. Intermediate documents, such as the output of $facet, may be
 * larger.
 */
function withinLimit(bytes: Buffer): Buffer {
  if (bytes.length <= DOCUMENT_BYTES_MAX) return bytes;
  const text = `BSONObj size: ${bytes.length} is invalid. Size must be between 0 and`;
  throw mqlError("BSONObjectTooLarge", `${text} ${DOCUMENT_BYTES_MAX}(16MB)`, {
    kind: "TOO_LARGE",
  });
}

interface Position {
  readonly place: EnclosingStage | undefined;
  readonly depth: number;
}

function compileAt(given: BsonArray, query: QueryContext, { place, depth }: Position): Pipeline {
  if (depth > DEPTH_MAX) {
    const text = `Maximum number of nested sub-pipelines exceeded. Limit is ${DEPTH_MAX}`;
    throw mqlError("MaxSubPipelineDepthExceeded", text);
  }
  const specs = rewriteMetaToTempField(parseStages(given, place));
  const metadata = setUpMetaOperator(specs, query);
  const context: StageContext = {
    ...(metadata?.context ?? query),
    compileInner: (inner, enclosingStage, own = query) => {
      return compileAt(inner, own, { place: enclosingStage, depth: depth + 1 });
    },
  };
  let opening: SourceStage | undefined;
  let end: PipelineOutputSpec | undefined;
  const stages: PlannedStage[] = [];
  for (const spec of specs) {
    const { rule, argument } = spec;
    if (rule.kind === "start") opening = rule.compile(argument, context);
    else if (rule.kind === "end") end = rule.compile(argument, context);
    else stages.push({ ...spec, stage: rule.compile(argument, context) });
  }
  const { start, stages: own } = planned(stages, opening, context);
  return { start, end, run: runnerOf(metadata === undefined ? own : [metadata.stage, ...own]) };
}

/** Decides which stages the planner does, and in which order the others run. */
function planned(
  stages: readonly PlannedStage[],
  opening: SourceStage | undefined,
  context: StageContext,
): { readonly start: PipelineInputSpec; readonly stages: readonly Stage[] } {
  const moved = moveSortsBeforeLookups(moveMatchesEarlier(stages));
  const taken = opening === undefined ? extractPushedDownStages(moved) : undefined;
  const rest = moved.slice(taken?.count ?? 0);
  const own = rest.map(({ name, argument, rule, stage }, at) => {
    // $sort is compiled again, because the number of documents it must keep depends on the stages
    // that now follow it.
    if (stage !== undefined && name !== "$sort") return stage;
    assert(rule.kind === "stage", () => `${name} has its place at an end`);
    return rule.compile(argument, context, rest.slice(at + 1));
  });
  if (taken !== undefined) {
    const groupEnds = taken.start.sort && groupEndsOf(rest[0]);
    const start = { ...taken.start, fields: fieldsOf(own), ...(groupEnds && { groupEnds }) };
    const [first] = moved;
    if (first?.name !== "$sample") return { start, stages: own };
    return { start: { ...start, sampleSize: parseSampleSize(first.argument) }, stages: own };
  }
  const all = opening?.stage === undefined ? own : [opening.stage, ...own];
  return { start: opening?.start as PipelineInputSpec, stages: all };
}

function runnerOf(stages: readonly Stage[]): Pipeline["run"] {
  return (input, sources) => {
    let documents = input;
    for (const stage of stages) documents = stage.run(documents, sources);
    return documents;
  };
}

/** Returns the input fields that the stages need, or undefined if they may need any field. */
function fieldsOf(stages: readonly Stage[]): ReadonlySet<string> | undefined {
  const last = stages.findIndex(({ isBound }) => isBound === true);
  return last < 0
    ? undefined
    : unionOfFields(stages.slice(0, last + 1).map(({ fields }) => fields));
}
