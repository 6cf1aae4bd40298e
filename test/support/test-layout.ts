/**
 * If TEST_BUCKETS is set, the document fixtures use three shards. The value places new buckets:
 *
 *   away      undivided, on shard 1 or 2
 *   divided   divided by _id, until the bucket needs a feature that sharded MongoDB also forbids
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import type { ProgramOptions } from "./server-process.ts";

export const testLayout = process.env["TEST_BUCKETS"];
export const LAYOUT_SHARDS = 3;

/** Returns the flags and options that make ServerProcess.start() use the selected layout. */
export function withLayout(flags: readonly string[]): [readonly string[], ProgramOptions] {
  if (testLayout === undefined) return [flags, {}];
  const program = fileURLToPath(new URL("layout-server.js", import.meta.url));
  return [[...flags, "--processes", String(LAYOUT_SHARDS)], { program }];
}

/** Checks the HTTP response of a distinct query. Order is ignored for a divided bucket. */
export function assertDistinct(answer: string, expected: readonly unknown[]): void {
  const { values } = JSON.parse(answer.replace(/^200 /, "")) as { values: unknown[] };
  if (testLayout === "divided") assert.deepEqual(values.toSorted(), expected.toSorted());
  else assert.equal(answer, `200 ${JSON.stringify({ values: expected })}`);
}
