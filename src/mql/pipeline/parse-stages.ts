/** Parses a pipeline into stages, and checks that each stage is allowed in its position. */
import { isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { hasTextSearch } from "./filter-fields.ts";
import { stageDefinitions } from "./stage-table.ts";
import type { StageDefinition } from "./stage-table.ts";
import type { EnclosingStage } from "./stage.ts";

export interface StageSpec {
  readonly name: string;
  readonly argument: BsonValue;
  readonly rule: StageDefinition;
}

const STAGES_MAX = 1000;

/**
 * `enclosingStage` names the enclosing stage of a sub-pipeline, and is undefined for a top-level
 * pipeline.
 */
export function parseStages(
  stages: BsonArray,
  enclosingStage: EnclosingStage | undefined,
): StageSpec[] {
  if (stages.length > STAGES_MAX) {
    throw mqlError(7749501, `Pipeline length must be no longer than ${STAGES_MAX} stages`);
  }
  const specs = stages.map(parseStage);
  specs.forEach((spec, at) => {
    const { name, rule } = spec;
    if (enclosingStage !== undefined && rule.barredIn?.includes(enclosingStage) === true)
      throw stageNotAllowedError(name, enclosingStage);
    if (
      name === "$match" &&
      (at > 0 || enclosingStage === "$facet") &&
      hasTextSearch(spec.argument)
    ) {
      throw mqlError(17313, "$match with $text is only allowed as the first pipeline stage");
    }
    if (rule.kind === "start" && at > 0) {
      throw mqlError(40602, `${name} is only valid as the first stage in a pipeline`);
    }
    if (rule.kind === "end" && at < specs.length - 1) {
      throw mqlError(40601, `${name} can only be the final stage in the pipeline`);
    }
  });
  if (specs[0]?.name === "$changeStream") checkChangeStream(specs);
  return specs;
}

function parseStage(stage: BsonValue): StageSpec {
  if (!isDocument(stage)) {
    throw mqlError("TypeMismatch", "Each element of the 'pipeline' array must be an object");
  }
  const [entry] = stage;
  if (entry === undefined || stage.size !== 1) {
    const text = "A pipeline stage specification object must contain exactly one field.";
    throw mqlError(40323, text);
  }
  const [name, argument] = entry;
  const rule = stageDefinitions.get(name);
  if (rule === undefined && searchStages.has(name)) {
    const text = `${name} needs Atlas Search, which is not supported: use $text or $vectorSearch`;
    throw mqlError(31082, text);
  }
  if (rule === undefined) throw mqlError(40324, `Unrecognized pipeline stage name: '${name}'`);
  return { name, argument, rule };
}

/** The MongoDB stages that require Atlas Search. */
const searchStages: ReadonlySet<string> = new Set([
  "$rankFusion",
  "$scoreFusion",
  "$search",
  "$searchMeta",
]);

function stageNotAllowedError(name: string, enclosingStage: EnclosingStage): Error {
  if (enclosingStage === "$facet") {
    return mqlError(40600, `${name} is not allowed to be used within a $facet stage`);
  }
  const code = enclosingStage === "$lookup" ? 51047 : 31441;
  return mqlError(code, `${name} is not allowed within a ${enclosingStage}'s sub-pipeline`);
}

const changeStreamStages: ReadonlySet<string> = new Set([
  "$addFields",
  "$changeStream",
  "$match",
  "$project",
  "$redact",
  "$replaceRoot",
  "$replaceWith",
  "$set",
  "$unset",
]);

function checkChangeStream(specs: readonly StageSpec[]): void {
  for (const { name } of specs) {
    if (changeStreamStages.has(name)) continue;
    throw mqlError("IllegalOperation", `${name} is not permitted in a $changeStream pipeline`);
  }
}
