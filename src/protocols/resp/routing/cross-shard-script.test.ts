import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import { CrossShardKeyRunner } from "../../../sharding/keys/cross-shard-key-runner.ts";
import { ScriptCommandRunner } from "../scripts/script-commands.ts";

test("scripts that compete for undeclared keys all succeed, also in MULTI", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 2 });
  const source = `
    for n = 1, 4 do redis.call('incr', 'c' .. (n + ARGV[1]) % 4) end
    local id = redis.call('get', 'c0')
    return redis.call('incrby', 'job' .. id, id)`;
  const clients = Array.from({ length: 9 }, async (_, n) => {
    const client = all.connect(n % 3);
    const script = ["EVAL", source, "1", `own${n}`, String(n)];
    const ids: number[] = [];
    while (ids.length < 6) {
      const commands = n % 2 === 0 ? [script] : ["MULTI", script, "EXEC"];
      ids.push(Number((await client.pipeline("INCR c3", ...commands)).at(-1)));
    }
    return ids;
  });
  const ids = (await all.until(Promise.all(clients))).flat().sort((a, b) => a - b);
  assert.deepEqual(
    ids,
    Array.from({ length: 54 }, (_, n) => n + 1),
  );
  assert.equal(await all.until(all.connect(0).call("GET c3")), "108");
});

test("a script on thousands of undeclared keys needs few round trips", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { mock } = t.mock.method(CrossShardKeyRunner.prototype, "fetch");
  const fill = "for n = 1, 2000 do redis.call('hset', n, 'f', n) redis.call('lpush', 'ids', n) end";
  const drain = "for n = 1, 2000 do redis.call('del', redis.call('rpop', 'ids')) end";
  for (const [source, keys] of [
    [fill, "2001"],
    [drain, "0"],
  ] as const) {
    mock.resetCalls();
    assert.equal((await all.connect(1).pipeline(["EVAL", source, "0"], "DBSIZE"))[1], keys);
    assert.ok(mock.callCount() < 30, `${mock.callCount()} round trips`);
  }
});

test("the events, messages and keys of a script over shards are committed together", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, settings: { scriptStepsMax: 100_000 } });
  const [, b, c] = all.keys();
  const client = all.connect(2);
  const listener = all.connect(0);
  await listener.call("SUBSCRIBE news");
  const source = `
    redis.call('publish', 'news', ARGV[2])
    redis.call('incr', KEYS[1])
    redis.call('event.publish', 'jobs', ARGV[2], 'IN', 0, 'x')
    redis.call('incr', ARGV[1])
    local size = redis.call('dbsize')
    while ARGV[2] == 'endless' do end
    return size`;
  const run = (id: string) => all.until(client.call(["EVAL", source, "1", b, c, id]));
  assert.match(String(await run("endless")), /^-ERR Script was stopped and rolled back/);
  assert.equal(await run("good"), "2");
  assert.deepEqual(await client.call(`MGET ${b} ${c}`), ["1", "1"]);
  const { id } = all.engine(0).openSession().namespace;
  const known = ["endless", "good"].map((each) => all.engine(0).isKnownEvent("jobs", each, id));
  assert.deepEqual([known, listener.pushes], [[false, true], [["message", "news", "good"]]]);
});

test("scripts over shards that change the same document all succeed", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 2 });
  const setup = ["SESSION.ATTRIBUTE SET input_type json", "SESSION.ATTRIBUTE SET reply_type json"];
  const first = all.connect(0);
  await all.until(first.pipeline(...setup, "BUCKET.CREATE b", 'BUCKET.INSERT b DOCS {"n":0}'));
  const source = `
    redis.call('bucket.query', 'b', '{}')
    redis.call('bucket.update', 'b', '{}', '{"$inc":{"n":1}}')
    return redis.call('incr', KEYS[1])`;
  const scripts = Array.from({ length: 16 }, async (_, n) => {
    const script = ["EVAL", source, "1", all.keyOn(1, "k", n)];
    assert.equal((await all.connect(n % 3).pipeline(...setup, script)).at(-1), "1");
  });
  await all.until(Promise.all(scripts));
  assert.match(String(await all.until(first.call("BUCKET.QUERY b {}"))), /"n": ?16/);
});

test("a MULTI runs document commands and scripts in their order, on any shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const insert = ["BUCKET.INSERT", "b", "DOCS", '{"_id":1}'];
  const count = ["BUCKET.COUNT", "b", "{}"];
  const remove = ["EVAL", "redis.call('BUCKET.DELETE', 'b', '{}') return 7", "0"];
  for (const entry of [0, 1]) {
    for (const key of ["a", "b", "c"]) {
      const queue = [`SET ${key} 1`, insert, count, remove, count];
      const replies = await all.connect(entry).pipeline("MULTI", ...queue, "EXEC", count);
      assert.match(String(replies.at(-2)), /\b1\W+7\W+0\W*$/, key);
      assert.equal(replies.at(-1), "0");
    }
  }
});

test("a script that holds the thread after it has waited for other shards is named", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 2 });
  const { clock } = all.engine(0).shardParts;
  const stalls: string[] = [];
  t.after(schedulerOf(clock).stalls.onStall(({ operation }) => stalls.push(operation)));
  const monotonic = clock.monotonic.bind(clock);
  const checked = t.mock.method(ScriptCommandRunner.prototype, "checked");
  // The script's last command, which follows its fetches, takes 200 ms.
  const isSlow = () => checked.mock.calls.some(({ arguments: [words] }) => words[1] === "slow");
  t.mock.method(clock, "monotonic", () => monotonic() + (isSlow() ? 200 : 0));
  const source =
    "for n = 1, 3 do redis.call('incr', KEYS[n]) end return redis.call('echo', 'slow')";
  assert.equal(await all.until(all.connect(0).call(["EVAL", source, "3", ...all.keys()])), "slow");
  assert.deepEqual(stalls, ["eval"]);
});
