/** Declares the database services that continuous queries depend on. */
import type { IntoTarget, SelectStatement } from "../../../influxql/ast.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import type { WriteReport } from "../../../models/series/lines/write-report.ts";
import type { IndexedQuery, QueriesBySource } from "../state/queries-by-source.ts";
import type { StandingSelectRunner } from "./select-runner.ts";
import type { IntoTargetLock } from "./target-lock.ts";

/** Identifies points of one series by its tags and their timestamps. */
export interface SeriesTimestamps {
  readonly tags: SeriesChunk["tags"];
  readonly times: ReadonlySet<bigint>;
}

/** Points of a measurement that a query writes to. */
export interface IntoTargetPointSelector {
  readonly target: IntoTarget;
  readonly name: string;
  readonly series: readonly SeriesTimestamps[];
}

export interface ContinuousQueryDependencies {
  readonly catalog: Catalog;
  readonly runner: Pick<StandingSelectRunner, "stored" | "batches" | "plan" | "groupsOf" | "reach">;
  readonly write: (request: {
    readonly database: string;
    readonly policy: string;
    readonly lines: Uint8Array;
    readonly replacesPoints?: boolean;
  }) => Promise<WriteReport>;
  /** The lock that a query must hold while it changes its target. */
  readonly lock: IntoTargetLock;
  /** Returns the given points that exist. */
  readonly find: (points: IntoTargetPointSelector) => Promise<readonly SeriesTimestamps[]>;
  /** Deletes points. It may also delete what is written to them before it resolves. */
  readonly remove: (points: IntoTargetPointSelector) => Promise<void>;
  /** Returns the current time in Unix nanoseconds. */
  readonly now: () => bigint;
  /** Returns all continuous queries. It is the same object until one of them changes. */
  readonly queries: () => QueriesBySource<IndexedQuery>;
}

/**
 * Returns services for one run that refuse to change its target once that name belongs to another
 * database. The run would otherwise finish in a database that was created after a rename.
 */
export function boundToTarget(
  deps: ContinuousQueryDependencies,
  { into }: SelectStatement,
): ContinuousQueryDependencies {
  const name = into?.database ?? "";
  const id = deps.catalog.database(name)?.id;
  const checked =
    <Request, Result>(change: (request: Request) => Promise<Result>) =>
    async (request: Request): Promise<Result> => {
      if (deps.catalog.database(name)?.id !== id) throw databaseNotFoundError(name);
      return change(request);
    };
  return { ...deps, write: checked(deps.write), remove: checked(deps.remove) };
}
