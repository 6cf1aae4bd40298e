/** Implements $set, $setOnInsert, $unset, $min, $max and $currentDate. */
import { compareValues } from "../../../bson/compare.ts";
import { readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { BsonDate, isDocument, Timestamp, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeValue } from "../../../bson/write.ts";
import { mqlError } from "../../mql-error.ts";
import type { QueryContext } from "../../query-context.ts";
import { encodeOperand } from "../encoded-operands.ts";
import { areIdentical } from "../modifier.ts";
import type { FieldModifier, UpdateOperatorParser } from "../modifier.ts";

/** Returns a modifier that sets a field to `wanted`. */
export function createSetModifier(wanted: RawValue): FieldModifier {
  return {
    change: (value) => (areIdentical(value, wanted) ? undefined : wanted),
    create: () => wanted,
  };
}

export const parseSet: UpdateOperatorParser = (argument) =>
  createSetModifier(encodeOperand(argument));

export const parseSetOnInsert: UpdateOperatorParser = (argument) => {
  return { ...createSetModifier(encodeOperand(argument)), isForInsert: true };
};

const unset: FieldModifier = { change: () => "removed", ignoresBlockedPath: true };

export const parseUnset: UpdateOperatorParser = () => unset;

/** Returns the parser for $min if `sign` is -1, or for $max if it is 1. */
export function createMinOrMaxParser(sign: -1 | 1): UpdateOperatorParser {
  return (argument, _field, { collation }) => {
    const wanted = encodeValue(argument);
    return {
      change: (value) => {
        const order = compareValues(argument, readValue(value), collation?.compareText);
        return order * sign > 0 ? wanted : undefined;
      },
      create: () => wanted,
    };
  };
}

export const parseCurrentDate: UpdateOperatorParser = (argument, _field, context) => {
  const isDate = wantsDate(argument);
  const now = encodeValue(isDate ? new BsonDate(context.now) : currentTimestamp(context));
  return { change: () => now, create: () => now };
};

/** Returns the cluster time, or a timestamp derived from the clock if there is no cluster time. */
export function currentTimestamp({ clusterTime, now }: QueryContext): Timestamp {
  return clusterTime ?? new Timestamp(Math.floor(now / 1000), 1);
}

function wantsDate(argument: BsonValue): boolean {
  if (typeof argument === "boolean") return true;
  if (!isDocument(argument)) {
    const message =
      `${typeNameOfValue(argument)} is not valid type for $currentDate. Please use a boolean ('true') ` +
      "or a $type expression ({$type: 'timestamp/date'}).";
    throw mqlError("BadValue", message);
  }
  for (const name of argument.keys()) {
    if (name !== "$type") {
      throw mqlError("BadValue", `Unrecognized $currentDate option: ${name}`);
    }
  }
  const type = argument.get("$type");
  if (type === "date" || type === "timestamp") return type === "date";
  const message =
    "The '$type' string field is required to be 'date' or 'timestamp': " +
    "{$currentDate: {field : {$type: 'date'}}}";
  throw mqlError("BadValue", message);
}
