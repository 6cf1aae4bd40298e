/** Implements $unionWith, which appends the documents of another collection to the input. */
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../../bson/types.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { subPipelineContext } from "../../query-context.ts";
import type { PausableIterable } from "../../steps.ts";
import { checkStageCollectionName } from "../collection-argument.ts";
import { SubPipelineRunner } from "../sub-pipeline-runner.ts";
import type { CollectionName, ForeignCollectionReader } from "../pipeline.ts";
import type { Stage, StageContext } from "../stage.ts";

interface Union {
  /** The other collection, or undefined if the sub-pipeline produces its own documents. */
  readonly from: CollectionName | undefined;
  readonly pipeline: SubPipelineRunner;
}

export function compileUnionWith(argument: BsonValue, context: StageContext): Stage {
  const { collection, stages } = parse(argument);
  const from = collection === undefined ? undefined : { collection };
  if (from !== undefined) checkStageCollectionName(from, "$unionWith");
  const inner = subPipelineContext(context, collection);
  const pipeline = new SubPipelineRunner(context.compileInner(stages, "$unionWith", inner), inner);
  if (from === undefined && !pipeline.isSource) {
    const text =
      "$unionWith stage without explicit collection must have a pipeline with $documents";
    throw mqlError("FailedToParse", `${text} as first stage`);
  }
  return {
    fields: undefined,
    run: (documents, sources) => united(documents, { from, pipeline }, sources),
  };
}

function parse(argument: BsonValue): {
  readonly collection: string | undefined;
  readonly stages: BsonArray;
} {
  if (typeof argument === "string") return { collection: argument, stages: [] };
  if (!isDocument(argument)) {
    const text = "the $unionWith stage specification must be an object or string, but found";
    throw mqlError("FailedToParse", `${text} ${typeNameOfValue(argument)}`);
  }
  for (const name of argument.keys()) {
    if (name !== "coll" && name !== "pipeline") {
      throw mqlError(40415, `BSON field '$unionWith.${name}' is an unknown field.`);
    }
  }
  const [collection, stages = []] = [argument.get("coll"), argument.get("pipeline")];
  if (collection !== undefined && typeof collection !== "string") {
    throw wrongType("coll", collection, "string");
  }
  if (!isArray(stages)) throw wrongType("pipeline", stages, "array");
  return { collection, stages };
}

function wrongType(name: string, value: BsonValue, expected: string): Error {
  const text = `BSON field '$unionWith.${name}' is the wrong type '${typeNameOfValue(value)}'`;
  return mqlError("TypeMismatch", `${text}, expected type '${expected}'`);
}

function* united(
  documents: PausableIterable<MqlDocument>,
  { from, pipeline }: Union,
  sources: ForeignCollectionReader,
): PausableIterable<MqlDocument> {
  yield* documents;
  yield* from === undefined ? pipeline.runAlone(sources) : pipeline.runFrom(from, sources);
}
