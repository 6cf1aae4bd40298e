/** Removals and renames that exceed the size limit of the transaction or script that they are in. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { limitOperations } from "../../../test/support/test-shard.ts";
import { must } from "../../base/assert.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { DiskReserve } from "../../shard/disk-reserve.ts";
import { preparedTransactionPrefix, rowsWithPrefix } from "../layout/rows.ts";

const OPERATION_BYTES_MAX = 8 * 1024;
const SIZE = 1_200;
const REMOVED = 600;
const BATCH = 20;

type Command = readonly string[];

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, at) => from + at);
const nameOf = (number: number) => `member-${number}-of-very-many`;
const idOf = (number: number) => `${number + 1}-0`;
const everyOther = numbers(REMOVED).map((number) => 2 * number);

async function start(t: TestContext, count: number) {
  limitOperations(t, OPERATION_BYTES_MAX);
  const all = await SimulatedShards.start(t, { count, balancer: "off" });
  const send = (...commands: Command[]) => all.until(all.connect(0).pipeline(...commands));
  const key = all.keyOn(count - 1);
  return {
    all,
    send,
    key,
    /** With several shards, this key is on another one. */
    other: all.keyOn(0, "other"),
    call: async (...command: string[]) => (await send(command))[0],
    add: (command: Command, item: (number: number) => string[]) =>
      send(
        ...numbers(SIZE / BATCH).map((batch) => [
          ...command,
          ...numbers(BATCH, batch * BATCH).flatMap(item),
        ]),
      ),
    assertIntact: () => {
      for (const shard of numbers(count))
        assert.deepEqual([...findKeyIntegrityFaults(all.engine(shard).shardParts.shard.tip)], []);
    },
  };
}

type World = Awaited<ReturnType<typeof start>>;

const fillSet = ({ add, key }: World) => add(["SADD", key], (n) => [nameOf(n)]);
const fillHash = ({ add, key }: World) => add(["HSET", key], (n) => [nameOf(n), "value"]);
const fillSorted = ({ add, key }: World) => add(["ZADD", key], (n) => [`${n}`, nameOf(n)]);
const fillList = ({ add, key }: World) => add(["RPUSH", key], (n) => [n % 2 ? nameOf(n) : "x"]);
const fillStream = ({ send, key }: World) =>
  send(
    ["XGROUP", "CREATE", key, "g", "0", "MKSTREAM"],
    ...numbers(SIZE).map((n) => ["XADD", key, idOf(n), "f", "v"]),
    ...numbers(SIZE / BATCH).map((n) =>
      `XREADGROUP GROUP g c${n % 2} COUNT ${BATCH} STREAMS ${key} >`.split(" "),
    ),
  );

/** Each row has a command on K, and one that then counts `left` elements. O is the other key. */
const cases: readonly (readonly [(world: World) => Promise<unknown>, string, string, number])[] = [
  [fillHash, `HDEL K ${everyOther.map(nameOf).join(" ")}`, "HLEN K", SIZE - REMOVED],
  [fillSet, `SREM K ${everyOther.map(nameOf).join(" ")}`, "SCARD K", SIZE - REMOVED],
  [fillSet, `SPOP K ${REMOVED}`, "SCARD K", SIZE - REMOVED],
  [fillSet, "SPOP K 950", "SCARD K", 250],
  [fillSorted, `ZREM K ${everyOther.map(nameOf).join(" ")}`, "ZCARD K", SIZE - REMOVED],
  [fillSorted, `ZPOPMIN K ${REMOVED}`, "ZCARD K", SIZE - REMOVED],
  [fillSorted, `ZREMRANGEBYSCORE K 1 ${REMOVED}`, "ZCARD K", SIZE - REMOVED],
  [fillSorted, "ZREMRANGEBYRANK K 0 799", "ZCARD K", 400],
  [fillList, "LREM K 0 x", "LLEN K", SIZE - REMOVED],
  [fillStream, `XDEL K ${everyOther.map(idOf).join(" ")}`, "XLEN K", SIZE - REMOVED],
  [fillStream, `XACK K g ${everyOther.map(idOf).join(" ")}`, "XPENDING K g", SIZE - REMOVED],
  [fillStream, "XGROUP DELCONSUMER K g c0", "XPENDING K g", SIZE - REMOVED],
  [fillHash, "RENAME K O", "HLEN O", SIZE],
  [fillSorted, "RENAME K O", "ZCARD O", SIZE],
  [fillSorted, "MOVE K 1", "SELECT 1;ZCARD K", SIZE],
];

const script = "redis.call('SET', KEYS[2], 'x'); return redis.call(unpack(ARGV))";

/** Each also writes the other key first, so that several shards commit in two phases. */
const wrappers: Record<string, (world: World, command: Command) => Command[]> = {
  MULTI: ({ other }, command) => [["MULTI"], ["SET", other, "x"], command, ["EXEC"]],
  BEGIN: ({ other }, command) => [["BEGIN"], ["SET", other, "x"], command, ["COMMIT"]],
  EVAL: ({ key, other }, command) => [["EVAL", script, "2", key, other, ...command]],
};

for (const count of [1, 2]) {
  for (const [name, wrap] of Object.entries(wrappers)) {
    test(`removals and renames in ${name} may exceed the size limit with ${count} shard(s)`, async (t) => {
      const world = await start(t, count);
      const names: Record<string, string> = { K: world.key, O: world.other };
      const parse = (line: string) => line.split(" ").map((word) => names[word] ?? word);
      for (const [fill, line, counting, left] of cases) {
        await world.call("FLUSHALL");
        await fill(world);
        const replies = await world.send(...wrap(world, parse(line)));
        const counted = (await world.send(...counting.split(";").map(parse))).at(-1);
        const what = `${line.slice(0, 20)}: ${String(replies).slice(0, 200)}`;
        assert.equal([counted].flat()[0], String(left), what);
        world.assertIntact();
      }
    });
  }
}

test("removals in the library's transactions may exceed the size limit", async (t) => {
  const world = await start(t, 1);
  const { all, key, call } = world;
  const engine = all.engine(0);
  await fillHash(world);
  const [first, second] = [0, REMOVED].map((from) => numbers(REMOVED, from).map(nameOf));
  await all.until(engine.transact((tx) => tx.keys().hash.delete(key, ...must(first))));
  await all.until(engine.transactAsync(async (tx) => tx.keys().hash.delete(key, ...must(second))));
  assert.equal(await call("EXISTS", key), "0");
  await fillSorted(world);
  // This copies the remaining members.
  await all.until(engine.transact((tx) => tx.keys().sorted.deleteByRank(key, 0, 799)));
  assert.equal(await call("ZCARD", key), "400");
  world.assertIntact();
});

for (const count of [1, 2]) {
  test(`one DEL may exceed the size limit with ${count} shard(s)`, async (t) => {
    const world = await start(t, count);
    const del = ["DEL", ...numbers(SIZE).map(nameOf)];
    for (const commands of [[del], [["MULTI"], del, ["EXEC"]], [["BEGIN"], del, ["COMMIT"]]]) {
      await world.add(["MSET"], (number) => [nameOf(number), "v"]);
      const replies = await world.send(...commands);
      assert.equal(await world.call("DBSIZE"), "0", String(replies));
    }
  });
}

test("COPY in a transaction keeps the size limit, also after a large removal", async (t) => {
  const world = await start(t, 1);
  const { key, other } = world;
  await fillHash(world);
  const replies = await world.send(
    ["MULTI"],
    ["RENAME", key, other],
    ["COPY", other, key],
    ["EXEC"],
  );
  assert.match(String(replies.at(-1)), /must write at most/);
  assert.equal(await world.call("HLEN", key), String(SIZE));
});

test("a large rename between shards is atomic if a shard is killed after any record", async (t) => {
  const world = await start(t, 2);
  const { all, key, other, call } = world;
  const outcomes = new Set<string>();
  // The meta shard decides, so the other one prepares the moved rows.
  const [from, to] = [other, key];
  for (const [killed, records] of [
    [1, 1],
    [0, 1],
    [1, 2],
  ] as const) {
    await call("FLUSHALL");
    await fillHash({ ...world, key: from });
    const { shard } = all.engine(killed).shardParts;
    const feed = shard.observe(shard.nextIndex);
    void all.connect(0).pipeline("MULTI", ["RENAME", from, to], "EXEC");
    const kill = async (): Promise<void> => {
      for (let left = records; left > 0; left--) await feed.next();
      all.kill(killed, "power loss");
    };
    await all.until(kill());
    await all.restart(killed);
    await all.time.advance(10_000);
    outcomes.add(String([await call("HLEN", from), await call("HLEN", to)]));
    world.assertIntact();
  }
  assert.deepEqual(outcomes, new Set([`${SIZE},0`, `0,${SIZE}`]));
});

test("a prepared rename finishes although the disk has no room left for a large record", async (t) => {
  const world = await start(t, 2);
  const { all, key, other, call } = world;
  await fillHash({ ...world, key: other });
  const { shard } = all.engine(1).shardParts;
  const isPrepared = () => rowsWithPrefix(shard.tip, preparedTransactionPrefix).length > 0;
  t.mock.method(DiskReserve.prototype, "checkRoomForRecord", () => !isPrepared());
  assert.deepEqual((await world.send(["MULTI"], ["RENAME", other, key], ["EXEC"])).at(-1), ["OK"]);
  assert.equal(await call("HLEN", key), String(SIZE));
});

test("a large removal whose append fails changes nothing, also after a restart", async (t) => {
  const world = await start(t, 1);
  const { all, key, other, call } = world;
  const rename = () => world.send(["MULTI"], ["RENAME", key, other], ["EXEC"]);
  await fillHash(world);
  const { disk } = must(all.storages[0]);
  disk.failNext("write", "ENOSPC");
  assert.match(String((await rename()).at(-1)), /^-/);
  await all.time.advance(2_000);
  assert.equal(await call("HLEN", key), String(SIZE));
  await all.restart(0);
  assert.equal(await call("HLEN", key), String(SIZE));
  assert.deepEqual((await rename()).at(-1), ["OK"]);
  await all.restart(0, "power loss");
  assert.deepEqual([await call("HLEN", key), await call("HLEN", other)], ["0", String(SIZE)]);
  world.assertIntact();
});
