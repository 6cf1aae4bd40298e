import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { checkLimitValues, limitSubjectKindNames, limitNames } from "./limit-names.ts";

test("checkLimitValues() accepts the limits in docs/reference/limits.md, and no others", () => {
  const url = new URL("../../../../docs/reference/limits.md", import.meta.url);
  const page = readFileSync(url, "utf8");
  for (const limit of limitNames) {
    const row = page.split("\n").find((line) => line.startsWith(`| \`${limit}\` |`)) ?? "";
    const cells = row.split(" | ").slice(1);
    assert.equal(cells.length, limitSubjectKindNames.length, limit);
    for (const [at, kind] of limitSubjectKindNames.entries()) {
      const check = (): void => checkLimitValues(kind, { [limit]: 1 });
      const message = new RegExp(`^Limit ${limit} does not apply to ${kind}: .*set`);
      if (cells[at]?.startsWith("no:") === true) assert.throws(check, { message });
      else check();
    }
  }
});

test("checkLimitValues() rejects invalid values", () => {
  assert.throws(() => checkLimitValues("keys", {}), /at least one of requestsPerSecond, /);
  for (const connections of [0, -1, 1.5, 2 ** 53, Number.NaN]) {
    assert.throws(() => checkLimitValues("users", { connections }), /Invalid connections/);
  }
});
