/** Compares how commands access their keys with the key specifications of redis-server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { keyAccessesOfCommand } from "../../src/engine/auth/key-use.ts";
import { commandsAndSubcommands } from "../../src/protocols/resp/categories.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { startRedisServer } from "../support/redis-server.ts";
import { respDatabase } from "../support/resp-database.ts";

type Told = readonly [name: string, ...rest: readonly unknown[]];

/** Maps each command and subcommand to "R", "W", "RW" or "-" for each key specification. */
function usesIn(told: readonly Told[]): ReadonlyMap<string, readonly string[]> {
  return new Map(
    told.flatMap((each) => {
      const specifications = each[8] as readonly (readonly unknown[])[];
      const uses = specifications.map((fields) => {
        const flags = fields[fields.indexOf("flags") + 1] as readonly string[];
        const writes = ["insert", "update", "delete"].some((flag) => flags.includes(flag));
        return shown(flags.includes("access"), writes);
      });
      return [[each[0], uses] as const, ...usesIn(each[9] as Told[])];
    }),
  );
}

function shown(reads: boolean, writes: boolean): string {
  return `${reads ? "R" : ""}${writes ? "W" : ""}` || "-";
}

test("keyAccessesOfCommand() agrees with redis-server", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const redis = new Redis(port, "127.0.0.1");
  t.after(() => redis.disconnect());
  const theirs = usesIn((await redis.call("COMMAND")) as Told[]);
  const compared = commandsAndSubcommands(commandTable).filter(({ name, group }) => {
    return group !== "pubsub" && (theirs.get(name.toLowerCase()) ?? []).length > 0;
  });
  assert.ok(compared.length > 60, `${compared.length} commands`);
  for (const spec of compared) {
    const name = spec.name.toLowerCase();
    const expected = theirs.get(name) ?? [];
    // Redis specifies the key of SET as if the GET option were given.
    const command = { name, writes: spec.flags.includes("write"), getsOld: name === "set" };
    const uses = keyAccessesOfCommand(
      command,
      expected.map((_, at) => `${at}`),
    );
    assert.deepEqual(
      uses.map(({ reads, writes }) => shown(reads, writes)),
      expected,
      name,
    );
  }
});

/** Returns the key specifications of a command and its subcommands, without the notes. */
function specificationsIn(told: readonly Told[]): (readonly [string, unknown])[] {
  return told.flatMap((each) => {
    const specifications = (each[8] as readonly (readonly unknown[])[]).map((fields) => {
      return fields.slice(fields.indexOf("flags"));
    });
    return [[each[0], specifications] as const, ...specificationsIn(each[9] as Told[])];
  });
}

test("COMMAND describes keys as redis-server does", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const database = await respDatabase();
  const redis = new Redis(port, "127.0.0.1");
  const ours = new Redis(database.port, "127.0.0.1");
  t.after(() => {
    redis.disconnect();
    ours.disconnect();
    return database.close();
  });
  const theirs = new Map(specificationsIn((await redis.call("COMMAND")) as Told[]));
  const all = specificationsIn((await ours.call("COMMAND")) as Told[]);
  const compared = all.filter(([name]) => theirs.has(name));
  assert.ok(compared.length > 150, `${compared.length} commands`);
  for (const [name, specifications] of compared) {
    assert.deepEqual(specifications, theirs.get(name), name);
  }

  const requests = [
    "SET a 1",
    "SET a 1 GET",
    "MSET a 1 b 2",
    "RENAMENX a b",
    "BITOP AND a b c",
    "BITFIELD a GET u8 0",
    "BITFIELD a SET u8 0 1",
    "OBJECT ENCODING a",
  ];
  for (const request of requests) {
    const ask = (client: Redis) => client.call("COMMAND", "GETKEYSANDFLAGS", ...request.split(" "));
    assert.deepEqual(await ask(ours), await ask(redis), request);
  }
});
