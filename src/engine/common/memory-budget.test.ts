import assert from "node:assert/strict";
import { test } from "node:test";
import { systemMemoryBytes } from "../../ports/system-memory.ts";
import { checkOpenArguments } from "../open/open-arguments.ts";
import { settingsOf } from "../open/open.ts";
import { memoryBudgetBytes, memoryBudgetWarning } from "./memory-budget.ts";
import { defaultEngineSettings, nominalBytes } from "./settings.ts";

const MiB = 2 ** 20;

test("memoryBudgetBytes() follows the system, and is divided among processes", () => {
  assert.equal(memoryBudgetBytes(), Math.floor(systemMemoryBytes() * 0.75));
  const shares = [1, 2, 64].map((count) => memoryBudgetBytes({ memoryBytes: 1024 * MiB }, count));
  assert.deepEqual(shares, [1024 * MiB, 488 * MiB, 128 * MiB]);
});

test("memoryBudgetWarning() names a budget that is too small for the processes", () => {
  const warning = (size: number, count: number) =>
    memoryBudgetWarning({ memoryBytes: size * MiB }, count);
  assert.match(String(warning(256, 2)), /at least 304MB, but it is 256MB/);
  assert.deepEqual([warning(304, 2), warning(128, 1)], [undefined, undefined]);
});

test("an ample budget leaves the defaults as they are", () => {
  assert.deepEqual({ ...settingsOf({ memory: "1.5GB" }), memoryBytes: 0 }, defaultEngineSettings);
});

test("a small budget shrinks the sizes that are not set, but not the limits that refuse", () => {
  const settings = settingsOf({ memory: "384MB", settings: { seriesHeadBytes: 40 * MiB } });
  const { memtableBytes, rowCacheBytes, seriesHeadBytes, queryMemoryBytes } = settings;
  const sizes = [memtableBytes, rowCacheBytes, seriesHeadBytes, queryMemoryBytes];
  assert.deepEqual(sizes, [16 * MiB, 32 * MiB, 40 * MiB, 512 * MiB]);
  assert.equal(nominalBytes(settings, "memtableBytes"), 64 * MiB);
  assert.equal(nominalBytes(settings, "seriesHeadBytes"), 40 * MiB);
});

test("open() takes the budget as bytes or as text", () => {
  for (const memory of ["256MB", 256 * MiB]) {
    checkOpenArguments("data", { memory });
    assert.equal(settingsOf({ memory }).memoryBytes, 256 * MiB);
  }
  for (const memory of [256, "64MB", "much", -1, {}]) {
    assert.throws(() => checkOpenArguments("data", { memory }), /memory.*at least 128MB/);
  }
});
