/** The table of all pipeline stages, with the positions in which each is allowed. */
import type { BsonValue } from "../../bson/types.ts";
import type { PipelineOutputSpec, PipelineInputSpec } from "./pipeline.ts";
import type { EnclosingStage, Stage, StageCompiler, StageContext } from "./stage.ts";
import { compileAddFields, compileSet } from "./stages/add-fields.ts";
import { compileBucket, compileSortByCount } from "./stages/bucket.ts";
import { compileBucketAuto } from "./stages/bucket-auto.ts";
import { compileCount } from "./stages/count.ts";
import { compileDensify } from "./stages/densify.ts";
import { compileDocuments } from "./stages/documents.ts";
import { compileFacet } from "./stages/facet.ts";
import { compileFill } from "./stages/fill.ts";
import { compileGeoNear } from "./stages/geo-near.ts";
import { compileGraphLookup } from "./stages/graph-lookup.ts";
import { compileGroup } from "./stages/group.ts";
import { compileLimit, compileSkip } from "./stages/limit.ts";
import { compileLookup } from "./stages/lookup.ts";
import { compileMatch } from "./stages/match.ts";
import { compileMerge, compileOut } from "./stages/output.ts";
import { compileProject, compileUnset } from "./stages/project.ts";
import { compileRedact } from "./stages/redact.ts";
import { compileReplaceRoot, compileReplaceWith } from "./stages/replace-root.ts";
import { compileSample } from "./stages/sample.ts";
import { compileSetWindowFields } from "./stages/set-window-fields.ts";
import { compileSortStage } from "./stages/sort.ts";
import { compileEngineSourceStage, engineSourceStageNames } from "./stages/engine-source.ts";
import { compileUnionWith } from "./stages/union-with.ts";
import { compileUnwind } from "./stages/unwind.ts";
import { compileVectorSearch } from "./stages/vector-search.ts";

/** A compiled first stage. It defines the pipeline's input, and may also process that input. */
export interface SourceStage {
  readonly start: PipelineInputSpec;
  readonly stage?: Stage;
}

export type StageDefinition = {
  /** The stages in whose sub-pipelines this stage is not allowed. */
  readonly barredIn?: readonly EnclosingStage[];
} & (
  | { readonly kind: "stage"; readonly compile: StageCompiler }
  /** A stage that must come first. */
  | {
      readonly kind: "start";
      readonly compile: (argument: BsonValue, context: StageContext) => SourceStage;
    }
  /** A stage that must come last. */
  | {
      readonly kind: "end";
      readonly compile: (argument: BsonValue, context: StageContext) => PipelineOutputSpec;
    }
);

const everywhere: readonly EnclosingStage[] = ["$lookup", "$unionWith", "$facet"];

function stage(compile: StageCompiler, barredIn: readonly EnclosingStage[] = []): StageDefinition {
  return { kind: "stage", compile, barredIn };
}

const special = engineSourceStageNames.map((name): readonly [string, StageDefinition] => {
  const compile = (argument: BsonValue) => ({ start: compileEngineSourceStage(name, argument) });
  return [name, { kind: "start", compile, barredIn: everywhere }];
});

export const stageDefinitions: ReadonlyMap<string, StageDefinition> = new Map<
  string,
  StageDefinition
>([
  ["$addFields", stage(compileAddFields)],
  ["$bucket", stage(compileBucket)],
  ["$bucketAuto", stage(compileBucketAuto)],
  ["$count", stage(compileCount)],
  [
    "$documents",
    {
      kind: "start",
      compile: (argument, context) => {
        return { start: { kind: "none" }, stage: compileDocuments(argument, context) };
      },
      barredIn: ["$facet"],
    },
  ],
  ["$densify", stage(compileDensify)],
  ["$facet", stage(compileFacet, ["$facet"])],
  ["$fill", stage(compileFill)],
  ["$geoNear", { kind: "start", compile: compileGeoNear, barredIn: ["$facet"] }],
  ["$graphLookup", stage(compileGraphLookup)],
  ["$group", stage(compileGroup)],
  ["$limit", stage(compileLimit)],
  ["$lookup", stage(compileLookup)],
  ["$match", stage(compileMatch)],
  ["$merge", { kind: "end", compile: compileMerge, barredIn: everywhere }],
  ["$out", { kind: "end", compile: compileOut, barredIn: everywhere }],
  ["$project", stage(compileProject)],
  ["$redact", stage(compileRedact)],
  ["$replaceRoot", stage(compileReplaceRoot)],
  ["$replaceWith", stage(compileReplaceWith)],
  ["$sample", stage(compileSample)],
  ["$set", stage(compileSet)],
  ["$setWindowFields", stage(compileSetWindowFields)],
  ["$skip", stage(compileSkip)],
  ["$sort", stage(compileSortStage)],
  ["$sortByCount", stage(compileSortByCount)],
  ["$unionWith", stage(compileUnionWith)],
  ["$unset", stage(compileUnset)],
  ["$unwind", stage(compileUnwind)],
  [
    "$vectorSearch",
    { kind: "start", compile: compileVectorSearch, barredIn: ["$facet", "$lookup"] },
  ],
  ...special,
]);
