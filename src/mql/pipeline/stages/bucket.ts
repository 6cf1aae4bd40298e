/**
 * Implements $bucket, which groups documents by value ranges, and $sortByCount, which sorts groups
 * by their size.
 */
import { partitionPoint } from "../../../base/partition-point.ts";
import { compareValues } from "../../../bson/compare.ts";
import { typeSortRankOf } from "../../../bson/ordered-key.ts";
import { isArray, isDocument, typeNameOfValue, bsonTypeOf } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import type { Stage, StageContext } from "../stage.ts";
import { variablesOf } from "../stage.ts";
import { compileGroup, createGroupStage } from "./group.ts";
import { compileSortStage } from "./sort.ts";

const oneEach: BsonDocument = new Map([["$sum", 1]]);

export function compileSortByCount(argument: BsonValue, context: StageContext): Stage {
  const wrong = "the sortByCount field must be defined as a $-prefixed path or an expression";
  if (isDocument(argument) && !isOperator(argument)) {
    throw mqlError(40147, `${wrong} inside an object`);
  }
  if (typeof argument === "string" && !argument.startsWith("$")) {
    throw mqlError(40148, `${wrong} inside an object`);
  }
  if (typeof argument !== "string" && !isDocument(argument)) {
    const text = "the sortByCount field must be specified as a string or as an object";
    throw mqlError(40149, text);
  }
  const groups = compileGroup(
    new Map([
      ["_id", argument],
      ["count", oneEach],
    ]),
    context,
  );
  return sorted(groups, new Map([["count", -1]]), context);
}

export function compileBucket(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    const found = typeNameOfValue(argument);
    throw mqlError(40201, `Argument to $bucket stage must be an object, but found type: ${found}.`);
  }
  for (const name of argument.keys()) {
    if (!["groupBy", "boundaries", "default", "output"].includes(name)) {
      throw mqlError(40197, `Unrecognized option to $bucket: ${name}.`);
    }
  }
  const groupBy = argument.get("groupBy");
  const given = argument.get("boundaries");
  if (groupBy === undefined || given === undefined) {
    throw mqlError(40198, "$bucket requires 'groupBy' and 'boundaries' to be specified.");
  }
  checkGroupBy(groupBy, 40202, "$bucket");
  const boundaries = boundariesOf(given, context);
  const other = defaultOf(argument.get("default"), boundaries, context);
  const id = rangeOf(compileExpression(groupBy, context), { boundaries, other }, context);
  const output = parseBucketOutput(argument.get("output"), 40196, "$bucket");
  return sorted(createGroupStage({ id }, output, context), new Map([["_id", 1]]), context);
}

function sorted(groups: Stage, order: BsonDocument, context: StageContext): Stage {
  const sort = compileSortStage(order, context);
  return { ...groups, run: (documents, from) => sort.run(groups.run(documents, from), from) };
}

function isOperator(value: BsonValue): boolean {
  return isDocument(value) && ([...value.keys()][0] ?? "").startsWith("$");
}

export function checkGroupBy(groupBy: BsonValue, code: number, stage: string): void {
  const isPath = typeof groupBy === "string" && groupBy.length > 1 && groupBy.startsWith("$");
  if (isPath || isOperator(groupBy)) return;
  const text = "field must be defined as a $-prefixed path or an expression";
  throw mqlError(
    code,
    `The ${stage} 'groupBy' ${text}, but found: ${formatValueForError(groupBy)}.`,
  );
}

/** Validates the `output` option. The default output is a count of the documents. */
export function parseBucketOutput(
  output: BsonValue | undefined,
  code: number,
  stage: string,
): BsonDocument {
  if (output === undefined) return new Map([["count", oneEach]]);
  if (isDocument(output)) return output;
  const text = `The ${stage} 'output' field must be an object`;
  throw mqlError(code, `${text}, but found type: ${typeNameOfValue(output)}.`);
}

function constantOf(value: BsonValue, context: StageContext): BsonValue | undefined {
  const expression = compileExpression(value, context);
  return expression.isConstant ? expression.evaluate(new Map(), variablesOf(context)) : undefined;
}

function boundariesOf(given: BsonValue, context: StageContext): BsonArray {
  if (!isArray(given)) {
    const text = "The $bucket 'boundaries' field must be an array";
    throw mqlError(40200, `${text}, but found type: ${typeNameOfValue(given)}.`);
  }
  const boundaries = given.map((each) => {
    const value = constantOf(each, context);
    if (value !== undefined) return value;
    const text = "The $bucket 'boundaries' field must be an array of constant values, but found";
    throw mqlError(40191, `${text} value: ${formatValueForError(each)}.`);
  });
  if (boundaries.length < 2) {
    const text = "The $bucket 'boundaries' field must have at least 2 values";
    throw mqlError(40192, `${text}, but found ${boundaries.length} value(s).`);
  }
  for (let at = 1; at < boundaries.length; at++) {
    checkAscending(boundaries, at, context);
  }
  return boundaries;
}

function checkAscending(boundaries: BsonArray, at: number, context: StageContext): void {
  const lower = boundaries[at - 1] as BsonValue;
  const upper = boundaries[at] as BsonValue;
  if (classOf(lower) !== classOf(upper)) {
    const types = `${typeNameOfValue(lower)} and ${typeNameOfValue(upper)}`;
    const text = "All values in the the 'boundaries' option to $bucket must have the same type";
    throw mqlError(40193, `${text}. Found conflicting types ${types}.`);
  }
  if (compareValues(lower, upper, context.collation?.compareText) >= 0) {
    const text = "The 'boundaries' option to $bucket must be sorted, but elements";
    const shown = `${formatValueForError(lower)} is not less than ${formatValueForError(upper)}`;
    throw mqlError(40194, `${text} ${at - 1} and ${at} are not in ascending order (${shown}).`);
  }
}

function classOf(value: BsonValue): number {
  return typeSortRankOf(bsonTypeOf(value));
}

function defaultOf(
  given: BsonValue | undefined,
  boundaries: BsonArray,
  context: StageContext,
): BsonValue | undefined {
  if (given === undefined) return undefined;
  const value = constantOf(given, context);
  if (value === undefined) {
    const text = "The $bucket 'default' field must be a constant expression, but found";
    throw mqlError(40195, `${text}: ${formatValueForError(given)}.`);
  }
  const lowest = boundaries[0] as BsonValue;
  const highest = boundaries.at(-1) as BsonValue;
  const compareText = context.collation?.compareText;
  const isInside =
    classOf(value) === classOf(lowest) &&
    compareValues(value, lowest, compareText) >= 0 &&
    compareValues(value, highest, compareText) < 0;
  if (!isInside) return value;
  const text = "The $bucket 'default' field must be less than the lowest boundary or greater than";
  throw mqlError(40199, `${text} or equal to the highest boundary.`);
}

interface Ranges {
  readonly boundaries: BsonArray;
  /**
   * The default bucket for values outside all ranges. If it is undefined, such values are an error.
   */
  readonly other: BsonValue | undefined;
}

/** Returns an expression for the lower boundary of the range that contains a document's value. */
function rangeOf(
  groupBy: Expression,
  { boundaries, other }: Ranges,
  { collation }: StageContext,
): Expression {
  const last = boundaries.length - 1;
  return {
    isConstant: false,
    fields: groupBy.fields,
    evaluate(document, variables) {
      const value = groupBy.evaluate(document, variables);
      const from = partitionPoint(boundaries, (boundary) => {
        return compareValues(boundary, value, collation?.compareText) <= 0;
      });
      const found = from === 0 || from > last ? other : boundaries[from - 1];
      if (found !== undefined) return found;
      const text = "$switch could not find a matching branch for an input";
      throw mqlError(40066, `${text}, and no default was specified.`);
    },
  };
}
