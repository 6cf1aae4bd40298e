/**
 * A decoded column holds the values of one field for a run of points, and records which points have
 * the field. Integers are doubles if the whole column consists of safe integers, which is nearly
 * always the case, and 64-bit integers otherwise. Consumers must handle both forms.
 */
import { fieldTypeCodes } from "./field-type.ts";

export type Column =
  | {
      readonly type: typeof fieldTypeCodes.float;
      readonly values: Float64Array;
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldTypeCodes.integer;
      readonly values: Float64Array | BigInt64Array;
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldTypeCodes.unsigned;
      readonly values: Float64Array | BigUint64Array;
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldTypeCodes.string;
      readonly values: readonly string[];
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldTypeCodes.boolean;
      /** Each value is 0 (false) or 1 (true). */
      readonly values: Uint8Array;
      readonly present: PresenceFlags;
    };

/** One flag per point, which is 1 if the point has the field. It is undefined if all points do. */
export type PresenceFlags = Uint8Array | undefined;

/** Returns rows `start` to `end` (exclusive) of a column, or undefined if none has a value. */
export function sliceColumn(column: Column, start: number, end: number): Column | undefined {
  const present = column.present?.subarray(start, end);
  if (present?.every((flag) => flag === 0) === true) return undefined;
  if (column.type === fieldTypeCodes.integer) {
    return { type: column.type, values: column.values.subarray(start, end), present };
  }
  if (column.type === fieldTypeCodes.unsigned) {
    return { type: column.type, values: column.values.subarray(start, end), present };
  }
  if (column.type === fieldTypeCodes.float) {
    return { type: column.type, values: column.values.subarray(start, end), present };
  }
  if (column.type === fieldTypeCodes.boolean) {
    return { type: column.type, values: column.values.subarray(start, end), present };
  }
  return { type: column.type, values: column.values.slice(start, end), present };
}
