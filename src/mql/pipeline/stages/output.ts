/** Validates $out and $merge. The engine performs the actual writes. */
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { invalidEnumValueError, mqlError } from "../../mql-error.ts";
import { checkStageCollectionName, parseNamespaceDocument } from "../collection-argument.ts";
import { parseFieldPath } from "../field-path.ts";
import { LetVariables } from "../let-variables.ts";
import type { CollectionName, PipelineOutputSpec } from "../pipeline.ts";
import type { StageContext } from "../stage.ts";

export function compileOut(argument: BsonValue): PipelineOutputSpec {
  const into = outTarget(argument);
  checkTarget(into, "$out");
  return { stage: "$out", into, argument: new Map() };
}

function outTarget(argument: BsonValue): CollectionName {
  if (typeof argument === "string") return { collection: argument };
  if (!isDocument(argument)) {
    const text = "$out only supports a string or object argument, but found";
    throw mqlError(16990, `${text} ${typeNameOfValue(argument)}`);
  }
  if (argument.has("timeseries")) {
    throw mqlError("CommandNotSupported", "$out cannot create time series collections");
  }
  const { database, collection } = parseNamespaceDocument(argument, "$out");
  if (database !== undefined && collection !== undefined) return { database, collection };
  const missing = database === undefined ? "db" : "coll";
  throw mqlError(40414, `BSON field '$out.${missing}' is missing but a required field`);
}

function checkTarget(into: CollectionName, stage: string): void {
  checkStageCollectionName(into, `${stage} target`);
  if (into.collection.startsWith("system.")) {
    const [code, what] = stage === "$out" ? [17385, "$out"] : [31319, "$merge"];
    throw mqlError(code, `Cannot ${what} to special collection: ${into.collection}`);
  }
  if (!["admin", "config", "local"].includes(into.database ?? "")) return;
  const code = stage === "$out" ? 31321 : 31320;
  throw mqlError(code, `Cannot ${stage} to internal database: ${into.database}`);
}

const whenMatchedModes = ["replace", "keepExisting", "merge", "fail"];
const whenNotMatchedModes = ["insert", "discard", "fail"];
const options = ["into", "on", "let", "whenMatched", "whenNotMatched"];

/** The supported combinations of modes, written as "whenMatched/whenNotMatched". */
const supportedModes: ReadonlySet<string> = new Set([
  ...["replace", "merge", "keepExisting", "pipeline", "fail"].map((mode) => `${mode}/insert`),
  ...["replace", "merge", "pipeline"].map((mode) => `${mode}/discard`),
  ...["replace", "merge", "pipeline"].map((mode) => `${mode}/fail`),
]);

/**
 * Validates $merge and fills in its defaults. In the result, `on` is always an array, and `let` is
 * present only if `whenMatched` is a pipeline.
 */
export function compileMerge(argument: BsonValue, context: StageContext): PipelineOutputSpec {
  if (typeof argument !== "string" && !isDocument(argument)) {
    const text = "$merge requires a string or object argument, but found";
    throw mqlError("TypeMismatch", `${text} ${typeNameOfValue(argument)}`);
  }
  const given: BsonDocument = isDocument(argument) ? argument : new Map([["into", argument]]);
  for (const name of given.keys()) {
    if (!options.includes(name)) {
      throw mqlError(40415, `BSON field '$merge.${name}' is an unknown field.`);
    }
  }
  const into = mergeTarget(given.get("into"));
  checkTarget(into, "$merge");
  const whenMatched = matchedMode(given.get("whenMatched") ?? "merge");
  const whenNotMatched = notMatchedMode(given.get("whenNotMatched") ?? "insert");
  const mode = typeof whenMatched === "string" ? whenMatched : "pipeline";
  if (!supportedModes.has(`${mode}/${whenNotMatched}`)) {
    const modes = `'whenMatched: ${mode}' and 'whenNotMatched: ${whenNotMatched}'`;
    throw mqlError(51181, `Combination of $merge modes ${modes} is not supported`);
  }
  const rest = new Map<string, BsonValue>([
    ["on", onFields(given.get("on") ?? "_id")],
    ["whenMatched", whenMatched],
    ["whenNotMatched", whenNotMatched],
  ]);
  const variables = letOf(given.get("let"), mode, context);
  if (variables !== undefined) {
    rest.set("let", variables.spec);
    // Compiling the pipeline now reports its errors before anything is written.
    if (isArray(whenMatched)) context.compileInner(whenMatched, "$merge", variables.context);
  }
  return { stage: "$merge", into, argument: rest };
}

function mergeTarget(into: BsonValue | undefined): CollectionName {
  if (into === undefined) {
    throw mqlError(40414, "BSON field '$merge.into' is missing but a required field");
  }
  if (into === "") throw mqlError(5786800, "$merge 'into' field cannot be an empty string");
  if (typeof into === "string") return { collection: into };
  if (!isDocument(into)) {
    const text = "$merge 'into' field  must be either a string or an object, but found";
    throw mqlError(51178, `${text} ${typeNameOfValue(into)}`);
  }
  const { database, collection = "" } = parseNamespaceDocument(into, "into");
  if (collection !== "") return { database, collection };
  const text = "$merge 'into' field must specify a 'coll' that is not empty, null or undefined";
  throw mqlError(5786801, text);
}

function matchedMode(value: BsonValue): string | BsonArray {
  if (isArray(value)) {
    checkUpdate(value);
    return value;
  }
  if (typeof value !== "string") {
    const text = "$merge 'whenMatched' field  must be either a string or an array, but found";
    throw mqlError(51191, `${text} ${typeNameOfValue(value)}`);
  }
  if (whenMatchedModes.includes(value)) return value;
  throw invalidEnumValueError("whenMatched", value);
}

const updateStages = new Set([
  "$addFields",
  "$project",
  "$replaceRoot",
  "$replaceWith",
  "$set",
  "$unset",
]);

/** Throws unless the `whenMatched` pipeline has only stages that transform a single document. */
function checkUpdate(stages: BsonArray): void {
  for (const stage of stages) {
    const [name = ""] = isDocument(stage) ? stage.keys() : [];
    if (updateStages.has(name)) continue;
    throw mqlError("InvalidOptions", `${name} is not allowed to be used within an update`);
  }
}

function notMatchedMode(value: BsonValue): string {
  if (typeof value === "string" && whenNotMatchedModes.includes(value)) return value;
  if (typeof value === "string") throw invalidEnumValueError("whenNotMatched", value);
  const text = `BSON field '$merge.whenNotMatched' is the wrong type '${typeNameOfValue(value)}'`;
  throw mqlError("TypeMismatch", `${text}, expected type 'string'`);
}

function onFields(on: BsonValue): BsonArray {
  if (typeof on !== "string" && !isArray(on)) {
    const text = "$merge 'on' field  must be either a string or an array of strings, but found";
    throw mqlError(51186, `${text} ${typeNameOfValue(on)}`);
  }
  const fields = isArray(on) ? on : [on];
  if (fields.length === 0) {
    const text = "If explicitly specifying $merge 'on', must include at least one field";
    throw mqlError(51187, text);
  }
  fields.forEach((field, at) => {
    if (typeof field !== "string") {
      const text = `$merge 'on' array elements must be strings, but found ${typeNameOfValue(field)}`;
      throw mqlError(51134, text);
    }
    parseFieldPath(field);
    if (fields.indexOf(field) < at) throw mqlError(31465, `Found a duplicate field '${field}'`);
  });
  return fields;
}

/**
 * Returns the variables of a `whenMatched` pipeline. They include `$$new`, the incoming document.
 */
function letOf(
  given: BsonValue | undefined,
  mode: string,
  context: StageContext,
): LetVariables | undefined {
  if (given !== undefined && !isDocument(given)) {
    const text = `BSON field '$merge.let' is the wrong type '${typeNameOfValue(given)}'`;
    throw mqlError("TypeMismatch", `${text}, expected type 'object'`);
  }
  if (mode !== "pipeline") {
    if (given === undefined) return undefined;
    throw mqlError(51199, `Cannot use 'let' variables with 'whenMatched: ${mode}' mode`);
  }
  const variables = new Map(given);
  const merged = variables.get("new");
  if (merged !== undefined && merged !== "$$ROOT") {
    const text = "'let' may not define a value for the reserved 'new' variable other than '$$ROOT'";
    throw mqlError(51273, text);
  }
  variables.set("new", "$$ROOT");
  return new LetVariables(variables, context);
}
