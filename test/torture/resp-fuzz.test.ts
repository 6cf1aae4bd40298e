import assert from "node:assert/strict";
import { test } from "node:test";
import { fuzzResp } from "../support/resp-fuzzer.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";

/** The memory growth allowed after a million inputs, with slack for delayed garbage collection. */
const growthBytesMax = 256 * 1024 * 1024;

test("a million random and mutated requests cause no crash and no memory leak", async () => {
  for (const seed of seeds(1, 1)) {
    await reportSeedOnFailure(seed, () => fuzzResp(seed, rounds(500, 20_000)));
    const before = process.memoryUsage();
    await reportSeedOnFailure(seed, () => fuzzResp(seed + 1, rounds(500, 1_000_000)));
    const after = process.memoryUsage();
    const growth = after.heapUsed + after.external - before.heapUsed - before.external;
    assert.ok(growth < growthBytesMax, `Memory grew by ${growth} bytes`);
  }
});
