import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";
import { fetchKeyNames, fetchMeasurementNames, COMPLETION_NAMES_MAX } from "./server-names.ts";
import { ShellSession } from "./session.ts";

test("names are fetched by a literal prefix, and their number is limited", async (t) => {
  const { script, machine } = await shellFixture(t);
  const many = Array.from({ length: 500 }, (_, n) => `key:${n} x`).join(" ");
  await script(
    `MSET a*b 1 acb 1 ${many}\nCREATE DATABASE db;\nuse db\nINSERT a/b v=1\nINSERT b v=1`,
  );
  const session = new ShellSession(machine(), { db: "db" });
  t.after(() => session.close());
  await session.run(async (run) => {
    assert.deepEqual(await fetchKeyNames(run, "a*"), ["a*b"]);
    assert.equal((await fetchKeyNames(run, "key:")).length, COMPLETION_NAMES_MAX);
    assert.deepEqual(await fetchMeasurementNames(run, "a/"), ["a/b"]);
  });
});
