/**
 * A batch of validated points that is ready for storage. It covers one retention policy and any
 * number of series, in arrival order. Parallel arrays avoid allocating an object per point. Row i
 * has the fields fieldStart[i] … fieldStart[i + 1] - 1.
 */

export interface WriteBatch {
  readonly policyId: number;
  /** The policy's window length in hours. */
  readonly windowHours: number;
  readonly rows: number;
  /** The measurement id and series id of each row. */
  readonly measurementIds: Uint32Array;
  readonly seriesIds: Uint32Array;
  /** The time of each row: whole seconds since 1970 (possibly negative) and 0 … 999,999,999 ns. */
  readonly seconds: Float64Array;
  readonly nanos: Float64Array;
  /** The index of each row's first field value, followed by the end index of the last row. */
  readonly fieldStart: Uint32Array;
  /** The field id and FieldType of each value. */
  readonly fieldIds: Uint16Array;
  readonly fieldTypes: Uint8Array;
  /**
   * Floats and safe integers are stored directly, booleans as 0 or 1, and strings as an index into
   * `texts`. Other integers are NaN here, and are stored in `bigs` under the same index.
   */
  readonly values: Float64Array;
  readonly texts: readonly string[];
  readonly bigs: ReadonlyMap<number, bigint>;
  readonly encoded?: EncodedBatch | undefined;
}

/** What a draft computes in advance for storage. */
export interface EncodedBatch {
  /** The result of encodeChunk(). */
  readonly chunk: Uint8Array;
  /** Rows have the same shape if they have the same object here. */
  readonly shapes: readonly object[];
}
