/** Performs each console action on data and users once, and checks its effect. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Browser } from "playwright-core";
import type { ShardingStatus } from "../../src/sharding/shard-admin-service.ts";
import { untilEqual } from "../support/until.ts";
import { consoleServer } from "./console-server.ts";
import type { ConsoleServer } from "./console-server.ts";
import { skipWithoutBrowser, startBrowser } from "./console-driver.ts";

describe("console actions on data", { skip: skipWithoutBrowser }, () => {
  let browser: Browser;
  let own: ConsoleServer;
  before(async () => (own = await consoleServer((browser = await startBrowser()))));
  after(() => own.stop().finally(() => browser.close()));

  const editor = () => own.visitor.page.getByRole("textbox", { name: "Query" });
  const run = async (text: string): Promise<void> => {
    await editor().fill(text);
    await editor().press("Control+Enter");
  };
  const databases = async () =>
    (await own.db.series("home").query("SHOW DATABASES"))[0]?.rows.map(({ name }) => name) ?? [];

  test("the Alerts page shows firing alerts and failing rules", async (t) => {
    const { visitor, db } = own;
    const series = db.series("plant");
    await series.createDatabase();
    t.after(() => series.query("DROP DATABASE plant"));
    await series.write("boiler,room=hall value=95");
    const annotations = { summary: "{{ $value }} degrees" };
    await series.rules.set({ name: "Hot", query: "boiler > 90", topic: "alerts", annotations });
    await series.rules.set({ name: "Broken", query: "SELECT v FROM gone.m", topic: "alerts" });
    await visitor.open("alerts?db=plant");
    await visitor.sees("room: hall · summary: 95 degrees");
    await visitor.sees(/retention policy not found/);
  });

  test("a query is autocompleted, its error is underlined, and its chart follows new points", async () => {
    const { visitor, db } = own;
    const { page } = visitor;
    await visitor.open("series");
    await run("CREATE DATABASE home");
    await untilEqual(databases, ["home"]);
    await db.series("home").write(`climate,room=hall temperature=20 ${Date.now() - 5000}000000`);
    await visitor.open("series?db=home");
    await editor().fill("SELECT temperature FROM ");
    await editor().pressSequentially("cli");
    await page.getByRole("option", { name: /climate/ }).click();
    await editor().pressSequentially(" WHERE $range LIMTI 5");
    await visitor.press("Run");
    await page.locator(".wrong", { hasText: "LIMTI" }).waitFor();
    await run("SELECT temperature FROM climate WHERE $range");
    await visitor.sees("1 series, 1 row,");
    const streaming = page.waitForResponse(/stream=sse/);
    await visitor.press("Live");
    await streaming;
    await db.series("home").write("climate,room=hall temperature=23.5");
    await visitor.sees("1 series, 2 rows,");
    assert.match(String(await visitor.download()), /,23\.5\]/);
    await visitor.press("Live");
    await visitor.press("Explain");
    await visitor.sees(/execution_time/);
    await editor().press("Control+ArrowDown");
    await editor().press("Control+ArrowUp");
    await page.locator(".cm-line", { hasText: "LIMTI" }).waitFor();
  });

  test("the editor also runs PromQL, underlines its errors, and repeats it while live", async () => {
    const { visitor, db } = own;
    await db.series("home").write(`climate,room=attic wind=2 ${Date.now() - 60_000}000000`);
    await visitor.open("series?db=home");
    await run("sum(rtae(climate_wind[$step]))");
    await visitor.page.locator(".wrong", { hasText: "rtae" }).waitFor();
    await run("max by (room) (climate_wind)");
    await visitor.sees("1 series,");
    await visitor.page.getByLabel("Line chart of the result").waitFor();
    await visitor.press("Live");
    await db.series("home").write("climate,room=hall wind=3");
    await visitor.sees("2 series,");
  });

  test("a link never runs a modifying statement, and DROP asks for confirmation", async () => {
    const { visitor, db } = own;
    await db.series("spare").createDatabase();
    await visitor.open("series?db=spare#q=DROP+DATABASE+spare");
    await visitor.sees("No measurement.");
    assert.ok((await databases()).includes("spare"));
    await visitor.press("Run");
    await visitor.complete("Run it");
    assert.ok(!(await databases()).includes("spare"));
  });

  test("a running query can be killed", async () => {
    const { visitor, server, db } = own;
    await db.series("slow").createDatabase();
    await db.series("slow").write("m v=1 0");
    // The query keeps running because its million rows are never read.
    const windows = "WHERE time >= 0 AND time < 900000s GROUP BY time(1s)";
    const q = `SELECT mean(v) AS "${"v".repeat(2000)}" FROM m ${windows}`;
    const response = await fetch(
      server.url(
        `/query?${new URLSearchParams({ db: "slow", q, chunked: "true", chunk_size: "10" })}`,
      ),
    );
    await visitor.open("queries");
    await visitor.page
      .getByRole("row", { name: /SELECT mean/ })
      .getByRole("checkbox")
      .check();
    await visitor.key("Delete", "kill");
    await visitor.sees("Killed 1 query");
    assert.match((await response.text()).slice(-300), /interrupted/);
  });

  test("keys are set, given an expiry and deleted, individually or by prefix", async () => {
    const { visitor, db, command } = own;
    await visitor.open("keys");
    await visitor.press("New key");
    await visitor.complete("Save", { Key: "user:ann", Value: "one\ntwo" });
    await visitor.key("t", "expiry");
    await visitor.complete("Set expiry", { Expires: "2090-01-01T00:00Z" });
    await visitor.press("Edit…");
    await visitor.complete("Save", { Value: "three\nfour" });
    assert.deepEqual(
      [await command("GET", "user:ann"), await command("PEXPIRETIME", "user:ann")],
      ["three\nfour", Date.UTC(2090, 0, 1)],
    );
    await visitor.press("Delete…");
    await visitor.complete("Delete the key");
    assert.equal(await command("EXISTS", "user:ann"), 0);

    await db.keys.set(new Uint8Array([0x62, 0xff]), new Uint8Array([0xfe, 0x0d]));
    await command("MSET", "tmp:1", 1, "tmp:a:2", 2, "tmq", 3);
    await visitor.open("keys");
    await visitor.follow(String.raw`b\xff`);
    await visitor.sees("fe 0d");
    await visitor.follow("tmp:…");
    await visitor.press("Delete by prefix…");
    await visitor.complete("Delete 2 keys");
    await untilEqual(() => command("KEYS", "tm*"), ["tmq"]);
    await visitor.sees(/No key begins with/);
  });

  test("a namespace is made a cache", async () => {
    const { visitor, db } = own;
    await visitor.open("keys");
    await visitor.press("Cache settings…");
    await visitor.complete("Save", { "Size in MB": "2" });
    await visitor.sees(/of 2(\.0)? MB used, noeviction, 0 keys evicted/);
    assert.equal((await db.namespaces.getCache("global")).maxBytes, 2 * 1024 * 1024);
    await db.namespaces.setCache("global", { maxBytes: 0 });
  });

  test("fields of a hash and pairs of the map are set and deleted", async () => {
    const { visitor, command } = own;
    await command("HSET", "h", "a", 1);
    await visitor.open("keys?prefix=h");
    await visitor.press("Set a field");
    await visitor.complete("Save", { Field: "b", Value: "2" });
    await visitor.press("Delete a");
    await visitor.complete("Delete the field");
    assert.deepEqual(await command("HGETALL", "h"), { b: "2" });
    for (const key of ["a", "c", "d"]) await command("ZSET", key, "old");
    await visitor.open("maps?from=c&order=down");
    await visitor.press("Set a key");
    await visitor.complete("Save", { Key: "b", Value: "new" });
    await visitor.press("Edit c");
    await visitor.complete("Save", { Value: "edited" });
    await visitor.press("Delete a");
    await visitor.complete("Delete the key");
    assert.deepEqual(await command("ZGETRANGE", "*", "*"), [
      ["b", "new"],
      ["c", "edited"],
      ["d", "old"],
    ]);
    const firstCells = visitor.page.locator("tbody td:first-child");
    await untilEqual(() => firstCells.allInnerTexts(), ["c", "b"]);
  });

  test("lists, sets, sorted sets and streams are paged through and deleted", async () => {
    const { visitor, command } = own;
    const fill = `for i = 1, 130 do
      redis.call('RPUSH', 'c-list', i) redis.call('SADD', 'c-set', 'm' .. i)
      redis.call('ZADD', 'c-zset', i == 1 and '-inf' or i / 2, string.rep('m', i) .. i)
      redis.call('XADD', 'c-stream', '0-' .. i, 'n', i)
    end`;
    await command("EVAL", fill, 0);
    for (const [key, title, text, removal] of [
      ["c-zset", "Members", /-inf/i, ["m1", "member", "ZCARD"]],
      ["c-stream", "Entries", /\{"n": "1"\}/, ["0-1", "entry", "XLEN"]],
      ["c-set", "Members", /130 members/, ["m130", "member", "SCARD"]],
      ["c-list", "Elements", /130 elements/],
    ] as const) {
      await visitor.open(`keys?prefix=c-&key=${key}`);
      await visitor.sees(text);
      const rows = visitor.page.getByRole("table", { name: title }).locator("tbody tr");
      await rows.nth(99).scrollIntoViewIfNeeded();
      await untilEqual(() => rows.count(), 130);
      if (removal !== undefined) {
        await visitor.press(`Delete ${removal[0]}`);
        await visitor.complete(`Delete the ${removal[1]}`);
        assert.equal(await command(removal[2], key), 129);
      }
      await visitor.press("Delete…");
      await visitor.complete("Delete the key");
      assert.equal(await command("EXISTS", key), 0);
    }
  });

  test("a document is inserted, found, edited without rounding, indexed and deleted", async () => {
    const { visitor, db, server } = own;
    const stored = async () => (await fetch(server.url("/api/v1/buckets/people/documents"))).text();
    await visitor.open("documents");
    await visitor.press("New document");
    await visitor.complete("Insert", {
      Bucket: "people",
      Document: '{"_id": 1, "big": 9007199254740993, "age": 30}',
    });
    await visitor.press("Edit…");
    const field = visitor.page.getByRole("dialog").getByLabel("Document");
    await visitor.complete("Save", {
      Document: (await field.inputValue()).replace('"age": 30', '"age": 31'),
    });
    assert.match(await stored(), /9007199254740993.*"age":31/);
    await db.bucket("people").insert({ _id: 2, age: 7 });
    await visitor.open("documents?bucket=people&filter=age<10");
    assert.equal(String(await visitor.download()), '{"_id":2,"age":7}\n');
    await visitor.follow("2");
    await visitor.press("Delete…");
    await visitor.complete("Delete the document");
    assert.doesNotMatch(await stored(), /"_id":2/);
    await visitor.follow("Indexes");
    await visitor.press("New index");
    await visitor.complete("Build the index", { Fields: "-age" });
    const indexes = async () => (await db.bucket("people").listIndexes()).map(({ name }) => name);
    await untilEqual(indexes, ["age_-1"]);
    await visitor.press("Drop age_-1");
    await visitor.complete("Drop the index");
    assert.deepEqual(await indexes(), []);
  });

  test("a user is created, checked, changed and deleted, and an API key is shown once", async () => {
    const { visitor, db, command } = own;
    const ann = async () =>
      (await command("ACL", "GETUSER", "ann")) as Readonly<Record<string, unknown>> | null;
    await db.series("home").createDatabase();
    await visitor.open("users?db=home");
    await visitor.sees("This server has no password");
    await visitor.press("New user");
    await visitor.complete("Create the user", { Name: "ann", Password: "first" });
    await visitor.follow("ann");
    await visitor.page.getByLabel("Target").fill("mail");
    await visitor.sees("No.");
    await visitor.press("Edit rules…");
    await visitor.complete("Save rules", { Rules: "+@event ~mail ns:global" });
    await visitor.sees("Yes.");
    const old = await ann();
    await visitor.press("New password…");
    await visitor.complete("Set the password", { Password: "second", "Repeat password": "second" });
    assert.notDeepEqual((await ann())?.["passwords"], old?.["passwords"]);
    await visitor.press("Turn off");
    await untilEqual(async () => (await ann())?.["flags"], ["off"]);
    await visitor.press("Delete…");
    await visitor.complete("Delete the user", { "Type ann": "ann" });
    assert.equal(await ann(), null);

    await visitor.press("New API key");
    await visitor.submit("Create the key", { Name: "sensor" });
    await visitor.sees("It will not be shown again");
    const keys = async () => (await db.series("home").keys.list()).map(({ name }) => name);
    assert.deepEqual(await keys(), ["sensor"]);
    await visitor.press("Close");
    await visitor.press("Revoke sensor");
    await visitor.complete("Revoke the key");
    assert.deepEqual(await keys(), []);
  });

  test("nodes show their zones and shards, and shards show their lagging replicas", async () => {
    const { page } = own.visitor;
    const about = { index: 1, role: "following", addresses: {}, recordsBehind: 0, lagMs: 0 };
    const nodes = ["n1", "n2", "n3"].map((name) => ({ ...about, name }));
    const shard = { shard: 0, isUp: true, slots: 1, plannedSlots: 1, topics: 0, followers: [] };
    const shards = [shard, { ...shard, shard: 1, holders: ["n1", "n3"], behind: ["n3"] }];
    const placed = { replicas: 2, zones: [{ node: "n3", zone: "rack3" }], shards };
    const status: ShardingStatus = { ...placed, isMoving: false, drainedNodes: [] };
    const view = { node: "n1", leader: "n1", epoch: 1, leaseAgeMs: 0, nodes };
    await page.route(/\/api\/v1\/cluster$/, (route) => route.fulfill({ json: view }));
    await page.route(/\/api\/v1\/shards$/, (route) => route.fulfill({ json: status }));
    await own.visitor.open("nodes");
    await own.visitor.sees("all nodes");
    await page.locator(".bad", { hasText: "n1, n3 (behind)" }).waitFor();
    await page.getByRole("row", { name: /n3.* rack3 0, 1/ }).waitFor();
    assert.equal(await page.getByRole("cell", { name: "0, 1", exact: true }).count(), 2);
    await page.unrouteAll();
  });

  test("the memory budget and the unused space are shown, and the files are compacted", async () => {
    const { visitor } = own;
    await visitor.open("nodes");
    await visitor.sees("Memory budget");
    await visitor.sees(/\d\sMB heap/);
    await visitor.sees("Unused space");
    await visitor.press("Compact…");
    await visitor.complete("Compact");
    await visitor.sees(/The files went from|The compaction has started/);
  });

  test("settings are reloaded", async () => {
    await own.visitor.open("nodes");
    await own.visitor.press("Reload settings…");
    await own.visitor.complete("Reload");
    await own.visitor.sees("No setting has changed");
  });
});
