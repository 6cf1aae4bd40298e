/** What an update does to one field, wherever the field is. */
import type { RawValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { written } from "../../bson/write.ts";
import type { UpdateContext } from "./update-context.ts";

/** Where a field is, for error messages. */
export interface Place {
  readonly name: string;
  /** Dotted. */
  readonly path: string;
  /** The document by its _id, such as `_id: 5`. */
  readonly id: string;
}

/** What becomes of a value: another one, elements more at the end of an array, or none. */
export type Change = RawValue | Appended | "removed";

export interface Appended {
  readonly appended: readonly RawValue[];
  /** Change streams show the whole array, not only what it got. */
  readonly isToldWhole: boolean;
}

export interface Modifier {
  /** Undefined: the value stays. */
  change(value: RawValue, place: Place): Change | undefined;
  /** The value of a field that is missing; absent: it stays missing. */
  readonly create?: (() => RawValue) | undefined;
  /** It does nothing where the path leads into a value without fields; others throw. */
  readonly ignoresBlockedPath?: boolean;
  /** It is for documents only that an upsert inserts. */
  readonly isForInsert?: boolean;
}

/** Makes a modifier of an operator's argument for a field. */
export type ParseModifier = (
  argument: BsonValue,
  field: string,
  context: UpdateContext,
) => Modifier;

/** An array of values that are in BSON already. */
export function arrayOf(values: readonly RawValue[]): RawValue {
  const bytes = written((writer) => {
    writer.beginArray("");
    for (let at = 0; at < values.length; at++) {
      writer.rawField(String(at), values[at] as RawValue);
    }
    writer.end();
  });
  return { bytes, type: bytes[4] as number, at: 6, end: bytes.length - 1 };
}

/** Whether they are the same to the byte: 5 and 5.0 are not. */
export function areIdentical(a: RawValue, b: RawValue): boolean {
  if (a.type !== b.type || a.end - a.at !== b.end - b.at) return false;
  return a.bytes.compare(b.bytes, b.at, b.end, a.at, a.end) === 0;
}
