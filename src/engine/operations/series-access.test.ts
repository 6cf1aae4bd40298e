/** Tests authentication and permissions for time series. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../test/support/query-fixture.ts";
import { parseQuery } from "../../influxql/parse.ts";
import type { SeriesCaller } from "./series-access.ts";
import { parseSeriesCredentials } from "../series/access/series-credentials.ts";

async function setUp() {
  const fixture = await openQueryFixture();
  const { access, ask } = fixture;
  await ask("CREATE USER rd WITH PASSWORD 'x'; CREATE USER wr WITH PASSWORD 'x'");
  await ask("GRANT READ ON db TO rd; GRANT WRITE ON db TO wr");
  await ask("CREATE USER ad WITH PASSWORD 'x' WITH ALL PRIVILEGES");
  const caller = (token: string): SeriesCaller => {
    return access.authenticate(parseSeriesCredentials(new Map(), `Token ${token}`), "");
  };
  const refusal = (who: SeriesCaller, text: string): string => {
    try {
      access.authorizeQuery(who, parseQuery(text), { database: "db", client: "" });
      return "";
    } catch (error) {
      return error instanceof Error ? error.message.replace(/^.* requires /, "") : "";
    }
  };
  return { ...fixture, caller, refusal };
}

test("SeriesAccessControl.authenticate ignores user names until credentials are required", async () => {
  const { access, users, caller } = await setUp();
  assert.ok(caller("rd:y") !== "nobody");
  const names = { isCommand: () => true, isCategory: () => true };
  await users.change("default", ["-flushall"], names);
  assert.throws(() => caller("rd:y"), /authorization failed/);
  const anyone = access.authenticate({ kind: "none" }, "");
  assert.ok(anyone !== "nobody" && !anyone.isAdmin);
  access.requireCredentials();
  assert.throws(() => access.authenticate({ kind: "none" }, ""), /unable to parse/);
  assert.throws(() => caller("default:"), /authorization failed/);
  assert.equal(users.denials.entries.length, 3);
});

test("SeriesAccessControl.authorizeQuery asks for the privilege a statement needs", async () => {
  const { access, caller, refusal } = await setUp();
  access.requireCredentials();
  const rd = caller("rd:x");
  const wr = caller("wr:x");
  const ad = caller("ad:x");
  assert.equal(refusal(rd, "SELECT v FROM m; SHOW TAG KEYS"), "");
  assert.equal(refusal(wr, "SELECT v FROM m"), "READ on db");
  assert.equal(refusal(wr, "DELETE FROM m"), "");
  assert.equal(refusal(rd, "SELECT v INTO t FROM m"), "WRITE on db");
  assert.equal(refusal(rd, "SELECT v FROM missing..m"), "READ on missing");
  assert.equal(refusal(rd, "SHOW USERS"), "admin privilege");
  assert.equal(refusal(ad, "SHOW USERS; SELECT v FROM missing..m"), "");
});

test("SeriesAccessControl: grants, revocations and drops take effect immediately", async () => {
  const { access, ask, caller, refusal } = await setUp();
  access.requireCredentials();
  const rd = caller("rd:x");
  assert.deepEqual([access.sees(rd, "db"), access.sees(rd, "x")], [true, false]);
  await ask("REVOKE READ ON db FROM rd; GRANT WRITE ON db TO rd");
  assert.equal(refusal(rd, "SELECT v FROM m"), "READ on db");
  access.authorizeWrite(rd, { database: "db", lines: Buffer.from("m v=1"), client: "" });
  await ask("DROP DATABASE db; CREATE DATABASE db");
  assert.equal(access.sees(rd, "db"), false);
  const made = await ask("CREATE API KEY k ON db FOR READ");
  const key = caller(/cronos_[\w-]+/.exec(made)?.[0] ?? "");
  assert.equal(refusal(key, "SELECT v FROM m"), "");
  await ask("DROP API KEY k ON db");
  assert.equal(refusal(key, "SELECT v FROM m"), "READ on db");
  await ask("DROP USER ad");
  assert.throws(() => access.authenticate({ kind: "none" }, ""), /unable to parse/);
  await ask("DROP USER rd; DROP USER wr");
  assert.equal(access.authenticate({ kind: "none" }, ""), "nobody");
});

test("an API key can read or write points, but cannot run modifying statements", async () => {
  const { access, ask, caller, refusal } = await setUp();
  access.requireCredentials();
  const keyFor = async (privilege: string): Promise<SeriesCaller> => {
    const made = await ask(`CREATE API KEY k${privilege} ON db FOR ${privilege}`);
    return caller(/cronos_[\w-]+/.exec(made)?.[0] ?? "");
  };
  const reads = await keyFor("READ");
  const writes = await keyFor("WRITE");
  const select = "SELECT mean(v) INTO t FROM m GROUP BY time(1m)";
  const changes: readonly string[] = [
    "DROP RETENTION POLICY autogen ON db",
    "DELETE FROM m",
    "DROP SERIES FROM m",
    "ALTER MEASUREMENT m RENAME TO n",
    select,
    `CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`,
    "DROP CONTINUOUS QUERY q ON db",
    "RUN CONTINUOUS QUERY q ON db",
  ];
  for (const text of changes) {
    for (const key of [reads, writes]) assert.match(refusal(key, text), /^a user with/, text);
    const refused = refusal(caller("wr:x"), text);
    assert.ok(refused === "" || refused === "READ on db", `${text}: ${refused}`);
  }
  assert.equal(refusal(reads, "SELECT v FROM m; SHOW SERIES; EXPLAIN SELECT v FROM m"), "");
  assert.equal(refusal(writes, "SHOW DATABASES"), "");
  const target = { database: "db", lines: Buffer.from("m v=1"), client: "" };
  access.authorizeWrite(writes, target);
  assert.throws(() => access.authorizeWrite(reads, target), /not authorized to write/);
});

test("a dropped user loses all access, including through open handles", async () => {
  const { access, ask, caller } = await setUp();
  access.requireCredentials();
  const rd = caller("rd:x");
  await ask("DROP USER rd");
  assert.equal(access.sees(rd, "db"), false);
});

test("CREATE BINDING also needs permission to subscribe to its topic", async () => {
  const { access, users, caller, refusal } = await setUp();
  access.requireCredentials();
  const names = { isCommand: () => true, isCategory: () => true };
  const ad = caller("ad:x");
  const create = "CREATE BINDING b ON db FROM TOPIC pay INTO m";
  const needed = "the right to subscribe to topic pay";
  const rows: readonly (readonly [user: string, rules: string, refused: string])[] = [
    ["default", "+@all", ""],
    ["default", "resetpass", needed],
    ["ad", "+@event ~mail*", needed],
    ["ad", "~pay", ""],
    ["ad", "-event.subscribe", needed],
    ["ad", "+event.subscribe resetnamespaces", needed],
    ["default", "nopass", ""],
  ];
  for (const [user, rules, refused] of rows) {
    await users.change(user, rules.split(" "), names);
    assert.equal(refusal(ad, create), refused, rules);
    assert.equal(refusal(ad, "DROP BINDING b ON db"), "", rules);
  }
});

test("CREATE RULES also needs permission to publish to its topic", async () => {
  const { access, users, caller, refusal, ask } = await setUp();
  access.requireCredentials();
  const names = { isCommand: () => true, isCategory: () => true };
  await ask("GRANT ALL ON db TO rd");
  await users.change("default", ["resetpass"], names);
  const create = "CREATE RULES r ON db TO TOPIC pay AS ''";
  for (const user of ["ad", "rd"]) {
    await users.change(user, ["+@event", "%R~pay"], names);
    assert.equal(refusal(caller(`${user}:x`), create), "the right to publish to topic pay");
    await users.change(user, ["%W~pay"], names);
    assert.equal(refusal(caller(`${user}:x`), create), "");
  }
});
