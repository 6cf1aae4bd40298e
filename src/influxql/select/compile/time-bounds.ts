/** The time range and direction of a scan. */
export interface ScanTimeBounds {
  /** The inclusive bounds, in nanoseconds since 1970. */
  readonly from: bigint;
  readonly to: bigint;
  readonly isAscending: boolean;
  /** A hint that the caller probably needs only the first few points in scan order. */
  readonly takesFew?: boolean;
  /** Whether this scan resumes an earlier one, so that its first batch is not counted twice. */
  readonly isAgain?: boolean;
}
