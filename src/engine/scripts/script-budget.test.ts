import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { onBusy } from "../../ports/busy-signal.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { resolveEngineSettings } from "../common/settings.ts";
import type { EngineSettings } from "../common/settings.ts";
import { SCRIPT_MEMORY_BYTES_MAX, ScriptBudget } from "./script-budget.ts";
import { LuaScriptService } from "./scripts.ts";

const ROWS = 12_600;
/** The first 100 rows earn nothing, and the others earn half of the base limits. */
const EARNED_MS = 7_500;
const COMMAND_MS = 0.5;

/** Runs scripts on ROWS stored rows. Each command takes COMMAND_MS, and then waits for `waitMs`. */
async function start(t: TestContext) {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const session = engine.openSession();
  const value = Buffer.from("x");
  session.write((tx) => {
    for (let n = 1; n <= ROWS; n++) tx.put(`~${n}`, value);
  });
  const time = { elapsed: 0, processor: 0, waitMs: 0 };
  const clock = Object.assign(new RealClock(), {
    monotonic: () => time.elapsed,
    threadMs: () => time.processor,
  });
  const call = ([name, key]: readonly string[]): undefined => {
    time.processor += COMMAND_MS;
    time.elapsed += COMMAND_MS + time.waitMs;
    session.write((tx) => {
      if (name === "scan") return void [...tx.range("~", undefined)];
      tx.get(`~${key}`);
      if (name === "put") tx.put(`~${key}`, value);
      if (name === "delete") tx.delete(`~${key}`);
    });
  };
  const run = (source: string, given: Partial<EngineSettings> = {}): string => {
    time.processor = 0;
    const settings = resolveEngineSettings(given);
    const parts = { clock, settings, random: new SeededRandom(1), warn: () => {} };
    const scripts = new LuaScriptService(engine.shardParts.shard, parts);
    const script = scripts.compile(session, `local call = redis.call ${source}`);
    const host = { call, mayCall: () => true };
    return scripts.run(session, { script, host, keys: [], args: [], convert: String });
  };
  const rows = (): number => [...engine.shardParts.shard.tip.range("~", undefined)].length;
  return { time, run, rows };
}

const deleteAll = `for n = 1, ${ROWS} do call('delete', n) end`;

test("a script that works through stored rows may take longer, unless the limit is set", async (t) => {
  const { run, rows } = await start(t);
  assert.throws(() => run(deleteAll, { scriptTimeoutMs: 5_000 }), /more than 5000 ms/);
  assert.equal(rows(), ROWS);
  run(deleteAll);
  assert.equal(rows(), 0);
});

test("an endless script is rolled back when it has used what the stored rows earn", async (t) => {
  const { time, run, rows } = await start(t);
  for (const [loop, limitMs] of [
    ["call('get', 1)", 5_000],
    ["call('get', 'missing' .. n)", 5_000],
    ["call('put', 1)", 5_000],
    ["call('put', 'new' .. n) call('get', 'new' .. n)", 5_000],
    ["call('put', 'new') call('delete', 'new')", 5_000],
    [`call('get', n % ${ROWS} + 1)`, EARNED_MS],
    ["call('delete', n)", EARNED_MS],
    ["if n < 3 then call('scan') else call('get', 1) end", EARNED_MS],
  ] as const) {
    assert.throws(() => run(`for n = 1, 1 / 0 do ${loop} end`), { details: { limit: "timeMs" } });
    assert.ok(Math.abs(time.processor - limitMs) < 50, `${loop}: ${time.processor} ms`);
    assert.equal(rows(), ROWS);
  }
});

test("the time during which a script waits for the processor does not count", async (t) => {
  const { time, run } = await start(t);
  time.waitMs = 1_000;
  assert.equal(run("for n = 1, 100 do call('get', 1) end return 1", { scriptTimeoutMs: 60 }), "1");
});

test("a running script signals once a second that its process is not hung", async (t) => {
  const { run } = await start(t);
  const signal = t.mock.fn();
  t.after(onBusy(signal));
  run("call('get', 1)");
  assert.equal(signal.mock.callCount(), 0);
  run(`for n = 1, ${3_500 / COMMAND_MS} do call('get', 1) end`);
  assert.equal(signal.mock.callCount(), 3);
});

test("ScriptBudget grows up to a maximum, and never changes a limit that is set", () => {
  const limitsAt = (rows: number, given: Partial<EngineSettings> = {}): number[] => {
    const budget = Object.assign(new ScriptBudget(resolveEngineSettings(given)), { rows });
    return [budget.steps, budget.timeMs, budget.memoryBytes];
  };
  assert.deepEqual(limitsAt(0), [200e6, 5_000, 128 * 2 ** 20]);
  assert.deepEqual(limitsAt(1e9), [2_400e6, 60_000, SCRIPT_MEMORY_BYTES_MAX]);
  const fixed = { scriptStepsMax: 1, scriptTimeoutMs: 2, scriptMemoryBytes: 3 };
  assert.deepEqual(limitsAt(1e9, fixed), [1, 2, 3]);
});

test("ScriptBudget counts distinct rows to within 1 %, whatever their keys look like", () => {
  const shapes = [
    (n: number) => `~${n}`,
    (n: number) => `bull:mail:${n}:logs`,
    (n: number) => `\x01list${String.fromCharCode(0, n >> 16, (n >> 8) & 255, n & 255)}`,
  ];
  for (const keyOf of shapes) {
    for (const count of [3_000, 250_000]) {
      const budget = new ScriptBudget(resolveEngineSettings({}));
      for (let n = 0; n < 2 * count; n++) budget.found(keyOf(n % count));
      assert.ok(Math.abs(budget.rows / count - 1) < 0.01, `${budget.rows} of ${count}`);
    }
  }
});
