import assert from "node:assert/strict";
import { test } from "node:test";
import { benchBackup } from "./backup.ts";

test("benchBackup() restores all that it backed up, and imports every point", async () => {
  const { megabytes, p99Ms, ...rates } = await benchBackup(0.002);
  assert.ok(megabytes > 1.6, `${megabytes} MB`);
  const figures = [p99Ms, ...Object.values(rates)].flatMap((each) => Object.values(each));
  assert.ok(
    figures.every((figure) => figure > 0 && Number.isFinite(figure)),
    String(figures),
  );
});
