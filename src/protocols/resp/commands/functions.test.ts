import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startLeaderAndFollower } from "../../../../test/support/following-server.ts";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { resolveEngineSettings } from "../../../engine/common/settings.ts";
import { RealClock } from "../../../ports/real-clock.ts";

function library(body: string, top = ""): string {
  return `#!lua name=lib\n${top} redis.register_function('f', function(keys, args) ${body} end)`;
}

async function start(t: TestContext) {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const client = new LocalRespClient(engine, new RealClock());
  const ask = async (line: string) => String(await client.call(...line.split(" ")));
  const load = async (source: string) => {
    return String(await client.call("FUNCTION", "LOAD", "REPLACE", source));
  };
  return { engine, ask, load };
}

test("FCALL sees nothing of earlier calls, and SCRIPT FLUSH keeps functions", async (t) => {
  const { ask, load } = await start(t);
  await load(library("n = n + 1 seen[#seen + 1] = args[1] return {n, seen}", "local n,seen=0,{}"));
  assert.equal(await ask("FCALL f 0 secret"), "1,secret");
  await ask("SCRIPT FLUSH");
  assert.equal(await ask("FCALL f 0 other"), "1,other");
});

test("changing libraries needs access to all data; FCALL has the permissions of its caller", async (t) => {
  const { ask, load } = await start(t);
  const source = library("return redis.call('incr', args[1])");
  const denied = [
    "+@all ~*",
    "+@all ~a* allnamespaces",
    "+@all %W~* allnamespaces",
    "+@all -@dangerous ~* allnamespaces",
    "+@write +@scripting ~* allnamespaces",
  ];
  for (const [at, rules] of denied.entries()) await ask(`ACL SETUSER u${at} on nopass ${rules}`);
  await ask("ACL SETUSER deploy on nopass +function ~* allnamespaces");
  await ask("AUTH deploy x");
  assert.equal(await load(source), "lib");
  for (const [at, rules] of denied.entries()) {
    await ask(`AUTH u${at} x`);
    for (const change of ["LOAD x", "delete lib", "FLUSH", "RESTORE x"]) {
      assert.match(await ask(`FUNCTION ${change}`), /^-NOPERM/, rules);
    }
  }
  await ask("AUTH u1 x");
  assert.equal(await ask("FCALL f 0 a"), "1");
  assert.match(await ask("FCALL f 0 b"), /^-NOPERM/);
});

test("a library that exceeds a limit does not replace the stored one", async (t) => {
  const { engine, ask, load } = await start(t);
  engine.changeSettings(resolveEngineSettings({ scriptStepsMax: 2e6 }));
  await load(library("return 1"));
  const register = "local f = function() end redis.register_function";
  const excessive = [
    ["while true do end", /--script-max-steps/],
    [`for i = 1, 1e4 do ${register}('g' .. i, f) end`, /10001 functions/],
    [`${register}(('g'):rep(257), f)`, /257 bytes/],
    [`${register}{function_name='g', callback=f, description=('a'):rep(5e6)}`, /\d{7} bytes/],
  ] as const;
  for (const [top, error] of excessive) assert.match(await load(library("return 2", top)), error);
  assert.equal(await ask("FCALL f 0"), "1");
  assert.equal(await ask(`FCALL ${"f".repeat(3_000)} 0`), "-ERR Function not found");
});

test("all shards run the newest library, in a pipeline and after restarts", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const calls = all.keys().map((key) => `FCALL f 1 ${key}`);
  const load = (step: number) => {
    const source = library(`return redis.call('incrby', keys[1], ${step})`);
    return ["FUNCTION", "LOAD", "REPLACE", source];
  };
  for (const shard of [0, 1]) {
    const commands = [load(0), ...calls, "FUNCTION DELETE lib", ...calls];
    const replies = await all.until(all.connect(shard).pipeline(...commands));
    assert.equal(String(replies), `lib,0,0,0,OK${",-ERR Function not found".repeat(3)}`);
  }
  await all.until(all.connect(1).pipeline(load(1), ...calls));
  all.kill(2);
  await all.until(all.connect(1).call(load(10)));
  await all.until(all.open(2));
  await all.restart(1);
  assert.equal(String(await all.until(all.connect(0).pipeline(...calls))), "11,11,11");
});

test("a follower passes FUNCTION LOAD on to the leader", async (t) => {
  const client = await (await startLeaderAndFollower(t)).connect();
  await client.check("READONLY", "+OK\r\n");
  await client.check(["FUNCTION", "LOAD", library("return 7")], "$3\r\nlib\r\n");
  await client.check("FCALL f 0", ":7\r\n");
});
