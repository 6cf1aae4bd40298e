/** Checks the valid and invalid cron expressions shown in docs/guides/schedules.md. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  CRON_CHARACTERS_MAX,
  CRON_PREVIEW_INSTANTS_MAX,
  checkCronRule,
} from "../../src/models/events/schedules/cron.ts";
import { projectRoot } from "../../tools/source-tree.ts";

const page = readFileSync(join(projectRoot, "docs/guides/schedules.md"), "utf8");
const table = page.slice(page.indexOf("| expression | runs |"), page.indexOf("A step needs"));
const expressions = [...table.matchAll(/^\|([^|]*)\|/gm)].flatMap(([, cell = ""]) => {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, cron = ""]) => cron);
});

test("docs/guides/schedules.md shows valid cron expressions", () => {
  assert.ok(expressions.length > 10, expressions.join("\n"));
  for (const cron of expressions) checkCronRule({ cron, timeZone: "UTC" });
});

test("the expressions that docs/guides/schedules.md calls invalid are rejected", () => {
  for (const cron of ["5/15 * * * *", "0 0 30 2 *"]) {
    assert.ok(page.includes(`\`${cron.replace("5/15 * * * *", "5/15")}\``));
    assert.throws(() => checkCronRule({ cron, timeZone: "UTC" }));
  }
});

test("docs/guides/schedules.md states the limits", () => {
  assert.ok(page.includes(`| cron expression | ${CRON_CHARACTERS_MAX} characters |`));
  assert.ok(
    page.includes(`| times per preview | ${CRON_PREVIEW_INSTANTS_MAX.toLocaleString("en")} |`),
  );
});
