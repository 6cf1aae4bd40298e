/**
 * A decoded column holds the values of one field for a run of points, and records which points have
 * the field. Integers are doubles if the whole column consists of safe integers, which is nearly
 * always the case, and 64-bit integers otherwise. Consumers must handle both forms.
 */
import type { fieldType } from "./field-type.ts";

export type Column =
  | {
      readonly type: typeof fieldType.float;
      readonly values: Float64Array;
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldType.integer;
      readonly values: Float64Array | BigInt64Array;
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldType.unsigned;
      readonly values: Float64Array | BigUint64Array;
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldType.string;
      readonly values: readonly string[];
      readonly present: PresenceFlags;
    }
  | {
      readonly type: typeof fieldType.boolean;
      /** Each value is 0 (false) or 1 (true). */
      readonly values: Uint8Array;
      readonly present: PresenceFlags;
    };

/** One flag per point, which is 1 if the point has the field. It is undefined if all points do. */
export type PresenceFlags = Uint8Array | undefined;
