/** $graphLookup: all documents of a collection that can be reached from each, step by step. */
import { toDouble } from "../../../bson/arithmetic.ts";
import { isArray, isDocument, isNumeric, typeName } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import type { Filter } from "../../filter/filter.ts";
import type { FilterNode } from "../../filter/filter-node.ts";
import { bytesOf, fieldOf } from "../../mql-document.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { Steps } from "../../steps.ts";
import { checkCollection } from "../collection-argument.ts";
import { fieldPath, withDocumentsAt, withValueAt } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import type { Working } from "../foreign-join.ts";
import { groupKey } from "../group-key.ts";
import { bytesOfDocument, bytesOfValue, HeldBytes } from "../held-bytes.ts";
import { indexable } from "../indexable-filter.ts";
import { joinValues } from "../join-values.ts";
import type { CollectionName, PipelineSources } from "../pipeline.ts";
import type { Stage, StageContext } from "../stage.ts";
import { documentArgument, TURN_DOCUMENTS, variablesOf } from "../stage.ts";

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
  for (const [name, value] of documentArgument(argument, "$graphLookup")) {
    if (name === "startWith") startWith = compileExpression(value, context);
    else if (name === "maxDepth") maxDepth = depthOf(value);
    else if (name === "restrictSearchWithMatch") {
      if (!isDocument(value)) {
        throw mqlError(40185, `${name} must be an object, found ${typeName(value)}`);
      }
      restriction = compileFilter(value, context);
    } else if (!textOptions.includes(name)) {
      throw mqlError(40104, `Unknown argument to $graphLookup: ${name}`);
    } else if (typeof value !== "string") {
      const text = `expected string as argument for ${name}, found: ${typeName(value)}`;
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
  checkCollection({ collection: from }, "$graphLookup");
  fieldPath(connectTo);
  const depthField = texts.get("depthField");
  return {
    from: { collection: from },
    as: fieldPath(as),
    startWith,
    connectFrom: fieldPath(connectFrom),
    connectTo,
    depthField: depthField === undefined ? undefined : fieldPath(depthField),
    maxDepth,
    restriction,
    context,
  };
}

function depthOf(value: BsonValue): number {
  if (!isNumeric(value)) {
    throw mqlError(40100, `maxDepth must be numeric, found type: ${typeName(value)}`);
  }
  const depth = toDouble(value);
  if (depth < 0) {
    throw mqlError(40101, `maxDepth requires a nonnegative argument, found: ${depth}`);
  }
  if (Number.isInteger(depth)) return depth;
  throw mqlError(40102, `maxDepth could not be represented as a long long: ${depth}`);
}

function* reached(
  documents: Steps<MqlDocument>,
  graph: Graph,
  sources: PipelineSources,
): Steps<MqlDocument> {
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    const start = graph.startWith.evaluate(document, variablesOf(graph.context));
    const values = isArray(start) ? start : start === undefined ? [] : [start];
    const held = new HeldBytes("$graphLookup", graph.context.memory);
    try {
      const found = yield* new Search(graph, sources, held).from(values);
      yield withDocumentsAt(document, graph.as, found);
    } finally {
      held.end();
    }
  }
}

/** One search, breadth first: a query for all values of each depth. */
class Search {
  readonly #graph: Graph;
  readonly #sources: PipelineSources;
  readonly #held: HeldBytes;
  readonly #found = new Map<string, MqlDocument>();
  /** Values that were looked for: what they lead to is known. */
  readonly #asked = new Set<string>();

  constructor(graph: Graph, sources: PipelineSources, held: HeldBytes) {
    this.#held = held;
    this.#graph = graph;
    this.#sources = sources;
  }

  *from(start: readonly BsonValue[]): Working<readonly MqlDocument[]> {
    let frontier = this.#newValues(start);
    for (let depth = 0; frontier.length > 0 && depth <= this.#graph.maxDepth; depth++) {
      frontier = this.#newValues(yield* this.#step(frontier, depth));
    }
    return [...this.#found.values()];
  }

  #newValues(values: Iterable<BsonValue>): readonly BsonValue[] {
    const result: BsonValue[] = [];
    for (const value of values) {
      const key = groupKey(value, this.#graph.context.collation);
      if (this.#asked.has(key)) continue;
      this.#asked.add(key);
      this.#held.add(key.length + bytesOfValue(value));
      result.push(value);
    }
    return result;
  }

  /** Adds what the values lead to; returns the values of the next step. */
  *#step(values: readonly BsonValue[], depth: number): Working<readonly BsonValue[]> {
    const { from, connectFrom, depthField, restriction, context } = this.#graph;
    const next: BsonValue[] = [];
    let seen = 0;
    for (const document of this.#sources.find(from, this.#filter(values))) {
      if (document === undefined || ++seen % TURN_DOCUMENTS === 0) yield undefined;
      if (document === undefined) continue;
      if (restriction !== undefined && !restriction.matches(bytesOf(document))) continue;
      const id = fieldOf(document, "_id");
      if (id === undefined) {
        const text = `Documents in the '${from.collection}' namespace must contain an _id`;
        throw mqlError(40271, `${text} for de-duplication in $graphLookup`);
      }
      const key = groupKey(id, context.collation);
      if (this.#found.has(key)) continue;
      const result =
        depthField === undefined ? document : withValueAt(document, depthField, BigInt(depth));
      this.#found.set(key, result);
      this.#held.add(bytesOfDocument(result));
      next.push(...joinValues(result, connectFrom));
    }
    return next;
  }

  /** Documents without the field that is connected to are never reached, also not by null. */
  #filter(values: readonly BsonValue[]): FilterNode {
    const { connectTo: path, restriction, context } = this.#graph;
    const filters: FilterNode[] = [{ kind: "in", path, values, regexes: [] }];
    if (values.includes(null)) filters.push({ kind: "exists", path });
    const served = restriction === undefined ? undefined : indexable(restriction.node, context);
    if (served !== undefined) filters.push(served);
    return filters.length === 1 ? (filters[0] as FilterNode) : { kind: "and", filters };
  }
}
