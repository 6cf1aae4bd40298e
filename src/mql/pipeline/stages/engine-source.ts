/**
 * Validates initial stages such as $changeStream and $collStats, whose output the engine provides.
 */
import { isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import type { PipelineInputSpec } from "../pipeline.ts";

interface Rule {
  readonly code: number;
  readonly text: string;
  /** The allowed option names. If omitted, the options are not checked here. */
  readonly options?: readonly string[];
}

const rules: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  [
    "$changeStream",
    {
      code: 50808,
      text: "$changeStream stage expects a document as argument",
      options: [
        "allChangesForCluster",
        "fullDocument",
        "fullDocumentBeforeChange",
        "resumeAfter",
        "showExpandedEvents",
        "startAfter",
        "startAtOperationTime",
      ],
    },
  ],
  [
    "$collStats",
    {
      code: 5447000,
      text: "$collStats must take a nested object",
      options: ["count", "latencyStats", "queryExecStats", "storageStats", "operationStats"],
    },
  ],
  ["$currentOp", { code: 9, text: "$currentOp options must be specified in an object" }],
  [
    "$indexStats",
    {
      code: 28803,
      text: "The $indexStats stage specification must be an empty object",
      options: [],
    },
  ],
  ["$listLocalSessions", { code: 9, text: "$listLocalSessions must take an object" }],
  [
    "$listSearchIndexes",
    { code: 9, text: "$listSearchIndexes must take an object", options: ["id", "name"] },
  ],
  ["$listSessions", { code: 9, text: "$listSessions must take an object" }],
  [
    "$planCacheStats",
    { code: 28804, text: "$planCacheStats value must be an object", options: ["allHosts"] },
  ],
]);

export const engineSourceStageNames: readonly string[] = [...rules.keys()];

export function compileEngineSourceStage(stage: string, argument: BsonValue): PipelineInputSpec {
  const { code, text, options } = rules.get(stage) as Rule;
  if (!isDocument(argument))
    throw mqlError(code, `${text}, but found: ${typeNameOfValue(argument)}`);
  for (const name of options === undefined ? [] : argument.keys()) {
    if (options?.includes(name) === true) continue;
    if (options?.length === 0) throw mqlError(code, text);
    throw mqlError(40415, `BSON field '${stage}.${name}' is an unknown field.`);
  }
  return { kind: "special", stage, argument };
}
