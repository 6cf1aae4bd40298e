import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { resolveEngineSettings } from "../common/settings.ts";
import type { ScriptCommandExecutor } from "./redis-library.ts";
import { LuaScriptService } from "./scripts.ts";

test("run() needs no protocol, repeats with its seed, and leaves stack to the host", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const { scripts } = engine;
  const session = engine.openSession();
  const run = (source: string, call: ScriptCommandExecutor["call"], seed = 1): string => {
    const script = scripts.compile(session, source);
    const host = { call, mayCall: () => true };
    return scripts.run(session, { script, host, seed, keys: ["k"], args: [], convert: String });
  };
  const drawing = "return redis.call(KEYS[1], math.random(1e6))";
  assert.match(run(drawing, String), /^k,\d+$/);
  assert.equal(run(drawing, String), run(drawing, String));
  assert.notEqual(run(drawing, String), run(drawing, String, 2));

  scripts.changeSettings(
    resolveEngineSettings({ scriptDepthMax: 20_000, scriptTimeoutMs: 600_000 }),
  );
  let unfinished = 0;
  const descend = (levels: number): number => (levels === 0 ? 0 : 1 + descend(levels - 1));
  const deepCommand = (): number => {
    unfinished++;
    descend(500);
    return unfinished--;
  };
  const recursing = "local function f() redis.call('x') f() end f()";
  assert.throws(() => run(recursing, deepCommand), { details: { limit: "stack" } });
  assert.equal(unfinished, 0);
});

test("run() logs a script that exceeds slowMs, and lets it finish", async (t) => {
  const { engine } = await memoryEngine();
  const clock = new RealClock();
  t.after(() => engine.close());
  const session = engine.openSession();
  const warn = t.mock.fn((_: string) => {});
  const parts = { clock, warn, random: new SeededRandom(1), settings: resolveEngineSettings({}) };
  const scripts = new LuaScriptService(engine.shardParts.shard, parts);
  let now = 0;
  t.mock.method(clock, "monotonic", () => now);
  const host = { call: () => (now += 20), mayCall: () => true };
  const script = scripts.compile(session, "redis.call('x') return 1");
  for (const slowMs of [0, 30, 10]) {
    scripts.slowMs = slowMs;
    assert.equal(scripts.run(session, { script, host, keys: [], args: [], convert: String }), "1");
  }
  const logged = warn.mock.calls.map((call) => call.arguments[0]);
  assert.match(String(logged), /^Script \w{40} blocked its shard for 20 ms: \S+ is 10 ms$/);
});

test("the cache is bounded, and keeps a script that is in use", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const { scripts } = engine;
  const session = engine.openSession();
  const used = scripts.compile(session, "--a");
  const unused = scripts.compile(session, "--b");
  for (let n = 0; n < 1_100; n++) {
    scripts.remember(`return ${n}`);
    if (n % 100 === 0) assert.equal(scripts.find(session, used.sha), used);
  }
  assert.deepEqual([scripts.cached.count, scripts.has(session, unused.sha)], [1_000, false]);
});

test("run() restores the session's namespace, however the script ends", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const { scripts } = engine;
  const session = engine.openSession();
  const host = { call: () => void session.enterNamespace("other"), mayCall: () => true };
  const run = (rest: string): string => {
    const script = scripts.compile(session, `redis.call('x') ${rest}`);
    const convert = (): string => session.namespaceName;
    return scripts.run(session, { script, host, keys: [], args: [], convert });
  };
  assert.deepEqual([run(""), session.namespaceName], ["other", "global"]);
  assert.throws(() => run("string.rep('a', 2^30)"), { code: "TOO_LARGE" });
  assert.equal(session.namespaceName, "global");
});

test("run() stops a large script before the process runs out of memory, but not a small one", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const session = engine.openSession();
  const scripts = new LuaScriptService(engine.shardParts.shard, {
    clock: new RealClock(),
    random: new SeededRandom(1),
    settings: resolveEngineSettings({}),
    pressure: { isHigh: true, isExhausted: true, wouldExhaust: () => true },
    warn: () => {},
  });
  const run = (bytes: number): string => {
    const script = scripts.compile(session, `return #string.rep('x', ${bytes})`);
    const host = { call: String, mayCall: () => true };
    return scripts.run(session, { script, host, keys: [], args: [], convert: String });
  };
  assert.equal(run(4_000_000), "4000000");
  assert.throws(() => run(100_000_000), { code: "TOO_LARGE", details: { limit: "system" } });
});
