/**
 * The parsed statements of continuous queries and bindings, and the queries by what they read.
 * With thousands of definitions, neither a write nor a change of one definition may parse or
 * visit all of them.
 */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Statement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { CatalogObjectStore } from "../../../models/series/catalog/catalog-objects.ts";
import type { StoredContinuousQuery, StoredSeriesBinding } from "./definition-contents.ts";
import { QueriesBySource } from "./queries-by-source.ts";
import type { IndexedQuery } from "./queries-by-source.ts";

/** The statements of removed definitions that may be kept, besides one for each definition. */
const UNUSED_MAX = 64;
/** Parsing a character takes about as long as reading this many bytes of rows. */
const PARSE_COST = 32;

export interface DefinedQuery extends IndexedQuery {
  readonly databaseId: number;
  readonly name: string;
  readonly copies: boolean;
}

export type StatementsByText = Map<string, Statement | undefined>;

interface Definitions {
  readonly continuousQueries: CatalogObjectStore<StoredContinuousQuery>;
  readonly bindings: CatalogObjectStore<StoredSeriesBinding>;
}

export class TaskStatements {
  readonly #definitions: Definitions;
  readonly #parsed: StatementsByText;
  #pruneAtSize = 0;
  #queries: QueriesBySource<DefinedQuery> | undefined;
  #queriesVersion = 0;

  constructor(definitions: Definitions, parsed: StatementsByText = new Map()) {
    this.#definitions = definitions;
    this.#parsed = parsed;
  }

  /** Returns the same object for the same stored text, so it must not be changed. */
  parse(text: string): Statement | undefined {
    const known = this.#parsed.get(text);
    if (known !== undefined) return known;
    if (this.#parsed.size >= this.#pruneAtSize) this.#prune();
    const [statement] = parseQuery(text);
    this.#parsed.set(text, statement);
    return statement;
  }

  /** Returns the continuous queries. It is the same object until one of them changes. */
  queries(): QueriesBySource<DefinedQuery> {
    const { continuousQueries } = this.#definitions;
    if (this.#queries !== undefined && this.#queriesVersion === continuousQueries.version) {
      return this.#queries;
    }
    const queries: DefinedQuery[] = [];
    for (const { databaseId, name, content } of continuousQueries.list()) {
      const statement = this.parse(content.text);
      if (statement?.kind !== "create continuous query") continue;
      queries.push({ databaseId, name, select: statement.select, copies: content.copies === true });
    }
    this.#queriesVersion = continuousQueries.version;
    return (this.#queries = new QueriesBySource(queries));
  }

  #prune(): void {
    const { continuousQueries, bindings } = this.#definitions;
    const definitions = [...continuousQueries.list(), ...bindings.list()];
    const used = new Set(definitions.map(({ content }) => content.text));
    for (const text of this.#parsed.keys()) if (!used.has(text)) this.#parsed.delete(text);
    this.#pruneAtSize = 2 * used.size + UNUSED_MAX;
  }
}

/** Parses the stored statements before a start, which needs all of them in one step. */
export function* preloadTaskStatements({
  continuousQueries,
  bindings,
}: Definitions): Steps<StatementsByText> {
  const parsed: StatementsByText = new Map();
  yield* forEachInSteps([...continuousQueries.list(), ...bindings.list()], ({ content }) => {
    // The task reports a statement that cannot be parsed.
    parsed.set(
      content.text,
      tryOrUndefined(() => parseQuery(content.text)[0]),
    );
    return content.text.length * PARSE_COST;
  });
  return parsed;
}
