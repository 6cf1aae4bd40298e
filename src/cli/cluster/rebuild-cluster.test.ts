/**
 * Tests the steps under "Emergencies" in docs/operations/cluster.md with a real broker that loses
 * its files.
 */
import assert from "node:assert/strict";
import { cp, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { longLeaseFlags } from "../../../test/support/cluster-deadlines.ts";
import { documentedPermissions, natsUsersConfig } from "../../../test/support/nats-permissions.ts";
import { startBroker } from "../../../test/support/one-broker.ts";
import { requireServer } from "../../../test/support/real-server.ts";
import { RespConnection } from "../../../test/support/resp-connection.ts";
import { runCommand, ServerProcess } from "../../../test/support/server-process.ts";
import { waitForStableShards, twoShardFlags } from "../../../test/support/settled-shards.ts";
import { until } from "../../../test/support/until.ts";

async function oneBroker(t: TestContext, program: string, own: readonly string[] = []) {
  // The NATS permissions that the manual lists for nodes and for the rebuild command.
  const permissions = documentedPermissions().replace("$JS.API.INFO", "$JS.API.STREAM.DELETE.*");
  const broker = await startBroker(t, {
    program,
    settings: natsUsersConfig({ node: permissions }),
  });
  const cluster = `node:secret@${broker.address}`;
  const root = await mkdtemp(join(tmpdir(), "cronosdb-rebuild-"));
  const servers: ServerProcess[] = [];
  t.after(async () => {
    await Promise.all(servers.map((server) => server.stop("SIGKILL")));
    await rm(root, { recursive: true, force: true });
  });
  const at = (name: string): string => join(root, name);
  const flags = (node: string) => ["--cluster", cluster, "--node-id", node, ...own];
  const serve = async (directory: string, given: readonly string[] = []) => {
    servers.push(await ServerProcess.start(at(directory), given));
    return servers.at(-1) as ServerProcess;
  };
  const start = async (node: string, role: string, directory = node) => {
    const server = await serve(directory, [...flags(node), ...longLeaseFlags]);
    await server.logged(`Node is ${role}`, "ever");
    return server;
  };
  const command = (words: string, node: string, ...more: string[]) => {
    return runCommand([...words.split(" "), "--data-dir", at(node), ...flags(node), ...more]);
  };
  return { broker, at, flags, serve, start, command };
}

async function check(server: ServerProcess, command: string, expected: string): Promise<void> {
  const client = await RespConnection.open(server.respPort);
  await client.check(command, `${expected}\r\n`).finally(() => client.close());
}

const remove = (path: string) => rm(path, { recursive: true });

test("a node with records that the broker has lost keeps them, and is copied again", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { broker, at, flags, serve, start, command } = await oneBroker(t, program);
  let n2 = await start("n2", "leading");
  await check(n2, "SET kept 1", "+OK");
  await n2.stop();
  await cp(at("n2"), at("n1"), { recursive: true });
  await broker.restart((store) => cp(store, at("older"), { recursive: true }));
  n2 = await start("n2", "leading");
  await check(n2, "SET lost 1", "+OK");
  await n2.stop();
  await broker.restart(async (store) => {
    await remove(store);
    await cp(at("older"), store, { recursive: true });
  });

  const n1 = await start("n1", "leading");
  await check(n1, "SET new 1", "+OK");
  const refused = await command("cluster rebuild", "n2", "--yes");
  assert.match(refused.stderr, /The cluster has a leader: stop all nodes first/);
  await check(n1, "SET new 1", "+OK");
  const detaching = serve("n2", ["--detach", ...flags("n2")]);
  await assert.rejects(detaching, /has records that the NATS servers have lost.*repair --yes/);
  n2 = await start("n2", "diverged");
  await n2.logged("the NATS servers have lost writes. The node keeps its rows in", "ever");
  await until(async () => {
    const view = await (await fetch(n1.url("/api/v1/cluster"))).text();
    return view.includes('"role":"following"');
  });
  const verified = await runCommand(["cluster", "verify", n2.url("")]);
  assert.match(verified.stdout, /^All nodes have the same \d+ rows\n$/, verified.stderr);
  await n1.stop();
  await n2.logged("Node is leading", "ever");
  await check(n2, "EXISTS kept new", ":2");
  await check(n2, "EXISTS lost", ":0");

  const [aside = ""] = (await readdir(at("n2"))).filter((name) => name.startsWith("diverged-"));
  assert.equal((await runCommand(["repair", "--yes", at(`n2/${aside}`)])).code, 0);
  await check(await serve(`n2/${aside}`), "EXISTS kept lost new", ":2");
});

test("a killed node is the last copy of a lost log, and rebuilds the cluster", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { broker, at, start, command } = await oneBroker(t, program);
  const first = await start("n1", "leading");
  await check(first, "SET key 1", "+OK");
  // The file is written before each flush, so the second change shows that the first has ended.
  const history = () => readFile(at("n1/history"), "utf8").catch(() => "");
  for (const key of ["second", "third"]) {
    const before = await history();
    await check(first, `SET ${key} 1`, "+OK");
    await until(async () => (await history()) !== before);
  }
  await first.stop("SIGKILL");
  assert.match((await command("cluster rebuild", "n1")).stderr, /have all records.*as usual/);
  await broker.restart(remove);

  // The streams are recreated within a minute, so their creation time does not reveal that they are
  // new.
  const other = await start("n2", "leading");
  await other.stop();
  await assert.rejects(start("n1", "diverged"), /another log .* may be the last copy: keep it/);

  const foreseen = await command("cluster rebuild", "n1");
  assert.match(foreseen.stdout, /^WOULD BE LOST Stream cronosdb-log-0$/m, foreseen.stderr);
  const rebuilt = await command("cluster rebuild", "n1", "--yes");
  assert.match(rebuilt.stdout, /Start this node first/, rebuilt.stderr);
  const n1 = await start("n1", "leading");
  await check(n1, "EXISTS key", ":1");
  const n2 = await start("n2", "following", "n2-new");
  await until(async () => (await runCommand(["cluster", "verify", n2.url("")])).code === 0);
});

test("a killed node with two shards rebuilds the cluster", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { broker, at, start, command } = await oneBroker(t, program, twoShardFlags);
  const keys = Array.from({ length: 20 }, (_, n) => `key${n}`);
  const setAll = `MSET ${keys.join(" 1 ")} 1`;
  const first = await start("n1", "leading");
  await waitForStableShards(first, 0);
  await check(first, setAll, "+OK");
  // The file is written before each flush, so its second change shows that the first flush has
  // ended.
  const files = ["n1/history", "n1/shards/1/history"].map(at);
  const histories = () => Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  for (let flushes = 0; flushes < 2; flushes++) {
    const before = await histories();
    await check(first, setAll, "+OK");
    await until(async () => (await histories()).every((text, shard) => text !== before[shard]));
  }
  await first.stop("SIGKILL");
  // Shard 0 alone would be no reason to rebuild.
  await broker.restart((store) => remove(join(store, "$G/streams/cronosdb-log-1")));

  const rebuilt = await command("cluster rebuild", "n1", "--yes");
  assert.match(rebuilt.stdout, /^REMOVED Stream cronosdb-log-1-lease$/m, rebuilt.stderr);
  const n1 = await start("n1", "leading");
  await start("n2", "following", "n2-new");
  await waitForStableShards(n1, 1);
  await check(n1, `EXISTS ${keys.join(" ")}`, `:${keys.length}`);
  await check(n1, setAll, "+OK");
  const verified = await runCommand(["cluster", "verify", n1.url("")]);
  assert.equal(verified.code, 0, verified.stdout + verified.stderr);
});
