/**
 * Implements BUCKET.EXPLAIN, in the plan format that Kronotop's tools expect. The root node finds
 * the documents, and `next` links the stages that process them. ANALYZE also runs the query and
 * reports how much it read.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { ExplainResult, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import { areLargeFilters } from "../../../mql/filter/prepare-filter.ts";
import type { RespClient } from "../command.ts";
import { argumentAt } from "../commands/arguments.ts";
import type { ReplyFields, ReplyValue, ReplyWriter } from "../reply-writer.ts";
import { valueReply, writeReply } from "../sliced-commands.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import { parseBucketQueryOptions } from "./bucket-query-options.ts";
import { buildFindRequest, parseQueryArgument, truncatedJson } from "./find.ts";
import { fromEngineIndexName, primaryIndexName } from "./index-names.ts";
import { openBucket } from "./open-bucket.ts";
import { queryOptionNames } from "./queries.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";

const PLANNER_VERSION = 1;

export function handleExplainQuery(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 2, [...queryOptionNames, "ANALYZE", "COUNT"]);
  const bucket = openBucket(client, argumentAt(args, 0));
  const parsedFilter = parseQueryArgument(argumentAt(args, 1));
  const { filter } = parsedFilter;
  return bucket.documents.withPreparedFilter(bucket.context, { bucket: bucket.name, filter }, () =>
    explainQuery(client, { bucket, asked: parsedFilter, options }, reply),
  );
}

function explainQuery(
  client: RespClient,
  query: Parameters<typeof buildFindRequest>[1],
  reply: ReplyWriter,
): MaybePromise<void> {
  const { bucket, asked, options } = query;
  const { node } = compileFilter(asked.filter, { now: 0 });
  const { isAnalyzed: isRun, isCount } = options;
  const request = { ...buildFindRequest(client, query), isRun, isCount };
  return andThen(
    runTranslatingBucketErrors(bucket.name, () =>
      bucket.documents.explain(bucket.context, request),
    ),
    (explanation) => {
      const plan = new PlanFormatter().of(explanation.winningPlan, node);
      // Plans are made for each query: there is no cache.
      const answer = valueReply({ is_cached: false, plan, ...analysisOf(explanation) });
      const { session, isInForwardedExec } = client;
      const mayPause = !session.isAtomic && isInForwardedExec !== true;
      const isSliced = mayPause && areLargeFilters([asked.filter]);
      return writeReply(session, reply, isSliced ? Promise.resolve(answer) : answer);
    },
  );
}

function analysisOf(explanation: ExplainResult): ReplyFields {
  const { keysExamined, documentsExamined, documentsReturned, durationMs } = explanation;
  if (keysExamined === undefined) return {};
  return {
    analysis: {
      keys_examined: keysExamined,
      documents_examined: documentsExamined ?? 0,
      documents_returned: documentsReturned ?? 0,
      duration_ms: durationMs ?? 0,
    },
  };
}

const idKey: BsonDocument = new Map([["_id", 1]]);

/** A comparison of one field. */
type Comparison = Extract<FilterNode, { kind: "compare" | "in" }>;

class PlanFormatter {
  #id = 0;

  /** Converts a stage of the engine's plan, including its inputs, to reply fields. */
  of(stage: BsonDocument, filter: FilterNode): ReplyFields {
    const name = stage.get("stage");
    const inner = stage.get("inputStage");
    if (name === "SORT" && isDocument(inner)) return this.#withSort(stage, inner, filter);
    if (name === "RECORD_STORE_FAST_COUNT") return this.#node("StoredCount", {});
    if (name === "COUNT_SCAN") {
      const index = fromEngineIndexName(String(stage.get("indexName")));
      const predicate = predicateOf(filter);
      return this.#node("CountScan", { scanType: "COUNT_SCAN", index, predicate });
    }
    if (name === "IXSCAN") return this.#scan(stage, filter);
    if (name === "IDHACK") return this.#scan(new Map([...stage, ["keyPattern", idKey]]), filter);
    if (name === "OR" || name === "SORT_MERGE") return this.#union(stage, filter);
    if (name === "AND_HASH") return this.#intersection(stage, filter);
    if (isDocument(inner)) return this.of(inner, filter);
    return this.#node("FullScan", {
      scanType: "FULL_SCAN",
      index: primaryIndexName,
      predicate: predicateOf(filter),
    });
  }

  #node(nodeType: string, facts: ReplyFields): ReplyFields {
    return { planner_version: PLANNER_VERSION, nodeType, id: ++this.#id, ...facts };
  }

  #withSort(stage: BsonDocument, inner: BsonDocument, filter: FilterNode): ReplyFields {
    const plan = this.of(inner, filter);
    const pattern = stage.get("sortPattern");
    const fields = Array.from(isDocument(pattern) ? pattern : [], ([selector, way]) => {
      return { selector, direction: Number(way) < 0 ? "DESC" : "ASC" };
    });
    return withNext(plan, this.#node("Sort", { operation: "SORT", fields }));
  }

  #union(stage: BsonDocument, filter: FilterNode): ReplyFields {
    const stages = stage.get("inputStages");
    const parts = filter.kind === "or" ? filter.filters : [];
    const children = (isArray(stages) ? stages : []).filter(isDocument).map((each, at) => {
      return this.of(each, parts[at] ?? filter);
    });
    return this.#node("Union", { operation: "UNION", children });
  }

  /** Describes an index intersection, followed by a check of the whole filter on the documents. */
  #intersection(stage: BsonDocument, filter: FilterNode): ReplyFields {
    const stages = stage.get("inputStages");
    const children = (isArray(stages) ? stages : []).filter(isDocument).map((each) => {
      const { next: _, ...scan } = this.#scan(each, filter);
      return scan;
    });
    const both = this.#node("Intersection", { operation: "INTERSECTION", children });
    const predicate = predicateOf(filter);
    const next = this.#node("TransformWithResidualPredicate", { operation: "FILTER", predicate });
    return withNext(both, next);
  }

  /**
   * Describes an index scan, followed by a filter for the conditions that the index does not cover.
   */
  #scan(stage: BsonDocument, filter: FilterNode): ReplyFields {
    const pattern = stage.get("keyPattern");
    const index = fromEngineIndexName(String(stage.get("indexName")));
    const fields = isDocument(pattern) ? [...pattern.keys()] : [];
    const conditions = filter.kind === "and" ? filter.filters : [filter];
    const used = usedConditions(fields, conditions);
    const rest = conditions.filter((each) => !used.includes(each as Comparison));
    const isFiltered = rest.some(({ kind }) => kind !== "always");
    const remaining: FilterNode = { kind: "and", filters: rest };
    if (used.length === 0) {
      const predicate = predicateOf(isFiltered ? remaining : { kind: "always" });
      return this.#node("FullScan", { scanType: "FULL_SCAN", index, predicate });
    }
    const scan = fields.length > 1 ? this.#compound(index, used) : this.#single(index, used);
    if (!isFiltered) return scan;
    const predicate = predicateOf(remaining);
    const next = this.#node("TransformWithResidualPredicate", { operation: "FILTER", predicate });
    return withNext(scan, next);
  }

  /** Describes $in as a union of one index lookup per value. */
  #points(index: string, { path, values }: Extract<Comparison, { kind: "in" }>): ReplyFields {
    const children = values.slice(0, POINTS_SHOWN).map((value) => {
      const own = describeComparison({ kind: "compare", path, operator: "eq", value });
      return this.#node("IndexScan", { scanType: "INDEX_SCAN", index, ...own });
    });
    const [only] = children;
    if (only !== undefined && values.length === 1) return only;
    return this.#node("Union", { operation: "UNION", children });
  }

  #compound(index: string, used: readonly Comparison[]): ReplyFields {
    const filters = used.map(describeComparison);
    return this.#node("CompoundIndexScan", { scanType: "COMPOUND_INDEX_SCAN", index, filters });
  }

  #single(index: string, used: readonly Comparison[]): ReplyFields {
    const [first, second] = used;
    if (first?.kind === "in" && first.regexes.length === 0) return this.#points(index, first);
    if (first === undefined || second === undefined) {
      const facts = first === undefined ? {} : describeComparison(first);
      return this.#node("IndexScan", { scanType: "INDEX_SCAN", index, ...facts });
    }
    const lower = used.find((each) => each.kind === "compare" && each.operator.startsWith("g"));
    const upper = used.find((each) => each.kind === "compare" && each.operator.startsWith("l"));
    const bound = (each: Comparison | undefined): ReplyValue => {
      return each?.kind === "compare" ? truncatedJson(each.value) : null;
    };
    const isIncluded = (each: Comparison | undefined): boolean => {
      return each?.kind === "compare" && each.operator.endsWith("e");
    };
    return this.#node("RangeScan", {
      scanType: "RANGE_SCAN",
      index,
      selector: first.path,
      lowerBound: bound(lower),
      upperBound: bound(upper),
      includeLower: isIncluded(lower),
      includeUpper: isIncluded(upper),
    });
  }
}

/** The maximum number of $in values that a plan lists. */
const POINTS_SHOWN = 100;

function withNext(facts: ReplyFields, next: ReplyFields): ReplyFields {
  const { next: inner, ...own } = facts;
  const isNode = inner !== undefined && typeof inner === "object";
  return { ...own, next: isNode ? withNext(inner as ReplyFields, next) : next };
}

/**
 * Returns the conditions that an index covers: equalities on its leading fields, then one range.
 */
function usedConditions(
  fields: readonly string[],
  conditions: readonly FilterNode[],
): readonly Comparison[] {
  const used: Comparison[] = [];
  for (const field of fields) {
    const own = conditions.filter((each): each is Comparison => {
      return (each.kind === "compare" || each.kind === "in") && each.path === field;
    });
    const point = own.find((each) => each.kind === "in" || each.operator === "eq");
    if (point === undefined) return [...used, ...own];
    used.push(point);
  }
  return used;
}

function describeComparison(comparison: Comparison): ReplyFields {
  const isIn = comparison.kind === "in";
  return {
    selector: comparison.path,
    operator: isIn ? "IN" : comparison.operator.toUpperCase(),
    operand: truncatedJson(isIn ? comparison.values : comparison.value),
  };
}

function predicateWith(selector: string, operator: string, operand: BsonValue): ReplyFields {
  return { type: "PREDICATE", selector, operator, operand: truncatedJson(operand) };
}

function predicateOf(node: FilterNode): ReplyFields {
  switch (node.kind) {
    case "always":
      return { type: "ALWAYS_TRUE" };
    case "never":
      return { type: "ALWAYS_FALSE" };
    case "and":
    case "or":
    case "nor": {
      const children = node.filters.map(predicateOf);
      const [only] = children;
      if (only !== undefined && children.length === 1 && node.kind !== "nor") return only;
      return children.length === 0
        ? { type: "ALWAYS_TRUE" }
        : {
            type: node.kind.toUpperCase(),
            children,
          };
    }
    case "not":
      return negated(node.filter);
    case "compare":
    case "in":
      return { type: "PREDICATE", ...describeComparison(node) };
    case "regex":
      return predicateWith(node.path, "REGEX", node.regex);
    case "exists":
      return predicateWith(node.path, "EXISTS", true);
    case "size":
      return predicateWith(node.path, "SIZE", node.size);
    case "type":
      return predicateWith(node.path, "TYPE", [...node.types]);
    case "mod":
      return predicateWith(node.path, "MOD", [node.by, node.rest]);
    case "bits":
      return predicateWith(node.path, "BITS", [...node.positions]);
    case "elementDocument":
    case "elementValue":
      return {
        type: "ELEM_MATCH",
        selector: node.path,
        operator: "ELEM_MATCH",
        child: predicateOf(node.filter),
      };
    case "geo":
      return predicateWith(node.path, "GEO", node.shape);
    case "text":
      return { type: "TEXT", operand: truncatedJson(node.search) };
    case "expression":
      return { type: "EXPRESSION", operand: truncatedJson(node.expression) };
    case "script":
      return { type: "WHERE", operand: node.script };
    case "schema":
      return { type: "SCHEMA", operand: truncatedJson(node.schema) };
  }
}

function negated(filter: FilterNode): ReplyFields {
  const isNe = filter.kind === "compare" && filter.operator === "eq";
  if (isNe) return predicateWith(filter.path, "NE", filter.value);
  if (filter.kind === "in") return predicateWith(filter.path, "NIN", filter.values);
  if (filter.kind === "exists") return predicateWith(filter.path, "EXISTS", false);
  return { type: "NOT", children: [predicateOf(filter)] };
}
