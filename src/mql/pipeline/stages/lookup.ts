/**
 * Compiles $lookup, which adds an array of matching documents from another collection to each input
 * document.
 */
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mentionsVariable } from "../../expression/mentions.ts";
import { compileFilterNode } from "../../filter/compile-filter.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { checkStageCollectionName } from "../collection-argument.ts";
import { parseFieldPath } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import type { JoinCondition } from "../foreign-join.ts";
import { SubPipelineRunner } from "../sub-pipeline-runner.ts";
import { LetVariables } from "../let-variables.ts";
import { runLookup } from "../run-lookup.ts";
import type { LookupPlan } from "../run-lookup.ts";
import type { Stage, StageContext } from "../stage.ts";
import { unionOfFields } from "../stage.ts";
import { filterDocuments } from "./match.ts";

interface LookupArguments {
  readonly from?: string;
  readonly as: FieldPath;
  readonly localField?: string;
  readonly foreignField?: string;
  readonly pipeline?: BsonArray;
  readonly let?: BsonDocument;
}

export function compileLookup(argument: BsonValue, context: StageContext): Stage {
  const given = parse(argument);
  const piped = given.pipeline === undefined ? undefined : given.from;
  const variables = new LetVariables(given.let ?? new Map(), context, piped);
  const lookup = lookupOf(given, context, variables);
  const { join } = lookup;
  const localFields = join === undefined ? undefined : new Set(join.local.slice(0, 1));
  return {
    fields:
      localFields === undefined ? variables.fields : unionOfFields([localFields, variables.fields]),
    passes: (field) => field !== lookup.as[0],
    run: (documents, sources) => runLookup(documents, lookup, sources),
  };
}

function lookupOf(
  { from, as, localField, foreignField, pipeline, let: spec }: LookupArguments,
  context: StageContext,
  variables: LetVariables,
): LookupPlan {
  const join: JoinCondition | undefined =
    localField === undefined || foreignField === undefined
      ? undefined
      : { local: parseFieldPath(localField), foreign: parseFieldPath(foreignField), context };
  const compile = (stages: BsonArray) => {
    const inner = context.compileInner(stages, "$lookup", variables.context);
    return new SubPipelineRunner(inner, variables.context);
  };
  // If the sub-pipeline starts with $documents, the field join applies to that stage's output,
  // before the remaining stages.
  const hasSource = join !== undefined && pipeline !== undefined && startsWithDocuments(pipeline);
  const source = hasSource ? compile(pipeline.slice(0, 1)) : undefined;
  return {
    as,
    join,
    variables,
    memory: context.memory,
    from: from === undefined ? undefined : { collection: from },
    pipeline:
      pipeline === undefined ? undefined : compile(hasSource ? pipeline.slice(1) : pipeline),
    isFixed: pipeline !== undefined && !mentionsVariable(pipeline, [...(spec?.keys() ?? [])]),
    find(filter, sources) {
      if (source === undefined) return sources.find({ collection: from ?? "" }, filter);
      return filterDocuments(source.runAlone(sources), compileFilterNode(filter, context));
    },
  };
}

function startsWithDocuments(pipeline: BsonArray): boolean {
  const [first] = pipeline;
  return isDocument(first) && first.has("$documents");
}

function failed(text: string) {
  return mqlError("FailedToParse", text);
}

function parse(argument: BsonValue): LookupArguments {
  if (!isDocument(argument)) {
    const found = typeNameOfValue(argument);
    throw failed(`the $lookup stage specification must be an object, but found ${found}`);
  }
  const texts = new Map<string, string>();
  let pipeline: BsonArray | undefined;
  let spec: BsonDocument | undefined;
  for (const [name, value] of argument) {
    if (name === "pipeline") {
      if (!isArray(value))
        throw mqlError("TypeMismatch", "'pipeline' option must be specified as an array");
      pipeline = value;
    } else if (name === "let") {
      if (!isDocument(value)) {
        const found = `${name}: ${formatValueForError(value)}`;
        throw failed(
          `$lookup argument '${found}' must be an object, is type ${typeNameOfValue(value)}`,
        );
      }
      spec = value;
    } else if (name === "from" && typeof value !== "string") {
      throw failed(`$lookup 'from' field must be a string, but found ${typeNameOfValue(value)}`);
    } else if (typeof value !== "string") {
      const found = `${name}: ${formatValueForError(value)}`;
      throw failed(
        `$lookup argument '${found}' must be a string, is type ${typeNameOfValue(value)}`,
      );
    } else if (["from", "as", "localField", "foreignField"].includes(name)) {
      texts.set(name, value);
    } else throw failed(`unknown argument to $lookup: ${name}`);
  }
  return checked({ texts, pipeline, spec });
}

interface Given {
  readonly texts: ReadonlyMap<string, string>;
  readonly pipeline: BsonArray | undefined;
  readonly spec: BsonDocument | undefined;
}

function checked({ texts, pipeline, spec }: Given): LookupArguments {
  const from = texts.get("from");
  if (from !== undefined) checkStageCollectionName({ collection: from }, "$lookup");
  else if (pipeline === undefined) throw failed("must specify 'pipeline' when 'from' is empty");
  else if (!startsWithDocuments(pipeline)) {
    const text =
      "$lookup stage without explicit collection must have a pipeline with $documents as";
    throw failed(`${text} first stage`);
  }
  const as = texts.get("as") ?? "";
  if (as === "") throw failed("must specify 'as' field for a $lookup");
  const [localField = "", foreignField = ""] = [texts.get("localField"), texts.get("foreignField")];
  const hasFields = localField !== "" && foreignField !== "";
  if (pipeline === undefined) {
    if (!hasFields) {
      const text =
        "$lookup requires either 'pipeline' or both 'localField' and 'foreignField' to be";
      throw failed(`${text} specified`);
    }
    if (spec !== undefined) {
      throw failed("$lookup with a 'let' argument must also specify 'pipeline'");
    }
  } else if (!hasFields && (localField !== "" || foreignField !== "")) {
    const text =
      "$lookup requires both or neither of 'localField' and 'foreignField' to be specified";
    throw failed(text);
  }
  return {
    as: parseFieldPath(as),
    ...(from === undefined ? {} : { from }),
    ...(hasFields ? { localField, foreignField } : {}),
    ...(pipeline === undefined ? {} : { pipeline }),
    ...(spec === undefined ? {} : { let: spec }),
  };
}
