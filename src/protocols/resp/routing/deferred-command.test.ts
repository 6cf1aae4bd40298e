import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";

function publish(topic: string, id: string): string[] {
  return ["EVENT.PUBLISH", topic, id, "AT", "4102444800000", "x"];
}

/** Wraps the same commands in MULTI, in BEGIN, or in a script without keys. */
function transactionOf(commands: string[][], kind: number): string[][] {
  if (kind === 0) return [["MULTI"], ...commands, ["EXEC"]];
  if (kind === 1) return [["BEGIN"], ...commands, ["COMMIT"]];
  const calls = commands.map((words) => `redis.pcall('${words.join("','")}')`);
  return [["EVAL", `return {${calls.join(",")}}`, "0"]];
}

function randomChange(random: SeededRandom): string[] {
  const topic = "abcn".charAt(random.below(4));
  const id = `e${random.below(15)}`;
  const commands = [
    publish(topic, id),
    publish(topic, id),
    [...publish(topic, id), "REPLACE"],
    [...publish(topic, id), "PRIORITY", topic === "a" ? "1" : "none"],
    ["EVENT.CANCEL", topic, id],
    ["EVENT.CANCEL", topic, "PREFIX", "e1"],
    ["EVENT.RESCHEDULE", topic, "AT", random.below(3) === 0 ? "-5" : "4102444800001", id, "e2"],
    ["INCR", id],
  ];
  return must(commands[random.below(commands.length)]);
}

/** Returns the error of every command that fails the COMMIT on one shard. Commits nothing. */
async function commitErrorsOf(one: TopicShards, commands: string[][]): Promise<string[]> {
  const client = one.all.connect(0);
  const errorOf = async (some: string[][]): Promise<string> => {
    const failing = ["EVENT.RESCHEDULE", "a", "AT", "-6", "e0"];
    return must((await one.done(client.raw(...transactionOf([...some, failing], 1)))).at(-1));
  };
  const none = await errorOf([]);
  const valid: string[][] = [];
  const errors: string[] = [];
  for (const command of commands) {
    const error = await errorOf([...valid, command]);
    if (error === none) valid.push(command);
    else errors.push(error);
  }
  return errors;
}

for (const seed of seeds(1, 30)) {
  test(`RESP transactions answer as on one shard, and move no topic, seed ${seed}`, async (t) => {
    const world = await TopicShards.start(t, { seed, balancer: "new" });
    const one = await TopicShards.start(t, { count: 1 });
    const random = new SeededRandom(seed);
    const clients = [0, 1, 2].map((shard) => world.all.connect(shard));
    const reference = one.all.connect(0);
    for (const topic of "abc") await one.divide(topic, [0, 0, 0]);
    await world.divide("a", [1, 2, 2]);
    await world.divide("b", [2, 2, 2]);
    await world.divide("c", [0, 1, 2]);
    for (let round = 0; round < 120; round++) {
      const commands = Array.from({ length: 1 + random.below(5) }, () => randomChange(random));
      const sent = transactionOf(commands, random.below(3));
      const move = { namespace: "global", topic: "a", shard: random.below(3) };
      if (round > 40 && round % 4 === 0) world.all.shards(0).moveTopic(move);
      const got = await world.done(must(clients[random.below(3)]).raw(...sent));
      const expected = await one.done(reference.raw(...sent));
      // Shards check their changes independently, so any of several errors can end the commit.
      if (sent[0]?.[0] === "BEGIN" && expected.at(-1)?.startsWith("-") === true) {
        const errors = await commitErrorsOf(one, commands);
        expected.splice(-1, 1, errors.find((error) => error === got.at(-1)) ?? must(errors[0]));
      }
      assert.deepEqual([sent, got], [sent, expected]);
    }
    assert.deepEqual(
      [world.homesOf("b"), world.homesOf("c")],
      [
        [2, 2, 2],
        [0, 1, 2],
      ],
    );
  });

  test(`concurrent transactions and scripts return the actual offsets, seed ${seed}`, async (t) => {
    const world = await TopicShards.start(t, { seed, delayMsMax: 2 });
    const { all } = world;
    await world.create("a", 1);
    await world.create("b", 2);
    const write = async (writer: number): Promise<void> => {
      const client = all.connect(writer % 3);
      for (let n = 0; n < 8; n++) {
        const id = `${writer}.${n}`;
        const kind = all.random.below(3);
        const both = [publish("a", id), publish("b", id)];
        const sent = kind === 1 ? both : transactionOf([...both, ["INCR", `k${n % 3}`]], kind);
        const replies = String(await client.pipeline(...sent));
        const stored = [await world.events.get("a", id), await world.events.get("b", id)];
        const expected = stored.map((event) => `offset,${event?.offset}`);
        assert.deepEqual(replies.match(/offset,\d+/g), expected, replies);
        const move = { namespace: "global", topic: "a", shard: all.random.below(3) };
        if (writer === 0) all.shards(0).moveTopic(move);
      }
    };
    await world.done(Promise.all([0, 1, 2, 3, 4, 5].map(write)));
  });
}

test("a transaction that cancels many events on another shard is audited", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 3);
  await world.done(world.all.connect(1).pipeline("MULTI", "EVENT.CANCEL t PREFIX t", "EXEC"));
  await world.rest(50);
  const { changes } = world.all.engine(0).users;
  const [entry] = await world.done(changes.list(() => true, { limit: 1 }));
  assert.deepEqual([entry?.operation, entry?.namespace], ["cancelled events", "global"]);
});

test("scripts that ignore their receipts do not wait for each other", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.create("t", 1);
  const begin = t.mock.method(world.all.engine(1).shardParts.shard, "begin");
  const source = "redis.call('incr', KEYS[1]) redis.call('event.publish', 't',KEYS[1],'IN',0,1)";
  const keys = [0, 1, 2, 3].map((n) => world.all.keyOn(0, "k", n));
  const run = (key: string) => world.all.connect(0).call(["EVAL", source, "1", key]);
  await world.done(Promise.all(keys.map(run)));
  const { eventsReady } = await world.done(world.all.engine(0).stats());
  assert.deepEqual([eventsReady, begin.mock.callCount()], [4, 4]);
});

test("EXEC changes a topic of shard 0 before it removes its namespace", async (t) => {
  const world = await TopicShards.start(t);
  const client = world.all.connect(1);
  await world.done(client.pipeline("NAMESPACE CREATE n", "NAMESPACE USE n", publish("t", "1")));
  world.all.shards(0).moveTopic({ namespace: "n", topic: "t", shard: 2, partitions: [1] });
  assert.equal(await world.waitForMove(), undefined);
  const sent = ["MULTI", "EVENT.CANCEL t 1", "NAMESPACE REMOVE n", "EXEC"];
  assert.equal(String((await world.done(client.pipeline(...sent))).at(-1)), "1,OK");
});

for (const homes of [[1], [1, 2]]) {
  test(`COMMIT checks the replies to many publishes on shards ${homes}`, async (t) => {
    const world = await TopicShards.start(t);
    await (homes.length > 1 ? world.divide("t", homes) : world.create("t", 1));
    const [client, other] = [world.all.connect(0), world.all.connect(0)];
    await world.done(other.raw(publish("t", "e3")));
    const publishes = Array.from({ length: 40 }, (_, at) => publish("t", `e${at}`));
    const pending = async () => (await world.done(world.all.engine(0).stats())).eventsPending;
    await world.done(client.raw(["BEGIN"], ...publishes));
    await world.done(other.raw(publish("t", "e30")));
    assert.match(
      must((await world.done(client.raw(["COMMIT"])))[0]),
      /^-NOT_COMMITTED .*event e30/,
    );
    assert.equal(await pending(), 2);
    const replies = await world.done(client.raw(...transactionOf(publishes, 1)));
    assert.equal(replies.filter((reply) => reply.includes("DUPLICATE")).length, 2);
    assert.equal(await pending(), 40);
    assert.ok(world.blockCounts().every((count) => count <= 20));
  });
}
