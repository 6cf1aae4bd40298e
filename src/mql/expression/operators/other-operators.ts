/** Implements $rand and $meta, and rejects operators that need JavaScript or hashed indexes. */
import { toBsonDouble, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import type { Expression } from "../expression.ts";
import type { OperatorCallContext, OperatorTable } from "../operator.ts";

export const randMetaAndScriptOperators: OperatorTable = {
  $rand: compileRand,
  $meta: compileMeta,
  $function: withoutScripts,
  $accumulator: withoutScripts,
  $where: withoutScripts,
  $toHashedIndexKey: (_, { name }) => {
    throw mqlError("CommandNotSupported", `${name} is not supported: there are no hashed indexes`);
  },
};

const noFields: ReadonlySet<string> = new Set();

function compileRand(argument: BsonValue, { scope }: OperatorCallContext): Expression {
  const isEmpty =
    (isDocument(argument) && argument.size === 0) || (isArray(argument) && argument.length === 0);
  if (!isEmpty) throw mqlError(3040501, "$rand does not currently accept arguments");
  const { random } = scope.query;
  if (random === undefined) throw mqlError("BadValue", "$rand cannot be used here");
  return { evaluate: () => toBsonDouble(random()), isConstant: false, fields: noFields };
}

const metaNames: ReadonlySet<string> = new Set([
  "textScore",
  "indexKey",
  "recordId",
  "randVal",
  "sortKey",
  "geoNearDistance",
  "geoNearPoint",
  "searchScore",
  "searchHighlights",
  "searchScoreDetails",
  "searchSequenceToken",
  "vectorSearchScore",
  "score",
  "scoreDetails",
]);

/** Compiles $meta, which reads the metadata that stages pass in the variables. */
function compileMeta(argument: BsonValue): Expression {
  if (typeof argument !== "string") {
    throw mqlError(17307, "$meta only supports string arguments");
  }
  if (!metaNames.has(argument)) throw mqlError(17308, `Unsupported argument to $meta: ${argument}`);
  const name = `meta.${argument}`;
  return {
    evaluate: (_, variables) => variables?.get(name),
    isConstant: false,
    fields: noFields,
  };
}

/** Refuses operators that run JavaScript. */
function withoutScripts(_: BsonValue, { name }: OperatorCallContext): never {
  const text = `${name} is not supported: the server runs no JavaScript`;
  throw mqlError("CommandNotSupported", text);
}
