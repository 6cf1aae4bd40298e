/** Sends scripts to CronosDB and redis-server and requires byte-identical replies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import {
  languageCases,
  libraryCases,
  showFunction,
  withPrintedResults,
} from "../support/lua-cases.ts";
import { randomConversion, randomLibraryCall, randomProgram } from "../support/random-lua.ts";
import { startRedisServer } from "../support/redis-server.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { respDatabase } from "../support/resp-database.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";

/** Compiles show() only once. The sign of NaN depends on the processor. */
const runner = `${showFunction}
  local program = assert(loadstring('local show = ... ' .. ARGV[1], '=program'))
  return (show(pcall(program, show)):gsub('%-nan', 'nan'))`;

type Commands = readonly (readonly string[])[];

async function replies(connection: RespConnection, commands: Commands): Promise<string[]> {
  connection.ask(...commands.flatMap((command) => [command, "ECHO next"]), "ECHO finished");
  return (await connection.match(/finished\r\n$/)).split("$4\r\nnext\r\n");
}

for (const seed of seeds(1, 1)) {
  test(`replies to scripts match redis-server, seed ${seed}`, async (t) => {
    const port = await startRedisServer(t);
    if (port === undefined) return;
    const database = await respDatabase();
    t.after(() => database.close());
    const both = [await database.connect(), await RespConnection.open(port)];
    t.after(() => both[1]?.close());
    const compare = async (commands: Commands): Promise<void> => {
      const [got, want] = await Promise.all(both.map((each) => replies(each, commands)));
      for (const [at, command] of commands.entries()) {
        assert.deepEqual([got?.[at], command], [want?.[at], command]);
      }
    };
    const cases = [...languageCases, ...libraryCases];
    await compare(cases.map(([source]) => ["EVAL", withPrintedResults(source), "0"]));
    await reportSeedOnFailure(seed, async () => {
      const random = new SeededRandom(seed);
      const some = (length: number, make: typeof randomProgram): string[] => {
        return Array.from({ length }, () => make(random));
      };
      for (let round = 0; round < rounds(6, 1_000); round++) {
        await Promise.all(both.map((each) => replies(each, [["HELLO", String(2 + (round % 2))]])));
        const programs = [...some(15, randomProgram), ...some(200, randomLibraryCall)];
        await compare(programs.map((source) => ["EVAL", runner, "0", source]));
        await compare(some(20, randomConversion).map((text) => ["EVAL", showFunction + text, "0"]));
      }
    });
  });
}
