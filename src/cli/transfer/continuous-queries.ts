/** Reads and creates continuous queries on a server that supports InfluxQL. */
import { isCronosError } from "../../base/errors.ts";
import { ParseError } from "../../influxql/parse-error.ts";
import { parseQuery } from "../../influxql/parse.ts";
import { runInfluxQuery } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export interface ContinuousQuery {
  readonly database: string;
  readonly text: string;
  /** A unique label for the query, used in messages. */
  readonly place: string;
}

export async function fetchContinuousQueries(link: TransferHttpClient): Promise<ContinuousQuery[]> {
  const tables = await runInfluxQuery(link, "SHOW CONTINUOUS QUERIES");
  return tables.flatMap(({ name: database = "", values = [] }) => {
    return values.map(([name, text]) => {
      return { database, text: String(text), place: queryLabel(String(name), database) };
    });
  });
}

interface QueryTarget {
  /** The target server, or undefined in a dry run without a server. */
  readonly link: TransferHttpClient | undefined;
  readonly isDryRun: boolean;
}

type WantedQuery = Omit<ContinuousQuery, "database">;

/**
 * Creates the missing queries and returns them. A query is rejected if it is invalid or differs
 * from the target's query of the same name.
 */
export async function createContinuousQueries(
  { link, isDryRun }: QueryTarget,
  queries: readonly WantedQuery[],
  tally: TransferProgressTracker,
): Promise<WantedQuery[]> {
  const stored =
    link === undefined || queries.length === 0 ? [] : await fetchContinuousQueries(link);
  const known = new Map(stored.map(({ place, text }) => [place, text]));
  const created: WantedQuery[] = [];
  for (const { text, place } of queries) {
    try {
      const [query] = parseQuery(text);
      const isQuery = query?.kind === "create continuous query";
      const other = isQuery ? known.get(queryLabel(query.name, query.database)) : undefined;
      if (other === undefined) {
        if (link !== undefined && !isDryRun) await runInfluxQuery(link, text);
        created.push({ text, place });
      } else if (!isSame(query, parseQuery(other)[0])) {
        tally.refuse(place, "the target has another query with this name: drop it to import this");
      }
    } catch (error) {
      if (!(error instanceof ParseError || isCronosError(error, "INVALID_ARGUMENT"))) throw error;
      tally.refuse(place, error.message);
    }
  }
  return created;
}

function queryLabel(name: string, database: string): string {
  return `Continuous query ${name} of ${database}`;
}

/**
 * Compares two syntax trees. An omitted database or policy matches any value, because the server
 * fills it in.
 */
function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  return Object.keys({ ...a, ...b }).every((key) => {
    const own: unknown = Reflect.get(a, key);
    const other: unknown = Reflect.get(b, key);
    const isImplied = (key === "database" || key === "policy") && (own === "" || other === "");
    return isImplied || key === "backfill" || isSame(own, other);
  });
}
