/**
 * Compiling an update encodes its values, and cannot pause. A caller that can pause encodes the large
 * ones beforehand. The bytes are kept as long as the values, which are immutable.
 */
import { countCpuWorkForBytes } from "../../base/work-meter.ts";
import type { RawValue } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import { encodeValueInSteps, isLargeValue } from "../large-values.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { Pausable } from "../steps.ts";

const encoded = new WeakMap<BsonDocument | BsonArray, RawValue>();
const storingOperators = ["$set", "$setOnInsert", "$push"];

/** Encodes a replacement, or the values that the operators of an update store. */
export function* encodeOperandsInSteps(update: BsonDocument): Pausable<void> {
  if (!isLargeValue(update)) return;
  const [first = ""] = update.keys();
  if (!first.startsWith("$")) yield* encodeOnce(update);
  for (const operator of storingOperators) {
    const fields = update.get(operator);
    for (const value of isDocument(fields) ? fields.values() : []) {
      const isStored = isArray(value) || (isDocument(value) && !value.has("$each"));
      if (isStored) yield* encodeOnce(value);
      if (shouldYieldToEventLoop()) yield;
    }
  }
  yield;
}

function* encodeOnce(value: BsonDocument | BsonArray): Pausable<void> {
  if (!encoded.has(value)) encoded.set(value, yield* encodeValueInSteps(value));
}

export function findEncodedOperand(value: BsonValue): RawValue | undefined {
  const raw = isDocument(value) || isArray(value) ? encoded.get(value) : undefined;
  // The engine recognizes an update with large values by the work of compiling it.
  if (raw !== undefined) countCpuWorkForBytes(raw.end - raw.at);
  return raw;
}

export function encodeOperand(value: BsonValue): RawValue {
  return findEncodedOperand(value) ?? encodeValue(value);
}
