/** Sends random function libraries and calls to CronosDB and redis-server and compares replies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { RandomArguments } from "../support/random-redis-commands.ts";
import { startRedisServer } from "../support/redis-server.ts";
import { respDatabase } from "../support/resp-database.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";

const headers = `|#!lua|#!js name=a|#!LUA  NAME='b' |#!lua name=a name=b|#!lua name=|#! name=a|\
#!lua name=a-b|#!lua name=a x=1`.split("|");
const bodies = [
  "return {keys, args}",
  "return redis.call('incr', keys[1])",
  "return KEYS",
  "error('no')",
  "x = 1",
  "return cjson.encode(args)",
];
const fields = `|flags={'no-writes'}|flags={'allow-oom','NO-WRITES'}|description='é'|\
description=''|description={}|flags=1|flags={'x'}|x=1`.split("|");
const faults = [
  "",
  "x = 1",
  "math.random()",
  "redis.call('ping')",
  ...["", "'f'", "'f', 1", "{}, f", "'a b', f", "{}", "{function_name='f'}"].map((args) => {
    return `redis.register_function(${args})`;
  }),
];
const commands = [
  "FCALL|FCALL_RO f|F|g 0|1|2 k v",
  "FCALL|FCALL_RO f|g 1|1|-1|2|x k",
  "FUNCTION LIST LIBRARYNAME a|B* WITHCODE|WITHCODE|x",
  "FUNCTION DELETE|FLUSH a|b|A|sync",
  "FUNCTION STATS|KILL",
];

function randomCommand(from: RandomArguments): string[] {
  if (from.below(3) > 0)
    return from
      .of(commands)
      .split(" ")
      .map((all) => from.of(all.split("|")));
  const name = from.of(["'f'", "'g'", "'G'"]);
  const named = `{function_name=${name}, callback=f, ${from.of(fields)}}`;
  const lines = [
    from.below(5) === 0 ? from.of(headers) : `#!lua name=${from.of(["a", "b"])}`,
    `local function f(keys, args) ${from.of(bodies)} end`,
    from.below(5) === 0
      ? from.of(faults)
      : `redis.register_function(${from.of([named, named, `${name}, f`])})`,
  ];
  return ["FUNCTION", "LOAD", "REPLACE", lines.join("\n")];
}

for (const seed of seeds(1, 1)) {
  test(`functions and their dumps match redis-server, seed ${seed}`, async (t) => {
    const port = await startRedisServer(t);
    if (port === undefined) return;
    const database = await respDatabase();
    const both = [database.port, port].map((each) => new Redis(each, "127.0.0.1"));
    t.after(() => both.forEach((each) => each.disconnect()));
    t.after(() => database.close());
    const from = new RandomArguments(new SeededRandom(seed));
    const compare = async ([name = "", ...args]: readonly string[]): Promise<void> => {
      const [got, want] = await Promise.all(both.map((to) => to.call(name, args).catch(String)));
      assert.deepEqual([got, name, args], [want, name, args]);
    };
    await reportSeedOnFailure(seed, async () => {
      for (let round = 0; round < rounds(20, 1_000); round++) {
        const dumps = await Promise.all(both.map((each) => each.functionBuffer("DUMP")));
        await Promise.all(Array.from({ length: 50 }, () => compare(randomCommand(from))));
        if (round % 2 === 0) continue;
        const policy = from.of(["FLUSH", "APPEND", "REPLACE"]);
        // Which of two conflicts Redis reports depends on its hash table.
        const [got, want] = await Promise.all(
          both.map((each, at) => {
            const restored = each.call("FUNCTION", "RESTORE", dumps[1 - at] ?? "", policy);
            return restored.catch((error) => assert.match(String(error), /already exists/));
          }),
        );
        assert.equal(got, want);
      }
    });
  });
}
