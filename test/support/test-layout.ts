/**
 * With TEST_BUCKETS, the fixtures for documents have three shards, and each new bucket is
 *
 *   away      whole on shard 1 or 2
 *   divided   divided by _id, until it needs something that sharded MongoDB does not allow either
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import type { ProgramOptions } from "./server-process.ts";

export const testLayout = process.env["TEST_BUCKETS"];
export const LAYOUT_SHARDS = 3;

/** The arguments of ServerProcess.start() behind the directory. */
export function withLayout(flags: readonly string[]): [readonly string[], ProgramOptions] {
  if (testLayout === undefined) return [flags, {}];
  const program = fileURLToPath(new URL("layout-server.js", import.meta.url));
  return [[...flags, "--processes", String(LAYOUT_SHARDS)], { program }];
}

/** For an HTTP answer with distinct values. A divided bucket returns them in any order. */
export function assertDistinct(answer: string, expected: readonly unknown[]): void {
  const { values } = JSON.parse(answer.replace(/^200 /, "")) as { values: unknown[] };
  if (testLayout === "divided") assert.deepEqual(values.toSorted(), expected.toSorted());
  else assert.equal(answer, `200 ${JSON.stringify({ values: expected })}`);
}
