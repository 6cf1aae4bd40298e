import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { elementRowPrefix } from "../../models/keys/rows.ts";
import { rowReplyBytes } from "../transactions/key-rows.ts";
import { FetchedRowsView } from "./fetched-rows.ts";

const members = Array.from({ length: 5_000 }, (_, n) => String(n).padStart(200, "m"));

function elementRows(all: SimulatedShards): number[] {
  return all.storages.map((_, shard) => {
    const { tip } = all.engine(shard).shardParts.shard;
    return [...tip.range(elementRowPrefix, keyAfterPrefix(elementRowPrefix))].length;
  });
}

test("a command over shards fetches only the rows of a large key that it needs", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const client = all.connect(0);
  const [, list, l2] = all.keys("l");
  const [, set, s2] = all.keys("s");
  const [, zset, z2] = all.keys("z");
  const scored = members.flatMap((member, n) => [String(n), member]);
  await client.pipeline(["RPUSH", list, ...members], ["SADD", set, ...members]);
  await client.call(["ZADD", zset, ...scored]);
  const { mock } = t.mock.method(FetchedRowsView.prototype, "add");
  const cases = [
    [`RPOPLPUSH ${list} ${l2}`, /m4999$/],
    [`SMOVE ${set} ${s2} ${members[77]}`, /^1$/],
    [`SINTERCARD 2 ${set} ${s2}`, /^0$/],
    [`ZMPOP 2 ${z2} ${zset} MAX`, /m4999,4999$/],
    [["EVAL", "return redis.call('spop', KEYS[1])", "2", set, s2], /^m+\d+$/],
  ] as const;
  for (const [command, answer] of cases) {
    mock.resetCalls();
    assert.match(String(await client.call(command)), answer);
    const bytes = mock.calls.reduce((sum, call) => sum + rowReplyBytes(call.arguments[2]), 0);
    assert.ok(bytes > 0 && bytes < 80_000, `${String(command)} fetched ${bytes} bytes`);
  }
});

test("RENAME moves all rows of a collection to the other shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const client = all.connect(0);
  await client.pipeline(["RPUSH", b, ...members], `SADD ${c} old`, `PEXPIRE ${b} 500`);
  await client.pipeline(`RENAME ${b} ${c}`, `COPY ${c} ${a}`, `RENAME ${a} {${c}}2`);
  assert.deepEqual(elementRows(all), [0, 0, 2 * members.length]);
  assert.deepEqual(await client.pipeline(`DEL ${c}`, `LRANGE {${c}}2 0 -1`), ["1", members]);
  await all.time.advance(1_000);
  assert.deepEqual([...elementRows(all), ...all.keyCounts()], [0, 0, 0, 0, 0, 0]);
});
