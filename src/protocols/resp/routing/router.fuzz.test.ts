/** Random pipelines get the same replies from several shards as from one, also while slots move. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PipeClient } from "../../../../test/support/pipe-client.ts";
import {
  randomRedisCommand,
  RandomArguments,
} from "../../../../test/support/random-redis-commands.ts";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import {
  randomCollectionCommand,
  randomScript,
} from "../../../../test/support/random-collection-commands.ts";
import { randomMapCommand } from "../../../../test/support/random-map-commands.ts";
import { createMaps, mapNamespaces } from "../../../../test/support/sharded-maps.ts";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { reportSeedOnFailure, rounds, seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { commandTable } from "../commands.ts";
import { listenResp } from "../listen.ts";

/** The replies of these commands are random, or contain a cursor. */
const unsteady = /^(?:RANDOMKEY|HRANDFIELD|SCAN)$/i;

/** The number of an unfinished HSCAN's cursor depends on its process. */
function withoutCursors(reply: string | undefined): string | undefined {
  return reply?.replaceAll(/\*2\r\n\$1\d\r\n\d{13,}\r\n\*/g, "cursor *");
}

async function ofOneShard({ time: clock }: SimulatedShards): Promise<PipeClient> {
  const { engine } = await memoryEngine(clock);
  const client = new PipeClient(1);
  await listenResp({
    engine,
    clock,
    host: "",
    port: 1,
    table: commandTable,
    nodeName: "node-1",
    memoryBytes: () => 0,
    onFault: (fault) => assert.fail(String(fault)),
    openPort: async (address, acceptor) => {
      acceptor.acceptRelayed(client.socket);
      return { ...address, close: async () => {} };
    },
  });
  return client;
}

function eventCommand(words: RandomArguments): readonly string[] {
  const event = [words.of(["t", "u"]), words.of(["a", "b", "c"])];
  const publish = ["EVENT.PUBLISH", ...event, "AT", "4102444800000", "x"];
  return words.of([publish, publish, ["EVENT.CANCEL", ...event]]);
}

/** Generates a MULTI that changes the namespace tree between its other commands. */
function changingTree(words: RandomArguments, round: number, draw: () => readonly string[]) {
  const path = (): string => `r${round}` + words.of(["a", "b", "a.x", "b.x", "a..x"]);
  const queue = Array.from({ length: 16 }, () => {
    const changes = [
      ["CREATE", path()],
      ["MOVE", path(), path()],
      ["REMOVE", path()],
    ];
    const ofTree = words.of([...changes, ["CREATE", path()], ["USE", path()], ["USE", path()]]);
    if (words.below(8) === 0) return eventCommand(words);
    return words.below(2) === 0 ? ["NAMESPACE", ...ofTree] : draw();
  });
  const use = ["NAMESPACE", "USE", `r${round}a`];
  // Shards cache the namespace of a path once it has been used.
  const before = [["DISCARD"], ["NAMESPACE", "CREATE", `r${round}a`], use, ["DBSIZE"], draw()];
  const reads = [
    ["KEYS", "*"],
    ["ZGETRANGE", "*", "*"],
  ];
  return [...before, ["DISCARD"], ["MULTI"], ...queue, ["EXEC"], ...reads, use, ...reads];
}

function plainCommand(words: RandomArguments): readonly string[] {
  const kinds = [randomMapCommand, randomRedisCommand, randomRedisCommand, randomCollectionCommand];
  const command = words.of(kinds)(words);
  return unsteady.test(command[0] ?? "") ? plainCommand(words) : command;
}

function randomCommand(words: RandomArguments): readonly string[] {
  if (words.below(30) === 0) return eventCommand(words);
  if (words.below(20) > 0) return plainCommand(words);
  return randomScript(words, () => words.of([plainCommand, randomCollectionCommand])(words));
}

for (const seed of seeds(1, 20)) {
  test(`Router answers as one shard does, seed ${seed}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 3, seed });
    const one = await ofOneShard(all);
    await createMaps(all);
    for (const name of mapNamespaces) await one.call(`NAMESPACE CREATE ${name}`);
    const clients = [0, 1, 2].map((shard) => all.connect(shard));
    const words = new RandomArguments(new SeededRandom(seed));
    await reportSeedOnFailure(seed, async () => {
      for (let round = 0; round < rounds(120, 1_000); round++) {
        const draw = () => randomCommand(words);
        const drawn = [...Array.from({ length: 70 }, draw), ...changingTree(words, round, draw)];
        const isMoving = round % 4 === 3;
        // A change of the slot map counts as a change to the watched keys.
        const left = isMoving ? /^WATCH$/i : /^$/;
        const steady = drawn.filter(([name = ""]) => !left.test(name));
        const ends = [["DISCARD"], ["UNWATCH"], ["NAMESPACE", "USE", "global"]];
        const commands = [["HELLO", String(2 + (round % 2))], ...steady, ...ends];
        const spread = isMoving ? all.shards(0).spreadOver(1 + words.below(3)) : undefined;
        const got = await clients[round % 3]?.raw(...commands);
        const want = await one.raw(...commands);
        await spread;
        for (let at = 1; at < commands.length; at++) {
          if (withoutCursors(got?.[at]) === withoutCursors(want[at])) continue;
          const before = commands.slice(0, at + 1).map((each) => JSON.stringify(each.join(" ")));
          assert.equal(got?.[at], want[at], `${before.join("\n")}\n${got?.[at]} ${want[at]}`);
        }
      }
    });
  });
}
