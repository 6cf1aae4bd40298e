import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { RespConnection } from "../../../test/support/resp-connection.ts";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { UserPermissions, initialUserState } from "../../engine/auth/access.ts";
import type { StoredUserState } from "../../engine/auth/access.ts";
import { findAccountCommandDenial } from "./access.ts";
import { commandTable } from "./commands.ts";
import { runWorkerCommands } from "./workflows/workflow-command-names.ts";

const keyRefused =
  "-NOPERM this user has no permissions to access one of the keys used as arguments\r\n";
const namespaceRefused = "-NOPERM this user has no permissions to access the namespace\r\n";

/**
 * Starts a server with an administrator's client and a function that connects as a restricted user.
 */
async function users(t: TestContext, prepared: readonly string[] = []) {
  const database = await respDatabase();
  t.after(() => database.close());
  const admin = await database.connect();
  for (const command of prepared) await admin.check(command, "+OK\r\n");
  let count = 0;
  const userWith = async (rules: string): Promise<RespConnection> => {
    const name = `user${++count}`;
    await admin.check(`ACL SETUSER ${name} on nopass ${rules}`, "+OK\r\n");
    const client = await database.connect();
    await client.check(`AUTH ${name} any`, "+OK\r\n");
    return client;
  };
  return { admin, userWith };
}

/** Runs the commands as a user with the given rules, and returns the start of each reply. */
type Row = readonly [rules: string, command: string, answer: string];

async function checkRows(t: TestContext, prepared: readonly string[], rows: readonly Row[]) {
  const { admin, userWith } = await users(t, prepared);
  const clients = new Map<string, RespConnection>();
  for (const [rules, command, answer] of rows) {
    const client = clients.get(rules) ?? (await userWith(rules));
    clients.set(rules, client);
    client.ask(command, "ECHO end");
    const reply = await client.match(/\$3\r\nend\r\n$/);
    const shown = reply
      .replace(/\$3\r\nend\r\n$/, "")
      .replaceAll("\r\n", " ")
      .trimEnd();
    const isStart = answer.endsWith("…") && shown.startsWith(answer.slice(0, -1));
    assert.ok(isStart || shown === answer, `${rules}: ${command} answered ${shown}, not ${answer}`);
  }
  return admin;
}

const map = ["ZSET a1 x", "ZSET b1 y", "ZSET b2 z", "ZSET c1 v"];
const noKey = "-NOPERM this user has no permissions to access one of the keys used as arguments";

test("checkCommandAccess: a range must be covered by a pattern of the form prefix*", async (t) => {
  const within = `${noKey}: a range must be within b* (from b to before c)`;
  const b = "*2 *2 $2 b1 $1 y *2 $2 b2 $1 z";
  await checkRows(t, map, [
    ["+@all ~b*", "ZGETRANGE b b\xff", b],
    ["+@all ~b*", "ZGETRANGE b c END_KEY_SELECTOR first_greater_or_equal", b],
    ["+@all ~b*", "ZGETRANGE b c", within],
    ["+@all ~b*", "ZGETRANGE a b", within],
    ["+@all ~b*", "ZGETRANGE b *", within],
    ["+@all ~b*", "ZGETRANGE * *", within],
    ["+@all ~b*", "ZGETRANGE b1 b1 BEGIN_KEY_SELECTOR last_less_than", "*1 *2 $2 b1 $1 y"],
    ["+@all ~b*", "ZGETRANGESIZE a c", within],
    ["+@all ~b*", "ZGETRANGESIZE b c", ":…"],
    ["+@all ~b*", "ZDELRANGE a c", within],
    ["+@all %R~b*", "ZGETRANGE b b\xff", b],
    ["+@all %R~b*", "ZDELRANGE b c", `${noKey}: a range needs a pattern of the form prefix*`],
    ["+@all %W~b*", "ZGETRANGE b b9", `${noKey}: a range needs a pattern of the form prefix*`],
    ["+@all ~b1 ~b2 ~b?*", "ZGETRANGE b b9", `${noKey}: a range needs a pattern of the form…`],
    ["+@all %R~*", "ZGETRANGE * * LIMIT 1", "*1 *2 $2 a1 $1 x"],
    ["+@all %W~b*", "ZDELRANGE b c", "+OK"],
    ["+@all %R~*", "ZGETRANGE b c", "*0"],
  ]);
});

test("checkCommandAccess: selectors find no keys that may not be read", async (t) => {
  await checkRows(t, map, [
    ["+@all ~b*", "ZGETKEY b", "$2 b1"],
    ["+@all ~b*", "ZGETKEY b1 KEY_SELECTOR first_greater_than", "$2 b2"],
    ["+@all ~b*", "ZGETKEY b2 KEY_SELECTOR first_greater_than", "$-1"],
    ["+@all ~b*", "ZGETKEY b1 KEY_SELECTOR last_less_than", "$-1"],
    ["+@all ~b*", "ZGETKEY b2 KEY_SELECTOR last_less_than", "$2 b1"],
    ["+@all ~b*", "ZGETKEY a", noKey],
    ["+@all ~b1", "ZGETKEY b1", "$2 b1"],
    ["+@all ~b1", "ZGETKEY b1 KEY_SELECTOR first_greater_than", "$-1"],
    ["+@all ~b1", "ZGETKEY b1 KEY_SELECTOR last_less_or_equal", "$2 b1"],
    ["+@all %R~*", "ZGETKEY b1 KEY_SELECTOR last_less_than", "$2 a1"],
  ]);
});

test("checkCommandAccess: commands that reveal anything about a key need read permission", async (t) => {
  await checkRows(
    t,
    ["SET b secret", "SET a0 1"],
    [
      ["+@all %W~a* %R~b*", "SET a 1", "+OK"],
      ["+@all %W~a* %R~b*", "SET a 2 GET", noKey],
      ["+@all %W~a* %R~b*", "INCR a", noKey],
      ["+@all %W~a* %R~b*", "GET a", noKey],
      ["+@all %W~a* %R~b*", "MSET a 1 b 1", noKey],
      ["+@all %W~a* %R~b*", "GET b", "$6 secret"],
      ["+@all %W~a* %R~b*", "COPY b a1", ":1"],
      ["+@all %W~a* %R~b*", "COPY a a2", noKey],
      ["+@all %W~a* %R~b*", "BITOP OR a3 b", ":6"],
      ["+@all %W~b ~a*", "BITOP OR a b", noKey],
      ["+@all %W~b ~a*", "COPY b a", noKey],
      ["+@all %W~b ~a*", "RENAME b a", noKey],
      ["+@all %W~b ~a*", "RENAME a0 b", "+OK"],
      ["+@all ~a*", "MEMORY USAGE b", noKey],
      ["+@all ~a*", "OBJECT ENCODING b", noKey],
      ["+@all ~a*", "WATCH b", noKey],
      ["+@all %W~a*", "MEMORY USAGE a", ":…"],
      ["+@all %W~a*", "MEMORY USAGE b", noKey],
      ["+@all %W~a*", "EXISTS a", ":1"],
      ["+@all %W~a*", "TYPE a", "+string"],
      ["+@all %W~a*", "OBJECT ENCODING a", "$…"],
      ["+@all %W~a*", "WATCH a", "+OK"],
      ["+@all %R~a* %W~a*", "INCR a9", ":1"],
      ["+@all %R~a* %W~a*", "SET a9 5 GET", "$1 1"],
      ["+@all %R~a*", "BITFIELD a9 GET u8 0", "*1 :53"],
      ["+@all %R~a*", "BITFIELD a9 GET u8 0 SET u8 0 1", noKey],
    ],
  );
});

test("checkCommandAccess: a user who may read and write may consume events", async (t) => {
  const take = "EVENT.TAKE a GROUP g";
  const refused = "-NOPERM this user has no permissions to run the 'event.take' command";
  await checkRows(
    t,
    [],
    [
      ["+echo +@read +@write ~a", take, "*-1"],
      ["+echo +@read +@write ~a", "EVENT.TAKE b GROUP g", noKey],
      ["+echo +@event ~a", take, "*-1"],
      ["+echo +@read ~a", take, refused],
      ["+echo +@write ~a", take, refused],
      ["+echo +@read +@write -@event ~a", take, refused],
      ["+echo +@read +@write -event.take ~a", take, refused],
      ["+@all -@event +@read +@write ~a", take, refused],
      ["+@all -@write ~a", take, "*-1"],
    ],
  );
});

test("checkCommandAccess: commands on a whole namespace need permission for that namespace", async (t) => {
  const rules = "+@all ~* resetnamespaces ns:team";
  const about =
    "DBSIZE, FLUSHDB, RANDOMKEY, KEYS *, SCAN 0, WATCH a, MEMORY USAGE a, ZGET a, EXISTS a, " +
    "CLUSTER COUNTKEYSINSLOT 1, CLUSTER GETKEYSINSLOT 1 1";
  const all =
    "-NOPERM this user has no permissions to access all namespaces: " +
    "FLUSHDB applies to a single namespace";
  const admin = await checkRows(
    t,
    ["SET a 1", "NAMESPACE CREATE team"],
    [
      ...about.split(", ").map((command): Row => [rules, command, namespaceRefused.trimEnd()]),
      [rules, "INFO keyspace", "$12 # Keyspace"],
      [rules, "FLUSHALL", all],
      [rules, "NAMESPACE USE team", "+OK"],
      [rules, "SET a 2", "+OK"],
      [rules, "DBSIZE", ":1"],
      [rules, "FLUSHDB", "+OK"],
      ["+@all ~a* allnamespaces", "FLUSHALL", "+OK"],
    ],
  );
  await admin.check("DBSIZE", ":0\r\n");
});

test("checkCommandAccess: changing a namespace needs permission for all its descendants", async (t) => {
  const paths = ["pub.secret", "mine.a", "own.x.y", "leaf", "gone.z"];
  const tree = [...paths.map((path) => `NAMESPACE CREATE ${path}`), "NAMESPACE REMOVE gone"];
  const refused = namespaceRefused.trimEnd();
  const some = "+@all ~* ns:pub ns:mine* ns:own ns:own.* ns:leaf ns:other";
  await checkRows(t, tree, [
    [some, "NAMESPACE MOVE pub mine.pub", refused],
    [some, "NAMESPACE REMOVE pub", refused],
    [some, "NAMESPACE MOVE own other", refused],
    [some, "NAMESPACE MOVE own mine.own", "+OK"],
    [some, "NAMESPACE MOVE leaf pub.leaf", refused],
    [some, "NAMESPACE MOVE leaf other", "+OK"],
    [some, "NAMESPACE REMOVE mine", "+OK"],
    [some, "NAMESPACE PURGE mine", "+OK"],
    [some, "NAMESPACE CREATE pub.more", refused],
    ["+@all ~* ns:gone", "NAMESPACE PURGE gone", refused],
    ["+@all ~* ns:gone*", "NAMESPACE PURGE gone", "+OK"],
    ["+@all ~* ns:a.b", "NAMESPACE CREATE a.b", "+OK"],
  ]);
});

test("checkCommandAccess: a user who may read or write may select and list its namespaces", async (t) => {
  const tree = ["team1", "team2", "shop.a", "shop.b"].map((path) => `NAMESPACE CREATE ${path}`);
  const refused = namespaceRefused.trimEnd();
  const rows = ["+@read", "+@write", "+@all -@write", "+namespace"].flatMap((commands) => {
    const rules = `${commands} +echo ~* resetnamespaces ns:team1 ns:shop.a`;
    return [
      [rules, "NAMESPACE USE team1", "+OK"],
      [rules, "NAMESPACE CURRENT", "$5 team1"],
      [rules, "NAMESPACE EXISTS team1", ":1"],
      [rules, "NAMESPACE EXISTS team2", refused],
      [rules, "NAMESPACE USE team2", refused],
      [rules, "NAMESPACE LIST", "*1 $5 team1"],
      [rules, "NAMESPACE LIST shop", "*1 $1 a"],
      [rules, "NAMESPACE LIST team2", refused],
    ] as const;
  });
  const word = (name: string) => {
    return `-NOPERM this user has no permissions to run the 'namespace|${name}' command`;
  };
  await checkRows(t, tree, [
    ...rows,
    ["+@read +echo ~* allnamespaces", "NAMESPACE CREATE x", word("create")],
    ["+@read +echo ~* allnamespaces", "NAMESPACE REMOVE team1", word("remove")],
    ["+@all -namespace ~* allnamespaces", "NAMESPACE LIST", word("list")],
  ]);
});

test("checkCommandAccess: BEGIN EXCLUSIVE needs a rule that allows dangerous commands", async (t) => {
  const refused = "-NOPERM this user has no permissions to run the 'begin|exclusive' command";
  const rows = [
    ["+@all", "+OK"],
    ["+@all -@dangerous", refused],
    ["+@transaction +echo", refused],
    ["+begin +echo", refused],
    ["+@transaction +echo +begin|exclusive", "+OK"],
    ["+@all -begin|exclusive", refused],
    ["+@all -begin", "-NOPERM this user has no permissions to run the 'begin' command"],
  ] as const;
  const exclusive = rows.map(([rules, answer]): Row => [rules, "BEGIN EXCLUSIVE", answer]);
  await checkRows(t, [], exclusive);
  const plain = rows.slice(0, -1).map(([rules]): Row => [rules, "BEGIN", "+OK"]);
  await checkRows(t, [], plain);
});

test("ZWATCH reveals nothing about a key after read permission is revoked", async (t) => {
  const { admin, userWith } = await users(t);
  const bob = await userWith("+@all ~a");
  bob.ask("ZWATCH a");
  for (let waiting = ""; !waiting.includes("blocked_clients:1");) {
    admin.ask("INFO clients");
    waiting = await admin.match(/blocked_clients:\d+\r\n.*\r\n\r\n$/s);
  }
  await admin.check("ACL SETUSER user1 resetkeys ~b", "+OK\r\n");
  await admin.check("ZSET a 1", "+OK\r\n");
  await bob.expect(keyRefused);
});

test("checkCommandAccess: a user can use and refer to permitted namespaces only", async (t) => {
  const { userWith } = await users(t, ["NAMESPACE CREATE tenants.bob"]);
  const bob = await userWith("+@all ~* resetnamespaces ns:tenants.bob");
  await bob.check("PING", "+PONG\r\n");
  await bob.check("SET a 1", namespaceRefused);
  await bob.check("NAMESPACE USE tenants", namespaceRefused);
  await bob.check("NAMESPACE USE tenants.bob", "+OK\r\n");
  await bob.check("SET a 1", "+OK\r\n");
  await bob.check("NAMESPACE REMOVE tenants", namespaceRefused);
});

test("checkCommandAccess: key rules also apply to ordered map keys and event topics", async (t) => {
  const { userWith } = await users(t);
  const bob = await userWith("+@all ~a* %R~b*");
  await bob.check("ZSET a 1", "+OK\r\n");
  await bob.check("ZSET b 1", keyRefused);
  await bob.check("ZGET b", "$-1\r\n");
  await bob.check("ZGET c", keyRefused);
  await bob.check("ZINC.I64 c 1", keyRefused);
  await bob.check("EVENT.CANCEL b x", keyRefused);
  await bob.check("EVENT.PUBLISH c x AT 1 y", keyRefused);
  await bob.check("EVENT.SUBSCRIBE c", keyRefused);
  await bob.check("EVENT.GET b x", "$-1\r\n");
  await bob.check("EVENT.ACK nothing", ":0\r\n");
});

/**
 * Lists the commands and subcommands that these rules allow on keys outside the user's patterns.
 */
function allowedCommands(state: Partial<StoredUserState>): readonly string[] {
  const access = new UserPermissions({ ...initialUserState, commands: ["+@all"], ...state });
  const account = { name: "bob", access, refused: () => {} };
  const session = { namespaceName: "global", namespacesBelow: () => [] };
  const specs = [...commandTable.all].flatMap((spec) => {
    const words = spec.subcommands ?? [{ name: "x", arity: spec.arity }];
    return words.map(({ name, arity }) => ({ spec, name, count: Math.abs(arity) - 1 }));
  });
  return specs.flatMap(({ spec, name, count }) => {
    const word = (at: number) => (spec.keySearch !== undefined ? "1" : at === 0 ? name : "x");
    const args = Array.from({ length: count }, (_, at) => Buffer.from(word(at)));
    if (spec.name.startsWith("xread")) args.splice(0, count - 2, Buffer.from("STREAMS"));
    if (findAccountCommandDenial(account, { spec, args, session, events: {} }) !== undefined)
      return [];
    return [spec.subcommands === undefined ? spec.name : `${spec.name}|${name}`];
  });
}

test("findAccountCommandDenial: only a few commands reach keys that the rules do not cover", () => {
  const everyKey = [{ pattern: "*", read: true, write: true }];
  const withKeys = allowedCommands({ keys: everyKey, namespaces: ["*"] });
  const withoutKeys = new Set(allowedCommands({ namespaces: ["*"] }));
  const elsewhere = new Set(allowedCommands({ keys: everyKey, namespaces: ["other"] }));
  const wholeNamespace = withKeys.filter((name) => withoutKeys.has(name) && !elsewhere.has(name));
  // The commands of a script are checked one by one.
  const others = /^(?:EVENT|SERIES|NAMESPACE|eval|fcall)/;
  // A worker's commands need the topic of their delivery, which test/rights checks.
  const ofKeys = wholeNamespace.filter(
    (name) => !others.test(name) && !runWorkerCommands.has(name),
  );
  assert.equal(
    ofKeys.toSorted().join(" "),
    "BUCKET.ADVANCE BUCKET.CLOSE BUCKET.CURSORS BUCKET.LIST SCHEDULE.LIST " +
      "cluster|countkeysinslot cluster|getkeysinslot dbsize flushall flushdb keys randomkey scan",
  );
});
