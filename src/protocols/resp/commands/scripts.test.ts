import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startLeaderAndFollower } from "../../../../test/support/following-server.ts";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { wallTimeMs } from "../../../base/ids.ts";
import { resolveEngineSettings } from "../../../engine/common/settings.ts";
import { sha1Hex } from "../../../engine/scripts/redis-library.ts";
import { ScriptBudget } from "../../../engine/scripts/script-budget.ts";
import { RealClock } from "../../../ports/real-clock.ts";

const patient = { scriptTimeoutMs: 600_000 };

async function start(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  database.engine.changeSettings(resolveEngineSettings(patient));
  const client = new LocalRespClient(database.engine, new RealClock());
  const ask = async (line: string) => String(await client.call(...line.split(" ")));
  const run = async (source: string, name = "EVAL") => String(await client.call(name, source, "0"));
  return { ...database, client, ask, run };
}

test("a Lua error keeps earlier writes; a limit undoes writes, events and messages", async (t) => {
  const { engine, connect, ask, run } = await start(t);
  const listener = await connect();
  listener.ask("SUBSCRIBE news");
  await listener.match(/:1\r\n/);
  engine.changeSettings(resolveEngineSettings({ ...patient, scriptStepsMax: 2e6 }));
  const writes = (id: string) => `redis.call('incr', 'n') redis.call('publish', 'news', '${id}')
    redis.call('event.publish', 'jobs', '${id}', 'IN', 0, 'x')`;
  const endings = [
    ["pcall(function() while true do end end)", /^-ERR .*rolled back.*--script-max-steps/],
    ["local t = {('a'):rep(1e4)} for i = 1, 50 do t = {t, t} end return t", /rolled back/],
    ["local s = ('a'):rep(1e6) for i = 1, 40 do redis.pcall('set', i, s) end", /write at most/],
  ] as const;
  for (const [end, error] of endings) assert.match(await run(`${writes("lost")} ${end}`), error);
  assert.match(await run(`${writes("kept")} error('no')`), /^-ERR user_script:2: no script: /);
  assert.equal(await ask("GET n"), "1");
  await listener.expect("*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$4\r\nkept\r\n");
  const { id } = engine.openSession().namespace;
  const known = ["lost", "kept"].map((event) => engine.isKnownEvent("jobs", event, id));
  assert.deepEqual(known, [false, true]);
});

test("100,000 commands are within the limits, are one operation, and see one time", async (t) => {
  const { engine, client, run } = await start(t);
  const source = `redis.call('set', 'n', 0, 'px', 1)
    for i = 1, 100000 do redis.call('incr', 'n') end return redis.call('getdel', 'n')`;
  const sha = String(await client.call("SCRIPT", "LOAD", source));
  const { written } = engine.shardParts.shard;
  assert.equal(await run(sha, "EVALSHA"), "100000");
  assert.equal(engine.shardParts.shard.written, written + 1);
});

test("a script is part of MULTI and BEGIN, and stays known until SCRIPT FLUSH", async (t) => {
  const { ask, run } = await start(t);
  const source = "return redis.call('incr', 'n')";
  const sha = sha1Hex(source);
  assert.deepEqual([await ask("BEGIN"), await run(source), await ask("GET n")], ["OK", "1", "1"]);
  for (const line of ["ROLLBACK", "MULTI", `EVALSHA ${sha} 0`, "INCR n"]) await ask(line);
  assert.equal(await ask("EXEC"), "1,2");
  assert.equal(await ask(`SCRIPT EXISTS ${sha.toUpperCase()} ${"x".repeat(3_000)}`), "1,0");
  await ask("SCRIPT FLUSH");
  assert.match(await run(sha, "EVALSHA"), /^-NOSCRIPT/);
});

test("a script cannot change its connection or the server, nor write if read-only", async (t) => {
  const { run } = await start(t);
  const commands = `namespace,use,a begin commit multi acl,whoami auth,x hello subscribe,a reset
    config,get,a client,id eval,,0 script,flush monitor watch,a session.close zwatch,a
    fcall,f,0 function,flush blpop,a,0 brpoplpush,a,b,0 bzpopmin,a,0 wait,0,0`;
  for (const command of commands.split(/\s+/)) {
    const source = `redis.call('${command.replaceAll(",", "','")}')`;
    assert.match(await run(source), /not allowed from script/, command);
  }
  const writing = "redis.call('del', 'a')";
  assert.match(await run(writing, "EVAL_RO"), /^-ERR Write commands are not allowed/);
  assert.match(await run(`#!lua flags=no-writes\n${writing}`), /^-ERR Write commands/);
  assert.match(await run("#!lua\n", "EVAL_RO"), /script with write flag/);
  assert.match(await run("#!lua flags=x\n"), /Unexpected flag/);
  assert.match(await run("error({})"), /^-ERR unknown error/);
});

test("the commands of a script need permissions, and count for rates", async (t) => {
  const { engine, ask, run } = await start(t);
  await ask("ACL SETUSER app on nopass ~a* +@scripting +get");
  await ask("AUTH app x");
  assert.match(await run("redis.call('get', 'b')"), /^-NOPERM .* keys/);
  assert.match(await run("redis.call('del', 'a')"), /^-NOPERM .*'del'/);
  const checks = "return {redis.acl_check_cmd('get', 'a'), redis.acl_check_cmd('get', 'b')}";
  assert.equal(await run(checks), "1,");
  await engine.limits.set({ kind: "users", name: "app" }, { requestsPerSecond: 5 });
  assert.equal(await run("for i = 1, 2000 do redis.call('get', 'a') end return 1"), "1");
  assert.match(await run("redis.pcall('get', 'a')"), /^-BUSY/);
});

test("a command that scripts have called before is checked and counted again", async (t) => {
  const { ask, run } = await start(t);
  assert.equal(await run("return redis.call('pubsub', 'numpat')"), "0");
  assert.match(await run("return redis.call('pubsub', 'other')"), /Unknown Redis command/);
  assert.match(await run("return redis.call('pubsub', 'numpat', 'a')"), /Wrong number of args/);
  const increment = "return redis.call('incr', 'a')";
  assert.equal(await run(increment), "1");
  await ask("CONFIG RESETSTAT");
  assert.equal(await run(increment), "2");
  assert.match(await run(increment, "EVAL_RO"), /Write commands are not allowed/);
  assert.match(await ask("INFO commandstats"), /cmdstat_incr:calls=1,.*rejected_calls=1,/);
  await ask("ACL SETUSER app on nopass ~* +@scripting");
  await ask("AUTH app x");
  assert.match(await run(increment), /^-NOPERM .*'incr'/);
});

test("MONITOR and client tracking see the commands of a script", async (t) => {
  const { connect, ask } = await start(t);
  const monitor = await connect();
  const client = await connect();
  await monitor.check("MONITOR", "+OK\r\n");
  client.ask("HELLO 3", "CLIENT TRACKING ON", ["EVAL", "redis.call('get', 'a') return 77", "0"]);
  await client.match(/:77\r\n/);
  await monitor.match(/"eval" .*\r\n.* \[0 lua\] "get" "a"\r\n$/);
  await ask("SET a 1");
  await client.match(/invalidate\r\n\*1\r\n\$1\r\na\r\n/);
});

test("after READONLY a follower runs EVAL_RO itself, and passes EVAL on", async (t) => {
  const { led, old, connect } = await startLeaderAndFollower(t);
  await Promise.all([led.keys.set("a", "new"), old.keys.set("a", "old")]);
  const client = await connect();
  const source = "return redis.call('get', 'a')";
  await client.check("READONLY", "+OK\r\n");
  await client.check(["EVAL_RO", source, "0"], "$3\r\nold\r\n");
  await client.check(["EVAL", source, "0"], "$3\r\nnew\r\n");
});

test("a script never blocks, and waiting clients get only what it has committed", async (t) => {
  const { connect, run } = await start(t);
  assert.equal(await run("return tostring(redis.call('blmpop', 0, 1, 'jobs', 'left'))"), "false");
  assert.match(await run("redis.call('xread', 'block', 0, 'streams', 's', 0)"), /with BLOCK/);
  assert.equal(await run("return tostring(redis.call('xread', 'streams', 'block', 0))"), "false");
  const waiter = await connect();
  waiter.ask("PING", "BLPOP jobs 0");
  await waiter.expect("+PONG\r\n");
  assert.match(await run("redis.call('lpush', 'jobs', 'x') string.rep('a', 2^30)"), /rolled back/);
  assert.equal(await run("for i = 1, 2 do redis.call('lpush', 'jobs', i) end return 1"), "1");
  await waiter.expect("*2\r\n$4\r\njobs\r\n$1\r\n2\r\n");
});

test("in a long script a TTL counts from its command, but no key expires", async (t) => {
  const clock = new RealClock();
  const database = await respDatabase(clock);
  t.after(() => database.close());
  const client = new LocalRespClient(database.engine, clock);
  let now = clock.now();
  t.mock.method(clock, "now", () => now);
  t.mock.method(database.engine.scripts, "newBudget", () => {
    const budget = new ScriptBudget(resolveEngineSettings(patient));
    // Reading the stored key "slow" takes a minute.
    budget.found = (row) => void (row.endsWith("slow") && (now = wallTimeMs(now + 60_000)));
    return budget;
  });
  await client.call("SET", "slow", "1");
  const source = `local call = redis.call
    call('set', 'early', 1, 'px', 30000) call('mset', 'b', 1, 'gone', 1) call('get', 'slow')
    call('set', 'a', 1, 'px', 30000) call('pexpire', 'b', 30000) call('pexpire', 'gone', 0)
    return {call('get', 'early'), call('pttl', 'a'), call('exists', 'gone')}`;
  assert.equal(String(await client.call("EVAL", source, "0")), "1,30000,0");
  for (const [key, ttl] of Object.entries({ early: "-2", a: "30000", b: "30000" }))
    assert.equal(String(await client.call("PTTL", key)), ttl, key);
});
