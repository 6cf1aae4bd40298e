/**
 * Runs the sub-pipeline of a stage. The planner does not execute its leading stages: documents are
 * fetched with the indexable part of the filter, and are then filtered, sorted and limited here.
 */
import type { FilterNode } from "../filter/filter-node.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import type { Filter } from "../filter/filter.ts";
import { compileSort } from "../compile-sort.ts";
import type { MqlDocument } from "../mql-document.ts";
import type { QueryContext } from "../query-context.ts";
import { sortDocuments } from "../sort-documents.ts";
import type { SortOrder } from "../sort-order.ts";
import type { PausableIterable } from "../steps.ts";
import { fieldsReadByFilter, topLevelFieldName } from "./filter-fields.ts";
import { extractIndexableFilter } from "./indexable-filter.ts";
import type { CollectionName, Pipeline, ForeignCollectionReader } from "./pipeline.ts";
import { unionOfFields, noFields } from "./stage.ts";
import { limitDocuments, skipDocuments } from "./stages/limit.ts";
import { filterDocuments } from "./stages/match.ts";

export class SubPipelineRunner {
  readonly #pipeline: Pipeline;
  readonly #context: QueryContext;
  readonly #filter: Filter | undefined;
  readonly #order: SortOrder | undefined;

  /** `context` must be the context with which the pipeline was compiled. */
  constructor(pipeline: Pipeline, context: QueryContext) {
    this.#pipeline = pipeline;
    this.#context = context;
    const { start } = pipeline;
    if (start.kind !== "documents") return;
    if (start.filter !== undefined) this.#filter = compileFilter(start.filter, context);
    if (start.sort !== undefined)
      this.#order = compileSort(start.sort, { ...context, filter: this.#filter });
  }

  /** Whether the pipeline produces its own documents instead of reading a collection. */
  get isSource(): boolean {
    const { kind } = this.#pipeline.start;
    return kind !== "documents" && kind !== "vectors";
  }

  /** The top-level fields that the pipeline reads, or undefined if it may read any field. */
  get fields(): ReadonlySet<string> | undefined {
    const { start } = this.#pipeline;
    if (start.kind !== "documents" || start.fields === undefined) return undefined;
    const filter =
      this.#filter === undefined ? noFields : fieldsReadByFilter(this.#filter.node, this.#context);
    const sort = this.#order?.fields.map(({ path }) => topLevelFieldName(path));
    return unionOfFields([start.fields, filter, new Set(sort)]);
  }

  /** Runs the pipeline on the documents of a collection. */
  runFrom(from: CollectionName, sources: ForeignCollectionReader): PausableIterable<MqlDocument> {
    if (this.isSource) return this.runAlone(sources);
    const { start } = this.#pipeline;
    if (start.kind === "vectors") {
      return this.#pipeline.run(sources.searchVectors?.(from, start.query) ?? [], sources);
    }
    return this.runOn(sources.find(from, this.#indexable()), sources);
  }

  /** Runs the pipeline on the given documents. */
  runOn(
    documents: PausableIterable<MqlDocument>,
    sources: ForeignCollectionReader,
  ): PausableIterable<MqlDocument> {
    return this.#pipeline.run(this.#started(documents), sources);
  }

  runAlone(sources: ForeignCollectionReader): PausableIterable<MqlDocument> {
    return this.#pipeline.run([], sources);
  }

  /** Returns the indexable part of the filter for the current values of the variables. */
  #indexable(): FilterNode | undefined {
    return this.#filter === undefined
      ? undefined
      : extractIndexableFilter(this.#filter.node, this.#context);
  }

  #started(documents: PausableIterable<MqlDocument>): PausableIterable<MqlDocument> {
    const { start } = this.#pipeline;
    if (start.kind !== "documents") return documents;
    const { skip, limit } = start;
    let result = this.#filter === undefined ? documents : filterDocuments(documents, this.#filter);
    if (this.#order !== undefined) {
      const count = limit === undefined ? undefined : limit + (skip ?? 0);
      const { memory } = this.#context;
      result = sortDocuments(result, this.#order, { count, memory });
    }
    if (skip !== undefined) result = skipDocuments(result, skip);
    return limit === undefined ? result : limitDocuments(result, limit);
  }
}
