/** What continuous queries need of the database. */
import type { SelectStatement, Target } from "../../../influxql/ast.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import type { WriteReport } from "../../../models/series/lines/write-report.ts";
import type { SelectRunner } from "./select-runner.ts";

/** Some points of a series. */
export interface SeriesTimes {
  readonly tags: SeriesChunk["tags"];
  readonly times: ReadonlySet<bigint>;
}

/** Points of a measurement that a query writes to. */
export interface TargetPoints {
  readonly target: Target;
  readonly name: string;
  readonly series: readonly SeriesTimes[];
}

export interface ContinuousParts {
  readonly catalog: Catalog;
  readonly runner: Pick<SelectRunner, "stored" | "batches" | "plan" | "groupsOf" | "reach">;
  readonly write: (request: {
    readonly database: string;
    readonly policy: string;
    readonly lines: Uint8Array;
  }) => Promise<WriteReport>;
  /** Those of the points that are stored. */
  readonly find: (points: TargetPoints) => Promise<readonly SeriesTimes[]>;
  /** Removes points; those that are written after the call stay. */
  readonly remove: (points: TargetPoints) => Promise<void>;
  /** ns since 1970. */
  readonly now: () => bigint;
  /** The statements of all continuous queries. */
  readonly queries: () => readonly SelectStatement[];
}
