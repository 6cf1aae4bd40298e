import assert from "node:assert/strict";
import { test } from "node:test";
import type { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { crc64Checksum } from "../../src/models/keys/rdb/payload-footer.ts";
import { encodeListpack, RdbOutput } from "../../src/models/keys/rdb/rdb-output.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { rounds, testSeed } from "../support/torture.ts";
import { connectToCronosAndRedis } from "./both-servers.ts";

const run = (client: Redis, line: string) => client.call(...(line.split(" ") as [string]));
const times = (length: number, item: (n: number) => string) =>
  Array.from({ length }, (_, n) => item(n));

function samples(size: number): string[][] {
  const texts = ["a", "-70000", "9223372036854775807", "ab".repeat(size > 9 ? 100 : 20), "", "é"];
  const text = (n: number): string => must(texts[n % texts.length]);
  const all = (item: (n: number) => string): string => times(size, item).join(" ");
  const entries = times(size, (n) => `XADD k ${n + 1}-${n % 3} f${n % 2} ${text(n)} g 1`);
  const groups = ["XGROUP CREATE k g 0", "XGROUP CREATE k h $", "XGROUP CREATECONSUMER k h idle"];
  const reads = times(2, (n) => `XREADGROUP GROUP g c${n} COUNT 2 STREAMS k >`);
  return [
    [`SET k ${size}`],
    [`SET k ${"ab".repeat(size * 9)}`],
    [`RPUSH k ${all(text)}`],
    [`SADD k ${all((n) => String(-(n ** 4)))}`],
    [`SADD k ${all((n) => text(n) + n)}`],
    [`HSET k ${all((n) => `${n} ${text(n)}`)}`],
    [`ZADD k -inf low ${all((n) => `${n / 3} ${text(n)}${n}`)}`],
    ["XGROUP CREATE k g $ MKSTREAM"],
    [...entries, ...groups, ...reads, "XDEL k 2-1", "XADD k 18446744073709551615-7 x y"],
  ];
}

async function contentOf(client: Redis): Promise<unknown> {
  const type = await client.type("k");
  if (type === "string") return client.get("k");
  if (type === "list") return client.lrange("k", 0, -1);
  if (type === "set") return (await client.smembers("k")).sort();
  if (type === "hash") return client.hgetall("k");
  if (type === "zset") return run(client, "ZRANGE k 0 -1 WITHSCORES");
  // Omit the radix tree statistics.
  return ((await run(client, "XINFO STREAM k FULL COUNT 0")) as unknown[]).toSpliced(2, 4);
}

async function dumpAfter(client: Redis, lines: readonly string[]): Promise<Buffer> {
  await Promise.all(["DEL k", ...lines].map((line) => run(client, line)));
  return client.dumpBuffer("k");
}

function sealed(value: Uint8Array): Buffer {
  const bytes = Buffer.concat([value, Buffer.of(9, 0)]);
  return Buffer.concat([bytes, crc64Checksum(bytes)]);
}

test("DUMP and RESTORE exchange values with redis-server", async (t) => {
  const servers = await connectToCronosAndRedis(t);
  if (servers === undefined) return;
  const { ours, theirs } = servers;
  await run(theirs, "CONFIG SET sanitize-dump-payload yes");
  const restore = (payload: Buffer) => ours.restore("k", 0, payload, "REPLACE");
  const typed = (type: number) => new RdbOutput().raw([type]);

  await t.test("all types, in both directions", async () => {
    const boundary = times(4, (n) => `XADD k * f ${"x".repeat(16_376 + n)}`);
    for (const lines of [...samples(6), ...samples(1_100), boundary]) {
      const payload = await dumpAfter(theirs, lines);
      const expected = await contentOf(theirs);
      await Promise.all([ours.call("BEGIN"), restore(payload), ours.call("COMMIT")]);
      assert.deepEqual(await contentOf(ours), expected);
      await theirs.restore("k", 0, await ours.dumpBuffer("k"), "REPLACE");
      assert.deepEqual(await contentOf(theirs), expected);
    }
  });

  await t.test("encodings from other Redis versions", async () => {
    const ziplist = Buffer.from("100000000d0000000200" + "000161" + "03f8" + "ff", "hex");
    const node = encodeListpack([1, 0, 1, Buffer.from("f"), 0, 2, 5, 1, Buffer.from("v"), 4]);
    const older = [
      ...[10, 12, 13].map((type) => typed(type).text(ziplist)),
      typed(14).length(2).text(ziplist).text(ziplist),
      typed(3).length(2).text("a").text("1.5").text("b").raw([255]),
      typed(18).length(1).length(1).text("plain"),
      typed(15).length(1).text(Buffer.alloc(16)).text(node).raw([1, 5, 1, 0]),
    ];
    for (const payload of older.map(({ written }) => sealed(written))) {
      await Promise.all([restore(payload), theirs.restore("k", 0, payload, "REPLACE")]);
      assert.deepEqual(await contentOf(ours), await contentOf(theirs));
    }
    await restore(sealed(typed(20).text(encodeListpack([7, Buffer.from("a")])).written));
    assert.deepEqual(await contentOf(ours), ["7", "a"]);
    await assert.rejects(restore(sealed(typed(24).written)), /RDB type 24 is not supported/);
    const bomb = typed(0).raw([0xc3]).length(5_000_000).length(400_000_000);
    await assert.rejects(restore(sealed(bomb.written)), /needs more than/);
  });

  await t.test("options, and a wrong checksum", async () => {
    const payload = await dumpAfter(ours, ["SET k v"]);
    await assert.rejects(ours.restore("k", 0, payload), /BUSYKEY/);
    await assert.rejects(restore(payload.subarray(2)), /checksum/);
    for (const [at, expected] of [
      [2 ** 45, 2 ** 45],
      [1, -2],
    ] as const) {
      await ours.restore("k", at, payload, "REPLACE", "ABSTTL", "FREQ", 5);
      assert.equal(await ours.pexpiretime("k"), expected);
    }
  });

  await t.test("a corrupt payload either changes nothing or creates a valid key", async () => {
    const random = new SeededRandom(testSeed);
    await run(theirs, "CONFIG SET rdbcompression no");
    for (const lines of samples(6)) {
      const value = (await dumpAfter(theirs, lines)).subarray(0, -10);
      for (let round = 0; round < rounds(40, 3_000); round++) {
        const bytes = Buffer.from(value);
        const before = await ours.dumpBuffer("k");
        bytes[random.below(bytes.length)] = random.below(round % 2 === 0 ? 22 : 256);
        const result = await restore(sealed(bytes)).catch(String);
        const after = await ours.dumpBuffer("k");
        assert.match(result, /^OK$|Bad data format|needs more than/, bytes.toString("hex"));
        if (result === "OK") await theirs.restore("k", 0, after, "REPLACE");
        else assert.deepEqual(after, before);
      }
    }
  });
});
