/**
 * Extracts values from documents for the distinct command. Each value comes with a key that equal
 * values share.
 */
import { countCpuWork } from "../base/work-meter.ts";
import type { BsonValue } from "../bson/types.ts";
import type { Collation } from "./collation.ts";
import { LARGE_VALUE_BYTES } from "./large-values.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import { encodeGroupKeyIfSmall, encodeGroupKeyInSteps } from "./pipeline/group-key.ts";
import type { PausableIterable } from "./steps.ts";
import { valuesAtPath, valuesAtPathInSteps } from "./values-at-path.ts";

export interface ValueWithDedupKey {
  readonly key: string;
  readonly value: BsonValue;
}

/** The CPU cost, in `cpuWorkMeter` units, of building a key and looking it up. */
const ENTRY_WORK = 8;

/** Yields every value at `path` with its key. The caller removes duplicates. */
export function* pathValuesWithDedupKeys(
  documents: PausableIterable<Buffer>,
  path: string,
  collation: Collation | undefined,
): PausableIterable<ValueWithDedupKey> {
  for (const document of documents) {
    countCpuWork(ENTRY_WORK + ((document?.length ?? 0) >> 5));
    if (document === undefined || shouldYieldToEventLoop()) yield undefined;
    if (document === undefined) continue;
    const read = document.length > LARGE_VALUE_BYTES ? valuesAtPathInSteps : valuesAtPath;
    for (const value of read(document, path)) {
      countCpuWork(ENTRY_WORK);
      if (value === undefined || shouldYieldToEventLoop()) yield undefined;
      if (value === undefined) continue;
      const key =
        encodeGroupKeyIfSmall(value, collation) ?? (yield* encodeGroupKeyInSteps(value, collation));
      yield { key, value };
    }
  }
}
