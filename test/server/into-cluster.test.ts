/** Tests converting a standalone database to a cluster, and detaching a node again. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { createClient } from "redis";
import { longLeaseFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { ephemeralPortFlags } from "../support/node-process.ts";
import { freePort, requireServer } from "../support/real-server.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

interface Place {
  /** The path of a data directory. */
  readonly at: (name: string) => string;
  readonly flags: (node: string) => string[];
}

/** The servers started by the current test. */
const servers: ServerProcess[] = [];

async function makePlace(t: TestContext): Promise<Place | undefined> {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return undefined;
  const nats = await openNatsAccount(program);
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-into-"));
  t.after(async () => {
    // Stop the servers first, because a running node keeps writing to its directory.
    await Promise.all(servers.splice(0).map((server) => server.stop("SIGKILL")));
    await nats.stop();
    await rm(directory, { recursive: true, force: true });
  });
  const cluster = ["--cluster", nats.addresses.join(",")];
  const flags = (node: string) => [...cluster, "--node-id", node, ...longLeaseFlags];
  return { at: (name) => join(directory, name), flags };
}

async function serve(dataDir: string, flags: string[] = []) {
  const server = await ServerProcess.start(dataDir, flags);
  servers.push(server);
  return server;
}

/** Waits for leadership. A node is ready earlier, but its takeover closes connections. */
async function leading(node: ServerProcess): Promise<ServerProcess> {
  await node.logged("Node is leading", "ever");
  return node;
}

/** Runs the commands and returns their replies as JSON. */
async function ask(server: ServerProcess, ...commands: readonly string[]): Promise<string[]> {
  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  client.on("error", () => {});
  await client.connect();
  try {
    const answers = [];
    for (const command of commands) answers.push(await client.sendCommand(command.split(" ")));
    return answers.map((answer) => JSON.stringify(answer));
  } finally {
    client.destroy();
  }
}

async function query(server: ServerProcess, text: string): Promise<string> {
  const url = server.url(`/query?db=db&q=${encodeURIComponent(text)}`);
  return (await fetch(url, { method: "POST" })).text();
}

async function fillWith(server: ServerProcess, name: string): Promise<void> {
  await ask(
    server,
    `SET name ${name}`,
    "ZSET z 1",
    "EXPIRE name 100000",
    "EVENT.PUBLISH mail one IN 3600000 later",
    "EVENT.PUBLISH mail two IN 0 now",
    "ACL SETUSER ann on >secret ~* +@all",
  );
  await query(server, "CREATE DATABASE db");
  await query(
    server,
    "CREATE CONTINUOUS QUERY cq ON db BEGIN SELECT mean(v) INTO mean FROM m GROUP BY time(1m) END",
  );
  const url = server.url("/write?db=db");
  assert.equal((await fetch(url, { method: "POST", body: "m,host=a v=1 1000" })).status, 204);
}

/** Writes until the log has been trimmed, so that a joining node must copy the rows. */
async function trimLog(server: ServerProcess): Promise<void> {
  await until(async () => {
    await ask(server, `SET large ${"x".repeat(100_000)}`);
    const answer = await fetch(server.url("/api/v1/stats"));
    return ((await answer.json()) as { readonly logFirstIndex: number }).logFirstIndex > 1;
  });
}

/** Reads everything that fillWith() wrote, and checks that event ids are still deduplicated. */
async function content(server: ServerProcess): Promise<readonly string[]> {
  const [name, sorted, users, first, second] = await ask(
    server,
    "GET name",
    "ZGET z",
    "ACL USERS",
    "EVENT.PUBLISH mail one IN 0 again",
    "EVENT.PUBLISH mail two IN 0 again",
  );
  const isKnown = [first, second].map((answer) => /"duplicate":1/.test(answer ?? ""));
  const points = await query(server, "SELECT v FROM m");
  const queries = await query(server, "SHOW CONTINUOUS QUERIES");
  return [
    `${name} ${sorted} ${users} ${isKnown.join(" ")}`,
    /"values":(.*?\])\]/.exec(points)?.[1] ?? points,
    String(queries.includes("SELECT mean(v) INTO db.autogen.mean")),
  ];
}

function expected(name: string): readonly string[] {
  return [
    `"${name}" "1" ["ann","default"] true true`,
    '[["1970-01-01T00:00:00.000001Z",1]',
    "true",
  ];
}

test("a node is not ready until it has the data", async (t) => {
  const place = await makePlace(t);
  if (place === undefined) return;
  const { at, flags } = place;
  const alone = await serve(at("d1"), ["--memtable-size", "64kB"]);
  await trimLog(alone);
  await alone.stop();
  const first = await leading(await serve(at("d1"), flags("n1")));
  // The frozen leader keeps its long lease, and cannot be copied.
  first.signal("SIGSTOP");
  const second = await serve(at("d2"), flags("n2"));
  const readiness = async (): Promise<string> => {
    // A change of the role closes connections.
    const response = await fetch(second.url("/health/ready")).catch(() => undefined);
    return response === undefined ? "closed" : `${response.status} ${await response.text()}`;
  };
  let answer = "";
  await until(async () => !/closed|no leader|starting/.test((answer = await readiness())));
  assert.match(answer, /^503 .*joining/);
  first.signal("SIGCONT");
  await until(async () => (await readiness()).startsWith("200"));
  await second.logged("Node is following", "ever");
});

test("a standalone database joins a cluster with all its data, and can be detached again", async (t) => {
  const place = await makePlace(t);
  if (place === undefined) return;
  const { at, flags } = place;
  const alone = await serve(at("d1"), ["--memtable-size", "64kB"]);
  await fillWith(alone, "first");
  await trimLog(alone);
  assert.deepEqual(await content(alone), expected("first"));
  // Kill the server, so that the data is only in the log and not in the store.
  await alone.stop("SIGKILL");

  const first = await leading(await serve(at("d1"), flags("n1")));
  assert.deepEqual(await content(first), expected("first"));
  const joining = ServerProcess.start(at("d2"), flags("n2"));
  await ask(first, "SET more 1");
  const second = await joining;
  t.after(() => second.stop("SIGKILL"));
  // The node can only become the leader after it has copied the rows.
  await second.logged("Node is joining", "ever");
  await second.logged("Node is following", "ever");
  assert.equal((await first.stop()).code, 0);
  await leading(second);
  assert.deepEqual(await content(second), expected("first"));

  const other = await serve(at("other"));
  await fillWith(other, "other");
  await other.stop();
  const third = ["--data-dir", at("other"), ...ephemeralPortFlags, ...flags("n3")];
  const refused = await runCommand(["serve", ...third]);
  assert.equal(refused.code, 2);
  assert.match(refused.stderr, /cluster has another database already.*empty --data-dir/);
  assert.deepEqual(await content(await serve(at("other"))), expected("other"));

  await ask(second, "SET more 2");
  const running = await runCommand(["backup", at("d2"), at("copy")]);
  assert.equal(running.code, 2);
  assert.match(running.stderr, /Use the HTTP address/);
  assert.equal((await second.stop()).code, 0);
  const backup = await runCommand(["backup", at("d2"), at("copy")]);
  assert.equal(backup.code, 0, backup.stderr);
  const copy = await serve(at("copy"));
  assert.deepEqual(await content(copy), expected("first"));
  assert.deepEqual(await ask(copy, "GET more"), ['"2"']);

  const plain = await runCommand(["serve", "--data-dir", at("d2"), ...ephemeralPortFlags]);
  assert.equal(plain.code, 2);
  assert.match(plain.stderr, /belongs to a node of a cluster.*--detach/);
  const repair = await runCommand(["repair", at("d2")]);
  assert.equal(repair.code, 1);
  assert.match(repair.stdout, /WOULD BE LOST .*log of the cluster.*--detach/);
  const inspected = await runCommand(["inspect", at("d2")]);
  assert.equal(inspected.code, 0, inspected.stdout);
  assert.match(inspected.stdout, /Log: in the cluster/);
  const reset = await runCommand(["reset-password", at("d2")]);
  assert.match(reset.stderr, /belongs to a node of a cluster/);
  await cp(at("d1"), at("late"), { recursive: true });
  await cp(at("d2"), at("forced"), { recursive: true });
  assert.equal((await runCommand(["repair", at("forced"), "--yes"])).code, 0);
  const forced = await serve(at("forced"));
  assert.deepEqual(await ask(forced, "GET more"), ['"2"']);

  const detached = await serve(at("d2"), ["--detach"]);
  assert.deepEqual(await content(detached), expected("first"));
  assert.deepEqual(await ask(detached, "GET more", "SET more 3"), ['"2"', '"OK"']);
  await detached.stop();
  // The directory is now standalone, regardless of the flags.
  const again = await serve(at("d2"), ["--detach"]);
  assert.deepEqual(await ask(again, "GET more"), ['"3"']);
  await again.stop();

  // The first node was stopped before the last writes.
  const behind = await serve(at("late"), ["--detach"]);
  assert.deepEqual(await ask(behind, "GET more"), ['"1"']);
  const whole = await serve(at("d1"), [...flags("n1"), "--detach"]);
  assert.deepEqual(await ask(whole, "GET more"), ['"2"']);
});

test("when two databases are started concurrently, only one seeds the cluster", async (t) => {
  const place = await makePlace(t);
  if (place === undefined) return;
  const { at, flags } = place;
  const names = ["left", "right"];
  for (const name of names) {
    const alone = await serve(at(name));
    await fillWith(alone, name);
    await alone.stop();
  }
  const started = await Promise.allSettled(names.map((name) => serve(at(name), flags(name))));
  let refusals = 0;
  for (const [index, result] of started.entries()) {
    const name = names[index] ?? "";
    if (result.status === "rejected") {
      assert.match(String(result.reason), /is already the leader|has another database already/);
      refusals++;
    }
    const server = await ("value" in result ? leading(result.value) : serve(at(name)));
    assert.deepEqual(await content(server), expected(name));
  }
  assert.equal(refusals, 1);
});

test("a subscription sends its backlog after the move into a cluster", async (t) => {
  const place = await makePlace(t);
  if (place === undefined) return;
  const { at, flags } = place;
  const received: string[] = [];
  const destination = createServer((request, response) => {
    request.on("data", (chunk: Buffer) => received.push(String(chunk)));
    request.on("end", () => response.writeHead(204).end());
  });
  // Reserve the destination's port. Nothing listens on it until the database has moved.
  const port = await freePort();
  // A small head forces the points into blocks, so only the log has the original writes.
  const small = ["--memtable-size", "64kB", "--series-head-size", "64kB"];
  const alone = await serve(at("d1"), small);
  await query(alone, "CREATE DATABASE db");
  const url = `http://127.0.0.1:${port}`;
  await query(alone, `CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ALL '${url}'`);
  const count = 20_000;
  for (let from = 0; from < count; from += 1_000) {
    const times = Array.from({ length: 1_000 }, (_, each) => from + each + 1);
    const body = times.map((time) => `m v=1 ${time}`).join("\n");
    assert.equal((await fetch(alone.url("/write?db=db"), { method: "POST", body })).status, 204);
  }
  await alone.stop();
  const node = await serve(at("d1"), [...flags("n1"), ...small]);
  await once(destination.listen(port, "127.0.0.1"), "listening");
  t.after(() => void destination.close());
  const lines = (): number =>
    received
      .join("")
      .split("\n")
      .filter((line) => line !== "").length;
  await until(() => lines() >= count, { explain: async () => (await node.stop()).stderr });
  const { stderr } = await node.stop();
  assert.equal(lines(), count, stderr);
});
