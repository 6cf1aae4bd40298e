/**
 * Explains why a document does not match a filter, in MongoDB's format. The result lists the
 * failing clauses, each with its specification and the values that it tested.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import {
  BsonRegex,
  bsonTypes,
  bsonDocumentFromFields,
  isArray,
  isDocument,
  typeNameOfCode,
  typeNameOfValue,
  bsonTypeOf,
} from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import { runOutsideResumableCall } from "../../pauses.ts";
import type { QueryContext } from "../../query-context.ts";
import { unexpandedValuesAtPath } from "../../values-at-path.ts";
import { compileFilter } from "../compile-filter.ts";
import { combineConditions } from "../condition-list.ts";
import { isOperatorDocument } from "../parse-filter.ts";
import { collectReasons } from "./collect-reasons.ts";
import { documentAsRawValue, schemaAnnotations, schemaFailureReasons } from "./schema-reasons.ts";

/** A filter condition that can explain why it does or does not match. */
export interface ExplainableClause {
  matches(document: Buffer): boolean;
  /** Explains the outcome for a document. `isMatch` must be the result of matches(). */
  reason(document: Buffer, isMatch: boolean): BsonDocument;
}

/** The cost of compiling the clause of a branch, in `cpuWorkMeter` units. */
const BRANCH_WORK = 200;

/** Compiles a whole filter, which must be valid, to one clause. */
export function compileExplainableClause(
  filter: BsonDocument,
  context: QueryContext,
): ExplainableClause {
  return conjunction([...filter].flatMap(([name, value]) => clausesIn(name, value, context)));
}

/** Compiles a branch when a document reaches it, so that a long list is compiled between pauses. */
function branchClause(filter: BsonDocument, context: QueryContext): ExplainableClause {
  let compiled: ExplainableClause | undefined;
  const compile = (): ExplainableClause => {
    countCpuWork(BRANCH_WORK);
    return runOutsideResumableCall(() =>
      compileExplainableClause(filter, context),
    ) as ExplainableClause;
  };
  return {
    matches: (document) => (compiled ??= compile()).matches(document),
    reason: (document, isMatch) => (compiled ??= compile()).reason(document, isMatch),
  };
}

function conjunction(clauses: readonly ExplainableClause[]): ExplainableClause {
  const [first] = clauses;
  return clauses.length === 1 && first !== undefined ? first : list("$and", clauses);
}

function clausesIn(
  name: string,
  value: BsonValue,
  context: QueryContext,
): readonly ExplainableClause[] {
  const specifiedAs: BsonDocument = new Map([[name, value]]);
  if (isArray(value) && (name === "$and" || name === "$or" || name === "$nor")) {
    const parts = value.filter(isDocument).map((each) => branchClause(each, context));
    return [list(name, parts)];
  }
  if (name === "$comment") return [];
  if (name === "$jsonSchema" && isDocument(value)) return [schemaClause(value, context)];
  if (name === "$expr") return [expressionClause(value, context)];
  if (name.startsWith("$")) {
    return [
      clause(specifiedAs, context, (_document, isMatch) => {
        const reason = `expression did ${isMatch ? "" : "not "}match`;
        return bsonDocumentFromFields({ operatorName: name, specifiedAs, reason });
      }),
    ];
  }
  if (value instanceof BsonRegex) return [valueClause("$regex", specifiedAs, context)];
  return isOperatorDocument(value)
    ? fieldClauses(name, value, context)
    : [valueClause("$eq", specifiedAs, context)];
}

function fieldClauses(
  path: string,
  conditions: BsonDocument,
  context: QueryContext,
): readonly ExplainableClause[] {
  return [...conditions].flatMap(([operator, value]) => {
    if (operator === "$comment" || operator === "$options") return [];
    if (operator === "$not") return [negation(path, value, context)];
    const options = operator === "$regex" ? conditions.get("$options") : undefined;
    const condition = bsonDocumentFromFields({ [operator]: value, $options: options });
    return [valueClause(operator, new Map([[path, condition]]), context)];
  });
}

function clause(
  filter: BsonDocument,
  context: QueryContext,
  reason: ExplainableClause["reason"],
): ExplainableClause {
  const { matches } = compileFilter(filter, context);
  return { matches, reason };
}

function list(
  operatorName: "$and" | "$or" | "$nor",
  clauses: readonly ExplainableClause[],
): ExplainableClause {
  const tests = clauses.map(({ matches }) => matches);
  const test = combineConditions(tests, operatorName !== "$and");
  return {
    matches: (document) => test(document) !== (operatorName === "$nor"),
    reason: (document, isMatch) => {
      const wanted = operatorName === "$nor" ? !isMatch : isMatch;
      const describe = (each: ExplainableClause, index: number): BsonDocument | undefined => {
        if (each.matches(document) !== wanted) return undefined;
        return bsonDocumentFromFields({ index, details: each.reason(document, wanted) });
      };
      const name = wanted ? "clausesSatisfied" : "clausesNotSatisfied";
      return bsonDocumentFromFields({
        operatorName,
        [name]: collectReasons(() => clauses, describe),
      });
    },
  };
}

function negation(path: string, value: BsonValue, context: QueryContext): ExplainableClause {
  const inner = conjunction(clausesIn(path, value, context));
  return {
    matches: (document) => !inner.matches(document),
    reason: (document, isMatch) => {
      return bsonDocumentFromFields({
        operatorName: "$not",
        details: inner.reason(document, !isMatch),
      });
    },
  };
}

function schemaClause(schema: BsonDocument, context: QueryContext): ExplainableClause {
  const operatorName = "$jsonSchema";
  return clause(new Map([[operatorName, schema]]), context, (document, isMatch) => {
    if (isMatch) return bsonDocumentFromFields({ operatorName, reason: "schema matched" });
    const schemaRulesNotSatisfied = schemaFailureReasons(schema, documentAsRawValue(document));
    return bsonDocumentFromFields({
      operatorName,
      ...schemaAnnotations(schema),
      schemaRulesNotSatisfied,
    });
  });
}

function expressionClause(value: BsonValue, context: QueryContext): ExplainableClause {
  const specifiedAs: BsonDocument = new Map([["$expr", value]]);
  const expression = compileExpression(value, context);
  return clause(specifiedAs, context, (document, isMatch) => {
    const reason = `expression did ${isMatch ? "" : "not "}match`;
    const expressionResult = expression.evaluate(document, undefined);
    return bsonDocumentFromFields({ operatorName: "$expr", specifiedAs, reason, expressionResult });
  });
}

interface OperatorReasons {
  /** The messages for a mismatch and for a match. */
  readonly texts: readonly [no: string, yes: string];
  /** Whether the operator tests an array as a whole. */
  readonly takesArrays?: boolean;
  /** The types that the operator applies to. Other types are reported as a type mismatch. */
  readonly types?: readonly number[];
}

const compared: OperatorReasons = { texts: ["comparison failed", "comparison succeeded"] };
const included = {
  texts: ["no matching value found in array", "matching value found in array"],
} as const;
const bits: OperatorReasons = {
  texts: ["bitwise operator failed to match", "bitwise operator matched successfully"],
  types: [
    bsonTypes.binary,
    bsonTypes.decimal128,
    bsonTypes.double,
    bsonTypes.int32,
    bsonTypes.int64,
  ],
};
const within: OperatorReasons = {
  texts: [
    "none of the considered geometries were contained within the expression’s geometry",
    "at least one of considered geometries was contained within the expression’s geometry",
  ],
};

const operators: Readonly<Record<string, OperatorReasons>> = {
  $eq: compared,
  $gt: compared,
  $gte: compared,
  $lt: compared,
  $lte: compared,
  $ne: { texts: ["comparison succeeded", "comparison failed"] },
  $in: included,
  $nin: { texts: [included.texts[1], included.texts[0]] },
  $type: { texts: ["type did not match", "type did match"] },
  $regex: {
    texts: ["regular expression did not match", "regular expression did match"],
    types: [bsonTypes.regex, bsonTypes.string, bsonTypes.symbol],
  },
  $mod: {
    texts: [
      "$mod did not evaluate to expected remainder",
      "$mod did evaluate to expected remainder",
    ],
    types: [bsonTypes.decimal128, bsonTypes.double, bsonTypes.int32, bsonTypes.int64],
  },
  $size: {
    texts: ["array length was not equal to given size", "array length was equal to given size"],
    takesArrays: true,
    types: [bsonTypes.array],
  },
  $all: {
    texts: ["array did not contain all specified values", "array did contain all specified values"],
    takesArrays: true,
  },
  $elemMatch: {
    texts: ["array did not satisfy the child predicate", "array did satisfy the child predicate"],
    takesArrays: true,
    types: [bsonTypes.array],
  },
  $bitsAllSet: bits,
  $bitsAllClear: bits,
  $bitsAnySet: bits,
  $bitsAnyClear: bits,
  $geoWithin: within,
  $within: within,
  $geoIntersects: {
    texts: [
      "none of the considered geometries intersected the expression’s geometry",
      "at least one of considered geometries intersected the expression’s geometry",
    ],
  },
};

/** Builds the clause for an operator on the values at a path. */
function valueClause(
  operatorName: string,
  specifiedAs: BsonDocument,
  context: QueryContext,
): ExplainableClause {
  const [path = ""] = specifiedAs.keys();
  const { texts, types, takesArrays = false } = operators[operatorName] ?? compared;
  return clause(specifiedAs, context, (document, isMatch) => {
    const own = { operatorName, specifiedAs };
    const found = unexpandedValuesAtPath(document, path);
    if (operatorName === "$exists") {
      const reason = `path does ${found.length > 0 ? "" : "not "}exist`;
      return bsonDocumentFromFields({ ...own, reason });
    }
    if (found.length === 0) return bsonDocumentFromFields({ ...own, reason: "field was missing" });
    const values = takesArrays ? found : found.flatMap((each) => (isArray(each) ? each : [each]));
    const considered =
      values.length === 1 ? { consideredValue: values[0] } : { consideredValues: values };
    const isOther = types !== undefined && !values.some((each) => types.includes(bsonTypeOf(each)));
    if (isOther && !isMatch && values.length > 0) {
      const reason = "type did not match";
      return bsonDocumentFromFields({
        ...own,
        reason,
        ...typesOf(values),
        ...expected(types),
        ...considered,
      });
    }
    const shownTypes = operatorName === "$type" ? typesOf(values) : {};
    return bsonDocumentFromFields({
      ...own,
      reason: texts[isMatch ? 1 : 0],
      ...considered,
      ...shownTypes,
    });
  });
}

function typesOf(values: readonly BsonValue[]): Readonly<Record<string, BsonValue | undefined>> {
  const names = [...new Set(values.map(typeNameOfValue))].sort();
  return names.length > 1 ? { consideredTypes: names } : { consideredType: names[0] };
}

function expected(types: readonly number[]): Readonly<Record<string, BsonValue | undefined>> {
  const names = types.map(typeNameOfCode);
  return names.length > 1 ? { expectedTypes: names } : { expectedType: names[0] };
}
