/**
 * Implements $graphLookup, which recursively finds the documents of a collection that are reachable
 * from each input document.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import type { Filter } from "../../filter/filter.ts";
import type { FilterNode } from "../../filter/filter-node.ts";
import { LargeMap } from "../../../base/large-map.ts";
import { topLevelValue } from "../../mql-document.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { shouldYieldToEventLoop, computeYieldingIfSlow } from "../../pauses.ts";
import type { PausableIterable, Pausable } from "../../steps.ts";
import { measureValueMemory } from "../../value-memory.ts";
import { checkStageCollectionName } from "../collection-argument.ts";
import { parseFieldPath, withDocumentArrayAtPath, withValueAtPath } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import { encodeGroupKey, encodeGroupKeyIfSmall, encodeGroupKeyInSteps } from "../group-key.ts";
import { estimateDocumentMemory, StageMemoryTracker } from "../stage-memory.ts";
import { extractIndexableFilter } from "../indexable-filter.ts";
import { joinKeysAtPathInSteps } from "../join-values.ts";
import type { CollectionName, ForeignCollectionReader } from "../pipeline.ts";
import type { Stage, StageContext } from "../stage.ts";
import { requireDocumentArgument, shouldYieldAfterDocument, variablesOf } from "../stage.ts";
import { filterDocuments } from "./match.ts";

interface Graph {
  readonly from: CollectionName;
  readonly as: FieldPath;
  readonly startWith: Expression;
  readonly connectFrom: FieldPath;
  readonly connectTo: string;
  readonly depthField: FieldPath | undefined;
  readonly maxDepth: number;
  readonly restriction: Filter | undefined;
  readonly context: StageContext;
}

export function compileGraphLookup(argument: BsonValue, context: StageContext): Stage {
  const graph = graphOf(argument, context);
  return {
    fields: graph.startWith.fields,
    passes: (field) => field !== graph.as[0],
    run: (documents, sources) => reached(documents, graph, sources),
  };
}

const textOptions = ["from", "as", "connectFromField", "connectToField", "depthField"];

function graphOf(argument: BsonValue, context: StageContext): Graph {
  const texts = new Map<string, string>();
  let startWith: Expression | undefined;
  let maxDepth = Number.POSITIVE_INFINITY;
  let restriction: Filter | undefined;
  for (const [name, value] of requireDocumentArgument(argument, "$graphLookup")) {
    if (name === "startWith") startWith = compileExpression(value, context);
    else if (name === "maxDepth") maxDepth = depthOf(value);
    else if (name === "restrictSearchWithMatch") {
      if (!isDocument(value)) {
        throw mqlError(40185, `${name} must be an object, found ${typeNameOfValue(value)}`);
      }
      restriction = compileFilter(value, context);
    } else if (!textOptions.includes(name)) {
      throw mqlError(40104, `Unknown argument to $graphLookup: ${name}`);
    } else if (typeof value !== "string") {
      const text = `expected string as argument for ${name}, found: ${typeNameOfValue(value)}`;
      throw mqlError(40103, text);
    } else texts.set(name, value);
  }
  const required = ["from", "as", "connectFromField", "connectToField"];
  const [from = "", as = "", connectFrom = "", connectTo = ""] = required.map((name) => {
    return texts.get(name);
  });
  if (startWith === undefined || [from, as, connectFrom, connectTo].includes("")) {
    const text = "$graphLookup requires 'from', 'as', 'startWith', 'connectFromField', and";
    throw mqlError(40105, `${text} 'connectToField' to be specified.`);
  }
  checkStageCollectionName({ collection: from }, "$graphLookup");
  parseFieldPath(connectTo);
  const depthField = texts.get("depthField");
  return {
    from: { collection: from },
    as: parseFieldPath(as),
    startWith,
    connectFrom: parseFieldPath(connectFrom),
    connectTo,
    depthField: depthField === undefined ? undefined : parseFieldPath(depthField),
    maxDepth,
    restriction,
    context,
  };
}

function depthOf(value: BsonValue): number {
  if (!isNumeric(value)) {
    throw mqlError(40100, `maxDepth must be numeric, found type: ${typeNameOfValue(value)}`);
  }
  const depth = toDouble(value);
  if (depth < 0) {
    throw mqlError(40101, `maxDepth requires a nonnegative argument, found: ${depth}`);
  }
  if (Number.isInteger(depth)) return depth;
  throw mqlError(40102, `maxDepth could not be represented as a long long: ${depth}`);
}

function* reached(
  documents: PausableIterable<MqlDocument>,
  graph: Graph,
  sources: ForeignCollectionReader,
): PausableIterable<MqlDocument> {
  const startOf = (each: MqlDocument) => graph.startWith.evaluate(each, variablesOf(graph.context));
  for (const document of documents) {
    if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
    if (document === undefined) continue;
    const start = yield* computeYieldingIfSlow(startOf, document);
    const values = isArray(start) ? start : start === undefined ? [] : [start];
    const held = new StageMemoryTracker("$graphLookup", graph.context.memory);
    try {
      const found = yield* new Search(graph, sources, held).from(values);
      yield withDocumentArrayAtPath(document, graph.as, found);
    } finally {
      held.end();
    }
  }
}

/**
 * The maximum number of values in one query. It is limited because query planning cannot yield to
 * the event loop.
 */
const QUERY_VALUES_MAX = 4_096;
const VALUE_WORK = 16;
/** The estimated memory use of a map entry, including the header of its key string. */
const ENTRY_BYTES = 64;

/**
 * A breadth-first search from one input document. Each query looks up many values of the same
 * depth.
 */
class Search {
  readonly #graph: Graph;
  readonly #sources: ForeignCollectionReader;
  readonly #held: StageMemoryTracker;
  readonly #found = new LargeMap<MqlDocument>();
  /** The values that were already queued, so that none is looked up twice. */
  readonly #seenValues = new LargeMap<true>();

  constructor(graph: Graph, sources: ForeignCollectionReader, held: StageMemoryTracker) {
    this.#held = held;
    this.#graph = graph;
    this.#sources = sources;
  }

  *from(start: readonly BsonValue[]): Pausable<readonly MqlDocument[]> {
    let frontier: BsonValue[] = [];
    yield* this.#addNew(start, frontier);
    for (let depth = 0; frontier.length > 0 && depth <= this.#graph.maxDepth; depth++) {
      const next: BsonValue[] = [];
      for (let at = 0; at < frontier.length; at += QUERY_VALUES_MAX) {
        yield* this.#step(frontier.slice(at, at + QUERY_VALUES_MAX), depth, next);
      }
      frontier = next;
    }
    return this.#found.values();
  }

  *#addNew(values: readonly BsonValue[], into: BsonValue[]): Pausable<void> {
    for (const value of values) {
      countCpuWork(VALUE_WORK);
      if (shouldYieldToEventLoop()) yield undefined;
      const { collation } = this.#graph.context;
      const key =
        encodeGroupKeyIfSmall(value, collation) ?? (yield* encodeGroupKeyInSteps(value, collation));
      if (this.#seenValues.get(key) !== undefined) continue;
      this.#seenValues.add(key, true);
      this.#held.add(ENTRY_BYTES + key.length + measureValueMemory(value));
      into.push(value);
    }
  }

  /**
   * Finds the documents that match `values`, and adds their unseen connectFromField values to
   * `next`.
   */
  *#step(values: readonly BsonValue[], depth: number, next: BsonValue[]): Pausable<void> {
    const { from, connectFrom, depthField, restriction, context } = this.#graph;
    countCpuWork(VALUE_WORK * values.length);
    if (shouldYieldToEventLoop()) yield undefined;
    const all = this.#sources.find(from, this.#filter(values));
    for (const document of restriction === undefined ? all : filterDocuments(all, restriction)) {
      if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
      if (document === undefined) continue;
      const id = topLevelValue(document, "_id");
      if (id === undefined) {
        const text = `Documents in the '${from.collection}' namespace must contain an _id`;
        throw mqlError(40271, `${text} for de-duplication in $graphLookup`);
      }
      const key = encodeGroupKey(id, context.collation);
      if (this.#found.get(key) !== undefined) continue;
      const result =
        depthField === undefined ? document : withValueAtPath(document, depthField, BigInt(depth));
      this.#found.add(key, result);
      this.#held.add(ENTRY_BYTES + key.length + estimateDocumentMemory(result));
      yield* this.#addNew(yield* joinKeysAtPathInSteps(result, connectFrom), next);
    }
  }

  /**
   * Builds the filter for one query. Documents that lack the connectToField never match, even for a
   * null value.
   */
  #filter(values: readonly BsonValue[]): FilterNode {
    const { connectTo: path, restriction, context } = this.#graph;
    const filters: FilterNode[] = [{ kind: "in", path, values, regexes: [] }];
    if (values.includes(null)) filters.push({ kind: "exists", path });
    const served =
      restriction === undefined ? undefined : extractIndexableFilter(restriction.node, context);
    if (served !== undefined) filters.push(served);
    return filters.length === 1 ? (filters[0] as FilterNode) : { kind: "and", filters };
  }
}
