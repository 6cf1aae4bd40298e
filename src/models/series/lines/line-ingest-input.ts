/**
 * The input of the line protocol writer: a request body, its destination and the report to fill.
 */
import type { SeriesDatabase } from "../catalog/catalog.ts";
import type { PointTime, TimestampPrecision } from "../catalog/precision.ts";
import type { RetentionPolicy } from "../catalog/retention-policy.ts";
import type { WriteReport } from "./write-report.ts";

export interface LineIngestInput {
  readonly bytes: Buffer;
  /** Whether the body contains invalid UTF-8. The affected lines are rejected. */
  readonly isForeign?: boolean;
  /** Whether a float for an integer field sets the field's type to float. */
  readonly widensIntegers?: boolean;
  /** Whether each point replaces all fields of a stored point with the same series and time. */
  readonly replacesPoints?: boolean;
  readonly database: SeriesDatabase;
  readonly policy: RetentionPolicy;
  readonly precision: TimestampPrecision;
  /**
   * Returns the time of a line without a timestamp whose fields end at `position`. It is the same
   * for all lines of one request, however often they are parsed.
   */
  readonly defaultTime: (position: number) => PointTime;
  /**
   * The retention cutoff, before which points are dropped. It is undefined for unlimited retention.
   */
  readonly oldest: PointTime | undefined;
  readonly report: WriteReport;
}
