/**
 * A copy of a data directory made by git, Docker or a backup tool must either be complete or be
 * rejected with a clear message. It must never open with part of its data missing.
 */
import assert from "node:assert/strict";
import { cp, mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../../src/engine/open/open.ts";

/** Patterns from the usual ignore files for languages, frameworks, editors and systems. */
const ignored =
  "logs log *.log npm-debug.log* pids *.pid *.seed *.pid.lock *.lock lock lib-cov coverage " +
  "*.lcov build dist out bin obj target lib lib64 parts var env venv wheels eggs downloads " +
  "instance *.egg *.manifest *.spec *.so *.o *.a *.tgz *.gz *.zip *.jar *.class *.pyc *.pdb " +
  "*.cache .cache cache tmp temp *.tmp *.temp .tmp .temp *.bak *.swp *~ *.orig *.db *.db3 " +
  "*.sqlite *.sqlite3 *.rdb *.aof *.mdf *.ldf *.accdb data.mdb lock.mdb *.dump *.dat *.bin " +
  "*.sock *.test *.local debug release releases packages artifacts publish vendor node_modules";

const isIgnored = new RegExp(
  `^(?:${ignored.replaceAll(".", "\\.").replaceAll("*", ".*").replaceAll(" ", "|")})$`,
);

/** Creates keys and points. In the large database, most have been trimmed from the log. */
async function database(context: TestContext, size: "small" | "large"): Promise<string> {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-copies-"));
  context.after(() => rm(parent, { recursive: true }));
  const db = await open(`${parent}/data`, { settings: { seriesHeadBytes: 64 * 1024 } });
  await db.series("s").createDatabase();
  if (size === "large") {
    await write(db, 0, 40);
    await db.admin.compact();
  }
  await write(db, 40, 50);
  await db.close();
  return `${parent}/data`;
}

async function write(db: Awaited<ReturnType<typeof open>>, from: number, to: number) {
  const value = "v".repeat(50_000);
  for (let n = from; n < to; n++) {
    await db.keys.set(`k${n}`, value);
    await db.series("s").write(`m,n=${n} f=${n} ${n + 1}`);
  }
}

/** Reports how many of the 50 items exist, or the error if the database does not open. */
async function contents(directory: string): Promise<string> {
  try {
    const db = await open(directory);
    let keys = 0;
    for (let n = 0; n < 50; n++) if ((await db.keys.get(`k${n}`)) !== undefined) keys++;
    const points = await db.series("s").query("SELECT count(f) FROM m").catch(String);
    await db.close();
    return `${keys} keys, ${JSON.stringify(points)}`;
  } catch (error) {
    return String(error);
  }
}

async function copyWithout(from: string, isLeftOut: (path: string) => boolean): Promise<string> {
  const to = `${from}-${Math.random()}`;
  const filter = (path: string) => path === from || !isLeftOut(relative(from, path));
  await cp(from, to, { recursive: true, filter });
  return to;
}

for (const size of ["small", "large"] as const) {
  test(`a copy that honours common ignore files is complete: ${size}`, async (context) => {
    const directory = await database(context, size);
    const whole = await contents(await copyWithout(directory, () => false));
    const isLeftOut = (path: string) => isIgnored.test(path.split("/").at(-1) ?? "");
    assert.equal(await contents(await copyWithout(directory, isLeftOut)), whole);
    for (const name of await readdir(directory, { recursive: true })) {
      assert.ok(!isLeftOut(name), name);
    }
  });

  for (const part of ["records", "store/base.mdb", "store/runs", "store/runs/.*run", "store"]) {
    test(`a copy without ${part} is complete or rejected: ${size}`, async (context) => {
      const directory = await database(context, size);
      const whole = await contents(await copyWithout(directory, () => false));
      const isPart = new RegExp(`^${part}$`);
      const found = await contents(await copyWithout(directory, (path) => isPart.test(path)));
      if (found !== whole) assert.match(found, /^CronosError: .* Copy the whole directory again/);
    });
  }
}
