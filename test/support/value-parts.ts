/** The parts of a Redis value, in a form that tests can compare. */
import type { RdbValueElement } from "../../src/models/keys/rdb/value-elements.ts";

export function flatParts(parts: readonly RdbValueElement[]): (Buffer | string | number)[] {
  return parts.flatMap((part): (Buffer | string | number)[] => {
    if (part.kind === "hash") return [part.name, part.value];
    if (part.kind === "zset") return [part.value, part.score];
    return ["value" in part ? part.value : part.kind];
  });
}
