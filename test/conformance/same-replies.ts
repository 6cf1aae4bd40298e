/** Sends random commands to our server and redis-server, and compares replies and events. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { RandomArguments } from "../support/random-redis-commands.ts";
import { startRedisServer } from "../support/redis-server.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { respDatabase } from "../support/resp-database.ts";
import { splitReplies } from "../support/resp-reader.ts";
import { reportSeedOnFailure, rounds } from "../support/torture.ts";

export interface CommandGrammar {
  readonly seed: number;
  /** Commands that start each sequence. */
  readonly setup: readonly string[];
  /** Command templates. `a|b` is a choice, `[a,b]` is optional, and keys of `words` expand. */
  readonly commands: readonly string[];
  readonly words: Readonly<Record<string, string>>;
  /** Removes the parts of a reply that depend on the clock or the implementation. */
  readonly normalize?: (reply: string, command: string) => string;
}

const COMMANDS_PER_ROUND = 80;

export async function expectSameReplies(t: TestContext, grammar: CommandGrammar): Promise<void> {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const database = await respDatabase();
  t.after(() => database.close());
  const ours = await connect(t, database.port);
  const theirs = await connect(t, port);
  const { seed, setup, normalize = (reply) => reply } = grammar;
  const from = new RandomArguments(new SeededRandom(seed));
  await reportSeedOnFailure(seed, async () => {
    for (let round = 0; round < rounds(40, 2_000); round++) {
      const random = Array.from({ length: COMMANDS_PER_ROUND }, () => randomCommand(from, grammar));
      const commands = [...setup, ...random.flat()];
      const version = 2 + (round % 2);
      const [got, want] = await Promise.all([ours(commands, version), theirs(commands, version)]);
      for (const [at, command] of commands.entries()) {
        const [a, b] = [got, want].map(({ replies }) => normalize(replies[at] ?? "", command));
        if (a === b) continue;
        const replies = [a, b].map((reply) => JSON.stringify(reply));
        assert.fail([...commands.slice(0, at + 1), ...replies].join("\n"));
      }
      assert.deepEqual(got.events, want.events);
    }
  });
}

/** Generates a command. Blocking commands are wrapped in MULTI so that they do not wait. */
function randomCommand(
  from: RandomArguments,
  { commands, words }: CommandGrammar,
): readonly string[] {
  const [name = "", ...args] = from
    .of(commands)
    .split(" ")
    .flatMap((part) => {
      const parts = part.startsWith("[") ? from.some(part.slice(1, -1).split(",")) : [part];
      return parts.map((each) => from.of((words[each] ?? each).split("|")));
    });
  const spoil = from.below(30);
  const junk = from.of(["junk", "-1", "0", "1.5", "COUNT"]);
  if (spoil === 0) args.pop();
  if (spoil === 1) args.push(junk);
  if (spoil === 2) args[from.below(args.length)] = junk;
  const command = [name, ...args].join(" ");
  return name.startsWith("B") || args.includes("BLOCK") ? ["MULTI", command, "EXEC"] : [command];
}

async function connect(t: TestContext, port: number) {
  const client = await RespConnection.open(port);
  const listener = await RespConnection.open(port);
  t.after(() => [client, listener].forEach((each) => each.close()));
  listener.ask("CONFIG SET notify-keyspace-events EA", "PSUBSCRIBE *");
  await listener.match(/:1\r\n$/);
  return async (commands: readonly string[], version: number) => {
    client.ask(`HELLO ${version}`, "FLUSHALL", "ECHO ready");
    await client.match(/ready\r\n$/);
    client.ask(...commands, "SET the-end 1", "ECHO the-end");
    const replies = splitReplies(await client.match(/the-end\r\n$/));
    const events = (await listener.match(/the-end\r\n$/)).match(/__:.*\r\n.*\r\n.*/g);
    return { replies, events: events?.map((event) => event.replaceAll("\r\n", " ")) };
  };
}
