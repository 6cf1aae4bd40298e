import assert from "node:assert/strict";
import { test } from "node:test";
import { startLargeKeyWorld as start } from "../../../test/support/large-keys.ts";
import { SCAN_TOMBSTONES_MAX } from "../../store/tombstone-limited-scan.ts";

const names = Array.from({ length: 3 * SCAN_TOMBSTONES_MAX }, (_, at) => String(10_000 + at));
const middle = names.length / 2;

const kinds = {
  SCAN: { add: "MSET", remove: "DEL", width: 1 },
  "HSCAN a": { add: "HSET a", remove: "HDEL a", width: 2 },
  "SSCAN a": { add: "SADD a", remove: "SREM a", width: 1 },
  "ZSCAN a": { add: "ZADD a", remove: "ZREM a", width: 2 },
};

/** Leaves `count` names between two runs of deleted rows, and returns them. */
async function thinOut(
  call: (command: string) => Promise<unknown>,
  { add, remove }: typeof kinds.SCAN,
  count: number,
) {
  await call(`${add} ${names.map((name) => `${name} ${name}`).join(" ")}`);
  const removed = names.toSpliced(middle, count);
  // A larger request would copy the remaining members instead.
  while (removed.length > 0) await call(`${remove} ${removed.splice(0, 1000).join(" ")}`);
  return names.slice(middle, middle + count);
}

for (const [scan, kind] of Object.entries(kinds)) {
  test(`${scan}: the pages have each name once among many deleted rows`, async (t) => {
    const { call } = await start(t);
    const kept = await thinOut(call, kind, 600);
    const pages: string[][] = [];
    let cursor = "0";
    do {
      const [next, items] = (await call(`${scan} ${cursor} COUNT 1000`)) as [string, string[]];
      pages.push(items.filter((_, at) => at % kind.width === 0));
      cursor = next;
    } while (cursor !== "0");
    // The gateway fills a page of SCAN from several reads.
    assert.equal(pages.length, scan === "SCAN" ? 1 : 3);
    assert.deepEqual(pages.flat().sort(), kept);
  });
}

test("KEYS and HKEYS continue after many deleted rows", async (t) => {
  const { call } = await start(t);
  assert.deepEqual(await thinOut(call, kinds.SCAN, 3), await call("KEYS *"));
  assert.deepEqual(await thinOut(call, kinds["HSCAN a"], 3), await call("HKEYS a"));
});

for (const count of [1, 300]) {
  test(`RANDOMKEY finds one of ${count} keys among many deleted rows`, async (t) => {
    const { call } = await start(t);
    const kept = await thinOut(call, kinds.SCAN, count);
    assert.ok(kept.includes(String(await call("RANDOMKEY"))));
  });
}

test("commands that read a whole set continue after many deleted rows", async (t) => {
  const { call } = await start(t);
  const reads = ["SMEMBERS a", "SUNION a a", "SDIFF a b", "SRANDMEMBER a 50", "ZUNION 1 a"];
  for (const read of reads) {
    const kept = await thinOut(call, kinds["SSCAN a"], 20);
    assert.deepEqual(((await call(read)) as string[]).sort(), kept, read);
  }
});
