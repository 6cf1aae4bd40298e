import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { globMatches } from "../../base/glob.ts";
import type { KeysQuery } from "./list-keys.ts";
import type { MonitoringSession } from "./monitoring-session.ts";

const names = { isCommand: () => true, isCategory: () => true };

async function allPages(monitor: MonitoringSession, query: KeysQuery): Promise<readonly string[]> {
  const found: string[] = [];
  let after: string | undefined;
  do {
    const { levels, items, next } = await monitor.keys({ ...query, after });
    found.push(...levels.map((level) => `${level}…`), ...items.map(({ key }) => key));
    after = next;
  } while (after !== undefined);
  return found.sort();
}

test("pages contain each readable level and key exactly once", async (t) => {
  const { engine } = await EngineFixture.start(t);
  const text = fc.string({ unit: fc.constantFrom("a", "b", ":"), maxLength: 4 });
  const wishes = fc.record({
    keys: fc.uniqueArray(text, { minLength: 1, maxLength: 20 }),
    prefix: text.map((each) => each.slice(0, 2)),
    separator: fc.constantFrom("", ":", "a:"),
    patterns: fc.subarray(["a*", "*b", ":?", "b:*"], { minLength: 1 }),
    limit: fc.integer({ min: 1, max: 4 }),
  });
  await fc.assert(
    fc.asyncProperty(wishes, async ({ keys, patterns, ...query }) => {
      const { prefix, separator } = query;
      await Promise.all(keys.map((key) => engine.keys.set(key, "x")));
      const rules = ["reset", "+@read", ...patterns.map((pattern) => `%R~${pattern}`)];
      await engine.users.change("ann", rules, names);
      const readable = keys.filter((key) => patterns.some((pattern) => globMatches(pattern, key)));
      const wanted = readable
        .filter((key) => key.startsWith(prefix))
        .map((key) => {
          const at = separator === "" ? -1 : key.indexOf(separator, prefix.length);
          return at < 0 ? key : `${key.slice(0, at + separator.length)}…`;
        });
      const found = await allPages(engine.monitors.of("global", engine.users.find("ann")), query);
      await engine.keys.delete(...keys);
      assert.deepEqual(found, [...new Set(wanted)].sort());
    }),
    { numRuns: 60 },
  );
});

test("keys have type, size and expiry; a prefix without keys has neighbours", async (t) => {
  const db = await EngineFixture.start(t);
  const { keys, monitors } = db.engine;
  const long = "l".repeat(2000);
  await Promise.all([keys.set("a", "four", { ex: 5 }), keys.hash.set("c", { x: "1", y: "2" })]);
  for (const key of [`${long}1`, `${long}2`]) await keys.set(key, "x");
  const monitor = monitors.of("global");
  assert.deepEqual((await monitor.keys({ limit: 2 })).items, [
    { key: "a", type: "string", size: 4, expiresAt: db.now + 5000 },
    { key: "c", type: "hash", size: 2 },
  ]);
  const none = { levels: [], items: [] };
  assert.deepEqual(await monitor.keys({ prefix: "b" }), { ...none, before: "a", behind: "c" });
  assert.deepEqual(await allPages(monitor, { prefix: `${long}2`, limit: 1 }), [`${long}2`]);
});

test("a task deletes the keys with a prefix at its rate, and resumes after a kill", async (t) => {
  const db = await EngineFixture.start(t);
  const monitor = () => db.engine.monitors.of("global");
  const doomed = Array.from({ length: 30 }, (_, at) => `b:${at}`);
  await Promise.all(["a", "b", "c", ...doomed].map((key) => db.engine.keys.set(key, "x")));
  const request = { action: "delete-keys", filter: { prefix: "b:" } } as const;
  const dry = await monitor().startTask({ ...request, dryRun: true });
  assert.deepEqual([dry.state, dry.matched, dry.sample[0]], ["done", 30, "b:0"]);
  const { id } = await monitor().startTask({ ...request, perSecond: 10 });
  for (let step = 0; step < 10; step++) await db.advance(100);
  assert.equal((await monitor().task(id)).matched, 11);
  await db.kill();
  for (let step = 0; step < 25; step++) await db.advance(100);
  const { state, matched } = await monitor().task(id);
  assert.deepEqual([state, matched, await allPages(monitor(), {})], ["done", 30, ["a", "b", "c"]]);
  for (const filter of [{}, { prefix: "b", topic: "t" }]) {
    await assert.rejects(monitor().startTask({ ...request, filter }), /Invalid filter\./);
  }
});
