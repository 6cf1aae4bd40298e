/** An index of queries by the measurements that they read. Their sources must name a database. */
import { getOrCreate, pushToMapList } from "../../../base/maps.ts";
import type { SelectStatement } from "../../../influxql/ast.ts";
import { measurementsInSources } from "../../../influxql/measurements-in-sources.ts";

export interface IndexedQuery {
  readonly select: SelectStatement;
}

export class QueriesBySource<Query extends IndexedQuery> {
  readonly all: readonly Query[];
  /** The queries by database and measurement. The measurement undefined stands for patterns. */
  readonly #byDatabase = new Map<string, Map<string | undefined, Query[]>>();

  constructor(queries: readonly Query[]) {
    this.all = queries;
    for (const query of queries) this.#add(query);
  }

  #add(query: Query): void {
    for (const { database, name, regex } of measurementsInSources(query.select.sources)) {
      const byName = getOrCreate(this.#byDatabase, database, () => new Map());
      pushToMapList(byName, regex === undefined ? name : undefined, query);
    }
  }

  isRead(database: string): boolean {
    return this.#byDatabase.has(database);
  }

  /** Returns the queries that read any measurement of a database. */
  ofDatabase(database: string): Set<Query> {
    return new Set([...(this.#byDatabase.get(database)?.values() ?? [])].flat());
  }

  /** Returns the queries that name one of the measurements, or have a pattern in their database. */
  ofMeasurements(database: string, names: readonly string[]): Set<Query> {
    const byName = this.#byDatabase.get(database);
    if (byName === undefined) return new Set();
    return new Set([undefined, ...names].flatMap((name) => byName.get(name) ?? []));
  }
}
