/**
 * A decoded column holds the values of one field for a run of points, and records which points have
 * the field. Integers are doubles if the whole column consists of safe integers, which is nearly
 * always the case, and 64-bit integers otherwise. Consumers must handle both forms.
 */
import type { fieldTypeCodes } from "./field-type.ts";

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
