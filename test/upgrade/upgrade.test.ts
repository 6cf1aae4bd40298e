/**
 * Directories that released versions wrote open whole. Each archive is named after the commit of
 * the version that wrote it, "records" after what that version changed; make-directory.ts makes
 * them.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { SendPoints } from "../../src/engine/series/standing/subscription-sender.ts";
import { open as openEngine, openWith } from "../../src/engine/open/open.ts";
import { open } from "../../src/index.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { checkDocumentRows } from "../support/document-rows.ts";
import { until } from "../support/until.ts";
import { check, checkMore } from "./contents.ts";
import { checkDocuments } from "./document-contents.ts";
import { checkOperator } from "./operator-contents.ts";
import { checkSearches } from "./search-contents.ts";
import { checkSeries } from "./series-contents.ts";
import { checkOldTypes, checkTypes } from "./type-contents.ts";

const firstReleased = "7016bed";

/** The path of a directory as it was packed. */
function unpack(t: TestContext, version: string): string {
  const parent = mkdtempSync(join(tmpdir(), "cronosdb-upgrade-"));
  t.after(() => rmSync(parent, { recursive: true }));
  const archive = join(projectRoot, `test/upgrade/${version}.tar.gz`);
  execFileSync("tar", ["xzf", archive, "-C", parent]);
  return join(parent, "data");
}

/** Just after the newest file of the archive; tar keeps their times. */
function writtenAt(path: string): number {
  const names = readdirSync(path, { recursive: true, encoding: "utf8" });
  return Math.max(...names.map((name) => statSync(join(path, name)).mtimeMs)) + 2000;
}

for (const version of [firstReleased, "fd97d36", "records"]) {
  test(`a directory of version ${version} opens whole`, async (t) => {
    const path = unpack(t, version);
    // The ids of its events are remembered for a week from when it was written.
    const db = await openWith(new SimulatedClock(writtenAt(path)), path, {});
    await check(db);
    if (version !== firstReleased) await checkMore(db);
    await db.close();
    const names = await readdir(path);
    assert.deepEqual(names.toSorted(), ["in-work", "records", "store"]);
  });
}

test("dead letters of earlier versions are found by their time and error", async (t) => {
  const engine = await openEngine(unpack(t, firstReleased));
  const monitor = engine.monitors.of("global");
  while (!(await monitor.deadErrors({})).complete) await setImmediate();
  const { errors } = await monitor.deadErrors({});
  assert.deepEqual(
    errors.map(({ pattern, count }) => [pattern, count]),
    [["It is broken", 1]],
  );
  assert.deepEqual(
    (await monitor.deadLetters({})).items.map(({ id }) => id),
    ["now-0"],
  );
  await engine.close();
});

test("documents, their indexes, changes and bindings are there", async (t) => {
  const engine = await openEngine(unpack(t, "documents"));
  await checkDocuments(engine);
  await engine.close();
});

test("text and geo indexes without entries are built, and answer meanwhile", async (t) => {
  const path = unpack(t, "searches");
  const engine = await openEngine(path);
  const states = (of: typeof engine): string => {
    return of.documents
      .listIndexes(of.openSession().context, "shops")
      .map(({ state }) => state)
      .join();
  };
  assert.match(states(engine), /building/);
  await checkSearches(engine);
  await until(() => states(engine) === "ready,ready,ready");
  await checkSearches(engine);
  checkDocumentRows(engine.openSession().view());
  await engine.close();
  const again = await openEngine(path);
  assert.equal(states(again), "ready,ready,ready");
  await again.close();
});

test("continuous queries, subscriptions and bindings without a user go on", async (t) => {
  const sent: string[] = [];
  const sendPoints: SendPoints = async (_destination, { lines }) => void sent.push(lines);
  const db = await open(unpack(t, "series-work"), { sendPoints });
  await checkSeries(db, sent);
  await db.close();
});

test("fields have the types that they had", async (t) => {
  const checks = [
    ["series-work", checkOldTypes],
    ["types", checkTypes],
  ] as const;
  for (const [version, checkAll] of checks) {
    const db = await open(unpack(t, version), { sendPoints: async () => {} });
    await checkAll(db);
    await db.close();
  }
});

test("what operators have left is there, also from a backup of format 1", async (t) => {
  const path = unpack(t, "operator");
  const backup = `${path}.backup`;
  const restored = `${path}-restored`;
  const program = join(projectRoot, "bin/cronosdb.js");
  execFileSync(process.execPath, [program, "restore", backup, restored], { stdio: "pipe" });
  for (const each of [path, restored]) {
    const engine = await openWith(new SimulatedClock(statSync(backup).mtimeMs + 1000), each, {});
    await checkOperator(engine);
    await engine.close();
  }
});
