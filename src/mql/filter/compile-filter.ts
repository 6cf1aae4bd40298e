/**
 * Compiles filters to closures that scan the bytes of documents. Conditions on the same top-level
 * field are combined first, so that a filter finds all of its fields in one pass.
 */
import { unreachable } from "../../base/assert.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import { readDocument } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import type { BsonDocument, BsonRegex } from "../../bson/types.ts";
import { splitAtDots } from "../split-at-dots.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import { parseLiteralPattern, preparePattern } from "../pattern.ts";
import type { QueryContext } from "../query-context.ts";
import { compileComparisonTest } from "./compare-test.ts";
import { combineConditions } from "./condition-list.ts";
import {
  checkFilterGeoShapeLimits,
  compileNearDistance,
  compileTextScore,
} from "./document-rank.ts";
import { indexOfPassingElement } from "./element-search.ts";
import { compileFieldsTest } from "./field-test.ts";
import type { Filter } from "./filter.ts";
import type { FilterNode } from "./filter-node.ts";
import { compileGeoTest } from "./geo/geo-test.ts";
import { isNearCondition, compileNearTest } from "./geo/near-distance.ts";
import { compileMembershipTest } from "./in-test.ts";
import { CHUNK_LENGTH, compileLongAlternative, compileOnUse } from "./long-alternative.ts";
import { isTruthy, operatorError } from "./parse-conditions.ts";
import { parseFilter } from "./parse-filter.ts";
import { compilePathTest } from "./path-test.ts";
import type { MatchPosition } from "./path-test.ts";
import { EXPRESSION_WORK } from "./prepared-expressions.ts";
import {
  compileBitsTest,
  compileModTest,
  compileSizeTest,
  compileTypeTest,
} from "./property-tests.ts";
import { compileRegexTest } from "./regex-test.ts";
import { compileSchemaTest, ValidSchema } from "./schema/schema-test.ts";
import { compileTextSearch } from "./text/text-search.ts";
import { allOf, matchAlways, anyOf, MISSING_TYPE, matchNever } from "./value-test.ts";
import type { DocumentTest, ValueTest } from "./value-test.ts";
import { compileWhereScript } from "./where/compile-script.ts";

/** Throws an mqlError for a filter that is not valid. */
export function compileFilter(filter: BsonDocument, context: QueryContext): Filter {
  return compileFilterNode(parseFilter(filter), context);
}

/** Works like compileFilter(), but takes a filter that is already parsed. */
export function compileFilterNode(node: FilterNode, context: QueryContext): Filter {
  checkFilterGeoShapeLimits(node, context);
  const compiler = new FilterCompiler(context);
  const test = compiler.document(node);
  let position: ((document: Buffer) => number | undefined) | undefined;
  const textScore = compileTextScore(node, context);
  const distance = compileNearDistance(node, context);
  return {
    node,
    // $minDistance applies to the nearest of a document's locations, so it is not enough that some
    // location matches.
    matches:
      distance === undefined
        ? (document) => test(document, 0)
        : (document) => test(document, 0) && distance(document) !== undefined,
    positionIn: (document) => {
      position ??= compiler.position(node);
      return position(document);
    },
    textScore,
    distance,
  };
}

/** A compiled part of a filter, which tests either one top-level field or the whole document. */
type Part =
  | { readonly field: string; readonly test: ValueTest }
  | { readonly field: undefined; readonly test: DocumentTest };

type LeafNode = Exclude<
  FilterNode,
  | { kind: "and" | "or" | "nor" | "not" | "always" | "never" }
  | { kind: "expression" | "script" | "schema" | "text" }
>;

/** The kinds of conditions that test an array as a whole instead of each element. */
const wholeArrayKinds = new Set(["exists", "size", "elementDocument", "elementValue"]);

class FilterCompiler {
  readonly #context: QueryContext;
  readonly #matchPosition: MatchPosition = { position: -1 };

  constructor(context: QueryContext) {
    this.#context = context;
  }

  document(node: FilterNode): DocumentTest {
    return documentTest(this.#part(node));
  }

  #part(node: FilterNode): Part {
    switch (node.kind) {
      case "and":
        return joined(node.filters.map((each) => this.#part(each)));
      case "or":
        return this.#alternative(node.filters);
      case "nor":
        return negated(this.#alternative(node.filters));
      case "not":
        return negated(this.#part(node.filter));
      case "always":
        return { field: undefined, test: () => true };
      case "never":
        return { field: undefined, test: () => false };
      case "expression": {
        countCpuWork(EXPRESSION_WORK);
        const expression = compileExpression(node.expression, this.#context);
        const { variables } = this.#context;
        return {
          field: undefined,
          test: (bytes) => isTruthy(expression.evaluate(bytes, variables)),
        };
      }
      case "script": {
        const { scriptMs } = this.#context;
        if (scriptMs === undefined)
          throw operatorError("$where", "$where is not allowed in this context");
        const test = compileWhereScript(node.script, scriptMs);
        return { field: undefined, test: (bytes, at) => test(readDocument(bytes, at)) };
      }
      case "schema": {
        const test =
          this.#context.isKnownValid === true
            ? ValidSchema.of(node.schema).test
            : compileSchemaTest(node.schema);
        return { field: undefined, test: (bytes, at) => test(bytes, bsonTypes.document, at) };
      }
      case "text":
        return {
          field: undefined,
          test: compileTextSearch(node.search, this.#context.searchIndexes?.text).matches,
        };
      default: {
        const [field = "", ...rest] = splitAtDots(node.path);
        return { field, test: this.#atPath(node, rest) };
      }
    }
  }

  #alternative(branches: readonly FilterNode[]): Part {
    if (branches.length <= CHUNK_LENGTH)
      return alternative(branches.map((each) => this.#part(each)));
    const compile = (chunk: readonly FilterNode[]): DocumentTest =>
      documentTest(this.#alternative(chunk));
    return { field: undefined, test: compileLongAlternative(branches, compile, this.#context) };
  }

  #atPath(node: LeafNode, rest: readonly string[]): ValueTest {
    const test = this.#leaf(node);
    return compilePathTest(rest, {
      test,
      opensArrays: !wholeArrayKinds.has(node.kind),
      place: this.#matchPosition,
    });
  }

  /** Compiles the condition on a single value, ignoring the node's path. */
  #leaf(node: LeafNode): ValueTest {
    const { collation } = this.#context;
    switch (node.kind) {
      case "compare":
        return compileComparisonTest({
          operator: node.operator,
          value: node.value,
          compareText: collation?.compareText,
        });
      case "in": {
        const values = compileMembershipTest(node.values, collation);
        if (node.regexes.length === 0) return values;
        const patterns = node.regexes.map((regex) => ({ kind: "regex", path: "", regex }) as const);
        const compile = (chunk: readonly FilterNode[]): ValueTest =>
          this.#value({ kind: "or", filters: chunk });
        return anyOf([values, compileLongAlternative(patterns, compile, this.#context)]);
      }
      case "regex":
        // A stored filter is compiled more than once, as for error messages, and keeps its patterns.
        return this.#context.isKnownValid === true
          ? compileOnUse(() => this.#storedPattern(node.regex), this.#context)
          : compileRegexTest(node.regex);
      case "exists":
        return (_bytes, type) => type !== MISSING_TYPE;
      case "type":
        return compileTypeTest(node.types);
      case "size":
        return compileSizeTest(node.size);
      case "mod":
        return compileModTest(node);
      case "bits":
        return compileBitsTest(node);
      case "elementDocument": {
        const test = this.document(node.filter);
        return this.#elementTest((bytes, type, at) => {
          return (type === bsonTypes.document || type === bsonTypes.array) && test(bytes, at);
        });
      }
      case "elementValue":
        return this.#elementTest(this.#value(node.filter));
      case "geo":
        return isNearCondition(node.shape)
          ? compileNearTest(node.shape)
          : compileGeoTest(node.shape);
    }
  }

  #storedPattern(regex: BsonRegex): ValueTest {
    const compiled = preparePattern(regex);
    if (this.#context.deferredParts !== undefined && parseLiteralPattern(regex) === undefined)
      compiled.prepareSearch();
    return compileRegexTest(regex, compiled);
  }

  /**
   * Compiles a filter that applies directly to a value. All its paths are "", and arrays are not
   * traversed.
   */
  #value(node: FilterNode): ValueTest {
    switch (node.kind) {
      case "and":
        return allOf(node.filters.map((each) => this.#value(each)));
      case "or":
        return anyOf(node.filters.map((each) => this.#value(each)));
      case "nor":
        return negatedValue(anyOf(node.filters.map((each) => this.#value(each))));
      case "not":
        return negatedValue(this.#value(node.filter));
      case "always":
        return matchAlways;
      case "never":
        return matchNever;
      case "expression":
      case "script":
      case "schema":
      case "text":
        // With these operators, $elemMatch is parsed as a filter on documents, so they cannot occur
        // here.
        return unreachable(node.kind as never);
      default:
        return this.#leaf(node);
    }
  }

  /**
   * Returns a test that matches an array if one of its elements passes `test`, and records that
   * element's index.
   */
  #elementTest(test: ValueTest): ValueTest {
    const matchPosition = this.#matchPosition;
    return (bytes, type, at) => {
      if (type !== bsonTypes.array) return false;
      const position = indexOfPassingElement(bytes, at, test);
      if (position >= 0) matchPosition.position = position;
      return position >= 0;
    };
  }

  /**
   * Compiles a function that returns the index of the matching array element. If several conditions
   * traverse an array, the last one wins.
   */
  position(node: FilterNode): (document: Buffer) => number | undefined {
    if (node.kind === "and") {
      const all = node.filters.map((each) => this.position(each)).toReversed();
      return (document) => {
        for (const each of all) {
          const found = each(document);
          if (found !== undefined) return found;
        }
        return undefined;
      };
    }
    if (!("path" in node)) return () => undefined;
    const test = this.document(node);
    const matchPosition = this.#matchPosition;
    return (document) => {
      matchPosition.position = -1;
      return test(document, 0) && matchPosition.position >= 0 ? matchPosition.position : undefined;
    };
  }
}

function negatedValue(test: ValueTest): ValueTest {
  return (bytes, type, at) => !test(bytes, type, at);
}

function documentTest(part: Part): DocumentTest {
  return part.field === undefined
    ? part.test
    : compileFieldsTest([{ name: part.field, test: part.test }]);
}

function negated({ field, test }: Part): Part {
  if (field !== undefined) return { field, test: negatedValue(test) };
  return { field, test: (bytes, at) => !(test as DocumentTest)(bytes, at) };
}

/**
 * Combines parts with AND. The fields are tested in one pass, followed by the conditions on the
 * whole document.
 */
function joined(parts: readonly Part[]): Part {
  const testsByField = new Map<string, ValueTest[]>();
  const others: DocumentTest[] = [];
  for (const { field, test } of parts) {
    if (field === undefined) others.push(test as DocumentTest);
    else if (!testsByField.get(field)?.push(test)) testsByField.set(field, [test]);
  }
  const fields = [...testsByField].map(([name, tests]) => ({ name, test: allOf(tests) }));
  const [first] = fields;
  if (others.length === 0 && fields.length === 1 && first !== undefined) {
    return { field: first.name, test: first.test };
  }
  const inFields = compileFieldsTest(fields);
  if (others.length === 0) return { field: undefined, test: inFields };
  return { field: undefined, test: combineConditions([inFields, ...others], false) };
}

/** Combines parts with OR. If all parts test the same field, that field is looked up only once. */
function alternative(parts: readonly Part[]): Part {
  const [first] = parts;
  const field = first?.field;
  if (field !== undefined && parts.every((part) => part.field === field)) {
    return { field, test: anyOf(parts.map(({ test }) => test as ValueTest)) };
  }
  return { field: undefined, test: combineConditions(parts.map(documentTest), true) };
}
