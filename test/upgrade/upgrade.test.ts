/**
 * Checks that data directories written by released versions open with all their data. Each archive
 * is named after the commit that wrote it or the feature it covers. See make-directory.ts.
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
import type { PointSender } from "../../src/engine/series/standing/subscription-sender.ts";
import { open as openEngine, openWithClock } from "../../src/engine/open/open.ts";
import { open } from "../../src/index.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { checkDocumentRows } from "../support/document-rows.ts";
import { until } from "../support/until.ts";
import { checkBaseContents, checkLaterFeatures } from "./contents.ts";
import { checkDocuments } from "./document-contents.ts";
import { checkAdminState } from "./operator-contents.ts";
import { checkSearches } from "./search-contents.ts";
import { checkSeries } from "./series-contents.ts";
import { checkOldTypes, checkTypes } from "./type-contents.ts";

const firstReleased = "7016bed";

/** Unpacks an archive and returns the path of its data directory. */
function unpack(t: TestContext, version: string): string {
  const parent = mkdtempSync(join(tmpdir(), "cronosdb-upgrade-"));
  t.after(() => rmSync(parent, { recursive: true }));
  const archive = join(projectRoot, `test/upgrade/${version}.tar.gz`);
  execFileSync("tar", ["xzf", archive, "-C", parent]);
  return join(parent, "data");
}

/** Returns a time just after the archive's newest file was written. tar preserves file times. */
function writtenAt(path: string): number {
  const names = readdirSync(path, { recursive: true, encoding: "utf8" });
  return Math.max(...names.map((name) => statSync(join(path, name)).mtimeMs)) + 2000;
}

for (const version of [firstReleased, "fd97d36", "records"]) {
  test(`a directory from version ${version} opens with all its data`, async (t) => {
    const path = unpack(t, version);
    // Event ids are only deduplicated for a week after the archive was written.
    const db = await openWithClock(new SimulatedClock(writtenAt(path)), path, {});
    await checkBaseContents(db);
    if (version !== firstReleased) await checkLaterFeatures(db);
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

test("documents and their indexes, changes and bindings survive an upgrade", async (t) => {
  const engine = await openEngine(unpack(t, "documents"));
  await checkDocuments(engine);
  await engine.close();
});

test("text and geo indexes without entries are built, and queries work during the build", async (t) => {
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

test("continuous queries, subscriptions and bindings without a user keep running", async (t) => {
  const sent: string[] = [];
  const sendPoints: PointSender = async (_destination, { lines }) => void sent.push(lines);
  const db = await open(unpack(t, "series-work"), { sendPoints });
  await checkSeries(db, sent);
  await db.close();
});

test("fields keep their types", async (t) => {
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

test("administrative state survives an upgrade, including from a format 1 backup", async (t) => {
  const path = unpack(t, "operator");
  const backup = `${path}.backup`;
  const restored = `${path}-restored`;
  const program = join(projectRoot, "bin/cronosdb.js");
  execFileSync(process.execPath, [program, "restore", backup, restored], { stdio: "pipe" });
  for (const each of [path, restored]) {
    const engine = await openWithClock(
      new SimulatedClock(statSync(backup).mtimeMs + 1000),
      each,
      {},
    );
    await checkAdminState(engine);
    await engine.close();
  }
});
