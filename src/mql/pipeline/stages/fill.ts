/**
 * Implements $fill, which replaces null and missing values, by translating it to $setWindowFields
 * and $addFields.
 */
import { isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { StageOptionReader } from "../stage-option-reader.ts";
import type { Stage, StageContext } from "../stage.ts";
import { requireDocumentArgument, unionOfFields } from "../stage.ts";
import { compileAddFields } from "./add-fields.ts";
import { compileSetWindowFields } from "./set-window-fields.ts";

const methods: ReadonlyMap<BsonValue, string> = new Map([
  ["linear", "$linearFill"],
  ["locf", "$locf"],
]);

export function compileFill(argument: BsonValue, context: StageContext): Stage {
  const names = ["partitionBy", "partitionByFields", "sortBy", "output"];
  const options = new StageOptionReader("$fill", requireDocumentArgument(argument, "$fill"), names);
  const output = options.document("output");
  if (output.size === 0) {
    const text = "The output field in '$fill' must contain an object with at least one element";
    throw mqlError(6050203, text);
  }
  const computed = new Map<string, BsonValue>();
  const constant = new Map<string, BsonValue>();
  for (const [name, each] of output) {
    const { method, value } = fillOf(name, each);
    if (method !== undefined) computed.set(name, new Map([[method, `$${name}`]]));
    else constant.set(name, new Map([["$ifNull", [`$${name}`, value ?? null]]]));
  }
  const window = computed.size === 0 ? undefined : windowSpec(options, computed);
  const stages = [
    ...(window === undefined ? [] : [compileSetWindowFields(window, context)]),
    ...(constant.size === 0 ? [] : [compileAddFields(constant, context)]),
  ];
  return {
    fields: unionOfFields(stages.map(({ fields }) => fields)),
    run: (documents, sources) => {
      return stages.reduce((all, stage) => stage.run(all, sources), documents);
    },
  };
}

interface Fill {
  readonly method?: string;
  readonly value?: BsonValue;
}

function fillOf(name: string, spec: BsonValue): Fill {
  if (!isDocument(spec)) {
    throw mqlError(
      6050200,
      "Each fill output specification must be an object with exactly one field",
    );
  }
  const options = new StageOptionReader(`$fill.output.${name}`, spec, ["method", "value"]);
  const method = options.get("method");
  const value = options.get("value");
  if ((method === undefined) === (value === undefined)) {
    const text =
      "Each fill output specification must have exactly one of 'method' or 'value' fields";
    throw mqlError(6050201, `${text}, not both`);
  }
  if (value !== undefined) return { value };
  const known = methods.get(method as BsonValue);
  if (known !== undefined) return { method: known };
  throw mqlError(6050202, "Method must be either locf or linear");
}

function windowSpec(options: StageOptionReader, output: BsonDocument): BsonDocument {
  const spec = new Map<string, BsonValue>([["output", output]]);
  const sortBy = options.get("sortBy");
  const partitionBy = options.get("partitionBy");
  const fields = options.texts("partitionByFields");
  if (sortBy !== undefined) spec.set("sortBy", sortBy);
  if (partitionBy !== undefined) {
    if (fields !== undefined) {
      const text =
        "Maximum one of 'partitionBy' and 'partitionByFields can be specified in '$fill'";
      throw mqlError(6050204, text);
    }
    if (typeof partitionBy !== "string" && !isDocument(partitionBy)) {
      const text = `BSON field '$fill.partitionBy' is the wrong type '${typeNameOfValue(partitionBy)}'`;
      throw mqlError("TypeMismatch", `${text}, expected types '[string, object]'`);
    }
    spec.set("partitionBy", partitionBy);
  }
  if (fields !== undefined) {
    // The partition key uses an array, which preserves the positions of missing fields and works
    // for dotted names.
    const values = fields.map((field) => new Map([["$ifNull", [`$${field}`, null]]]));
    spec.set("partitionBy", new Map([["values", values]]));
  }
  return spec;
}
