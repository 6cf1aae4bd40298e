import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";
import { until } from "../../../test/support/until.ts";

test("transactions, WATCH and namespaces work across HTTP and the connection", async (t) => {
  const { script, output } = await shellFixture(t);
  const lines = [
    "NAMESPACE CREATE shop",
    "NAMESPACE USE shop",
    "SET a 1",
    "BEGIN",
    "INCR a",
    "ROLLBACK",
    "WATCH a",
    "MULTI",
    "INCR a",
    "EXEC",
    String.raw`SET b "\xff"`,
    "GET b",
    "publish mail m1 x",
  ];
  const { stdout, status } = await script(lines.join("\n"), "--json");
  const replies = stdout.split("\n").slice(3, -2).join(" ");
  assert.deepEqual(
    [replies, status],
    ['"OK" 2 "OK" "OK" "OK" "QUEUED" [2] "OK" {"base64":"/w=="}', 0],
  );
  assert.equal(await output("topics"), "");
  assert.match(await output("topics --namespace shop"), /^mail\t/);
});

test("no command that seems part of a transaction runs outside of it", async (t) => {
  const { prompt, output } = await shellFixture(t);
  const shell = await prompt();
  await shell.enter("BEGIN");
  assert.match(shell.text, /global \(BEGIN\)> $/);
  assert.match(await shell.enter("publish mail a"), /^publish would not be part of the BEGIN/);
  assert.match(await shell.enter("CREATE DATABASE a;"), /^InfluxQL would not be part/);
  assert.match(await shell.enter("NAMESPACE USE global"), /^End the BEGIN before/);
  const id = (await shell.enter("CLIENT ID")).replace("(integer) ", "");
  await output(["shell", "-c", `CLIENT KILL ID ${id}`]);
  assert.match(await shell.enter("SET a 1"), /The transaction has ended with its connection/);
  assert.equal(await shell.enter("GET a"), "(nil)");
  assert.equal(await shell.enter("BEGIN"), "OK");
});

test("Ctrl-C ends a subscription or a blocking command, but not the shell", async (t) => {
  const { prompt, output } = await shellFixture(t);
  const shell = await prompt();
  await shell.type("SUBSCRIBE news\r", /subscribe {2}news {2}1\n/);
  await output(["shell", "-c", String.raw`PUBLISH news "hi\x1b[2J"`]);
  await shell.waitForOutput(/message {2}news {2}hi\\x1b\[2J\n/);
  await shell.type("\x03", /> $/);
  shell.stdin.write("ZWATCH k\r");
  const clients = () => output(["shell", "-c", "INFO clients"]);
  await until(async () => (await clients()).includes("blocked_clients:1"));
  await shell.type("\x03", /> $/);
  assert.equal(await shell.enter("PING"), "PONG");
});

test("AUTH changes the user for all requests, and a failed AUTH changes nothing", async (t) => {
  const { prompt } = await shellFixture(t);
  const shell = await prompt();
  await shell.enter("NAMESPACE CREATE team");
  await shell.enter("ACL SETUSER ann on >secret +@all ~* home:team");
  assert.doesNotMatch(await shell.enter("AUTH ann wrong"), /^OK/);
  assert.equal(await shell.enter("ACL WHOAMI"), "default");
  assert.equal(await shell.enter("AUTH ann secret"), "OK");
  assert.match(shell.text, /team> $/);
  await shell.enter("BEGIN");
  assert.equal(await shell.enter("ACL WHOAMI"), "ann");
});

test("destructive commands ask for confirmation at a terminal, and need --yes in a script", async (t) => {
  const { prompt, script } = await shellFixture(t);
  const shell = await prompt();
  await shell.enter("SET a 1");
  await shell.type("flushall\r", /all namespaces\. Continue\? \[y\/N\] $/);
  assert.equal(await shell.enter(""), "Nothing was done");
  assert.equal((await script("FLUSHDB")).status, 2);
  assert.equal(await shell.enter("GET a"), "1");
  assert.equal((await script("FLUSHDB\nDBSIZE", "--yes")).stdout, "OK\n0\n");
});

test("documents are shown as JSON, and their cursors stay open between commands", async (t) => {
  const { script } = await shellFixture(t);
  const lines = [
    'BUCKET.INSERT b DOCS {"a": 1} {"a": 2}',
    "BUCKET.QUERY b {} LIMIT 1",
    "BUCKET.ADVANCE QUERY 1",
  ];
  const { stdout } = await script(lines.join("\n"), "--output", "table");
  assert.deepEqual(
    stdout.match(/"a": ?\d/g)?.map((text) => text.at(-1)),
    ["1", "2"],
  );
});

test("SELECT applies to the following commands", async (t) => {
  const { script, output } = await shellFixture(t);
  await script(["SELECT 2", "SET a two"].join("\n"));
  assert.match(await output(["shell", "--namespace", "global..db2", "-c", "GET a"]), /two/);
});
