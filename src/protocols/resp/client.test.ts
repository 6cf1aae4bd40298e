import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import type { Clock } from "../../ports/clock.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

async function preparedDatabase(t: TestContext, commands: readonly string[], clock?: Clock) {
  const database = await respDatabase(clock);
  t.after(() => database.close());
  const admin = await database.connect();
  for (const command of commands) await admin.check(command, "+OK\r\n");
  const login = async (name: string) => {
    const client = await database.connect();
    await client.check(`AUTH ${name} any`, "+OK\r\n");
    return client;
  };
  return { database, admin, login };
}

test("ConnectedClient is notified only of readable keys in permitted namespaces", async (t) => {
  const { admin, login } = await preparedDatabase(t, [
    "CONFIG SET notify-keyspace-events KEA",
    ...["team1", "team2", "0"].map((name) => `NAMESPACE CREATE ${name}`),
    "ACL SETUSER one on nopass +@all &* ~a* resetnamespaces ns:team1",
    "ACL SETUSER two on nopass +@all &* %W~* %R~b* allnamespaces",
    "ACL SETUSER zero on nopass +@all &* ~* resetnamespaces ns:0",
    "ACL SETUSER all on nopass +@all &* ~* allnamespaces",
  ]);
  const heardBy = {
    one: ["__keyspace@team1__:a", "__keyspace@team1__:a2"],
    two: ["__keyspace@team1__:b", "__keyspace@team2__:b"],
    zero: ["__keyspace@0__:in-0"],
    all: [
      ...["a", "b", "a2"].map((key) => `__keyspace@team1__:${key}`),
      ...["a", "b"].map((key) => `__keyspace@team2__:${key}`),
      ...["in-0", "in-global"].map((key) => `__keyspace@0__:${key}`),
    ],
  };
  const names = Object.keys(heardBy);
  const clients = await Promise.all(names.map(login));
  for (const client of clients) {
    client.ask("PSUBSCRIBE __keyspace@*", "SUBSCRIBE end");
    await client.match(/:2\r\n$/);
  }
  const writes = {
    team1: ["a", "b", "a2"],
    team2: ["a", "b"],
    "0": ["in-0"],
    global: ["in-global"],
  };
  for (const [namespace, keys] of Object.entries(writes)) {
    await admin.check(`NAMESPACE USE ${namespace}`, "+OK\r\n");
    for (const key of keys) await admin.check(`SET ${key} 1`, "+OK\r\n");
  }
  await admin.check("PUBLISH end now", `:${clients.length}\r\n`);
  for (const [at, client] of clients.entries()) {
    const text = await client.match(/now\r\n$/);
    const heard = [...text.matchAll(/__keyspace@[^*]+?__:[^\r]+/g)].map(String);
    assert.deepEqual(heard.toSorted(), heardBy[names[at] as keyof typeof heardBy].toSorted());
  }
});

test("ConnectedClient receives nothing under the old name of a moved namespace", async (t) => {
  const clock = new SimulatedClock(1_700_000_000_000);
  const commands = [
    "CONFIG SET notify-keyspace-events Kx",
    "NAMESPACE CREATE pub",
    "ACL SETUSER bob on nopass +@all &* ~* ns:pub",
    "NAMESPACE USE pub",
    "SET secret 1 PX 100",
    "NAMESPACE USE global",
    "NAMESPACE MOVE pub private",
    "SET last 1 PX 200",
  ];
  const { login } = await preparedDatabase(t, commands, clock);
  const bob = await login("bob");
  bob.ask("PSUBSCRIBE *");
  await bob.match(/:1\r\n$/);
  await clock.advance(1_000);
  assert.doesNotMatch(await bob.match(/last\r\n\$7\r\nexpired\r\n$/), /secret/);
});

test("PUBSUB CHANNELS lists the channels that the user may subscribe to", async (t) => {
  const { admin, login } = await preparedDatabase(t, ["ACL SETUSER bob on nopass +@all &news.*"]);
  admin.ask("SUBSCRIBE news.a other");
  await admin.match(/:2\r\n$/);
  const bob = await login("bob");
  await bob.check("PUBSUB CHANNELS", "*1\r\n$6\r\nnews.a\r\n");
});

test("ConnectedClient.become() enters the user's home namespace only when the user changes", async (t) => {
  const { admin, login, database } = await preparedDatabase(t, [
    "NAMESPACE CREATE team1",
    "NAMESPACE CREATE team2",
    "ACL SETUSER ann on nopass +@all ~* &* ns:team1 ns:team2 home:team1",
    "ACL SETUSER bob on nopass +@all ~* &*",
    "ACL SETUSER eve on nopass +@all ~* home:team2",
    "ACL SETUSER new on nopass +@all ~* ns:later home:later",
  ]);
  const current = (name: string): [string, string] => {
    return ["NAMESPACE CURRENT", `$${name.length}\r\n${name}\r\n`];
  };
  const refused = "-NOPERM this user has no permissions to access the namespace\r\n";
  const client = await login("ann");
  const steps: readonly (readonly [command: string, answer: string])[] = [
    current("team1"),
    ["SET a 1", "+OK\r\n"],
    ["NAMESPACE USE team2", "+OK\r\n"],
    ["AUTH ann any", "+OK\r\n"],
    current("team2"),
    ["AUTH bob any", "+OK\r\n"],
    current("global"),
    ["GET a", "$-1\r\n"],
    ["AUTH eve any", "+OK\r\n"],
    current("team2"),
    ["GET a", refused],
    ["RESET", "+RESET\r\n"],
    current("global"),
    ["AUTH new any", "+OK\r\n"],
    ["SET a 1", "-NOSUCHNAMESPACE No such namespace: 'later'\r\n"],
  ];
  for (const [command, answer] of steps) await client.check(command, answer);
  await admin.check("NAMESPACE CREATE later", "+OK\r\n");
  await client.check("SET a 1", "+OK\r\n");
  await admin.check("DBSIZE", ":0\r\n");
  const greeted = await database.connect();
  greeted.ask("HELLO 3 AUTH ann any", "GET a");
  await greeted.match(/\$1\r\n1\r\n$/);
  await admin.check("ACL SETUSER default home:team1", "+OK\r\n");
  const nobody = await database.connect();
  await nobody.check("GET a", "$1\r\n1\r\n");
  await nobody.check("RESET", "+RESET\r\n");
  await nobody.check("GET a", "$1\r\n1\r\n");
});
