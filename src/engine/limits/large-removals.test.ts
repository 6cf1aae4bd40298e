/** Removals that copy the remaining elements work at a quota, in a full cache and on a full disk. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startFillableShards } from "../../../test/support/fillable-shards.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { hiddenCollectionPrefixes } from "../../models/keys/hidden-collections.ts";

const SIZE = 18_000;
const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
const most = numbers.slice(0, 13_000).join(" ");
const sorted = `ZADD k ${numbers.map((number) => `${number} ${number}`).join(" ")}`;
const set = `SADD k ${numbers.join(" ")}`;

/** Each case has the command that fills the key, the removal, and the command for the key's size. */
const removals = [
  [sorted, "ZREMRANGEBYRANK k 0 12999", "ZCARD k", 5_000],
  [sorted, `ZREM k ${most}`, "ZCARD k", 5_000],
  [set, "SPOP k 13000", "SCARD k", 5_000],
  [set, `SREM k ${most}`, "SCARD k", 5_000],
  [`RPUSH k ${numbers.slice(9_000).join(" x ")} x`, "LREM k 0 x", "LLEN k", 9_000],
] as const;

for (const limit of ["quota", "cache", "disk"] as const) {
  test(`large removals work at a full ${limit}, alone and in transactions`, async (t) => {
    const { all, call, multi, fill } = await startFillableShards(t, 1);
    const inBegin = async (line: string): Promise<string> => {
      await call("BEGIN");
      await call(line);
      return call("COMMIT");
    };
    // All commands reach the limits through the same code.
    const cases = removals.slice(0, limit === "quota" ? undefined : 1).flatMap((removal, at) => {
      const runs = at === 0 ? [call, multi, inBegin] : [call];
      return runs.map((run, number) => {
        const named = (line: string) => line.replace(" k", ` k${at}-${number}`);
        return {
          run,
          lines: removal.slice(0, 3).map((line) => named(String(line))),
          left: removal[3],
        };
      });
    });
    for (const { lines } of cases) await call(String(lines[0]));
    await fill[limit]();
    assert.match(await call("SET new 1"), /^-/);
    for (const { run, lines, left } of cases) {
      const [, removal = "", size = ""] = lines;
      assert.doesNotMatch(await run(removal), /^-/, removal.slice(0, 30));
      assert.equal(await call(size), String(left), removal.slice(0, 30));
    }
    const { tip } = all.engine(0).shardParts.shard;
    assert.deepEqual(hiddenCollectionPrefixes(tip), []);
    assert.deepEqual([...findKeyIntegrityFaults(tip)], []);
  });
}

test("a large write that a quota refuses tries a transaction, not one long step", async (t) => {
  const { all, call, fill } = await startFillableShards(t, 1);
  await call(sorted);
  await fill.quota();
  const staged = t.mock.method(all.engine(0).shardParts.shard.stager, "run");
  assert.match(await call("ZUNIONSTORE to 1 k"), /^-OOM/);
  assert.equal(staged.mock.callCount(), 1);
  assert.equal(await call("EXISTS to"), "0");
});
