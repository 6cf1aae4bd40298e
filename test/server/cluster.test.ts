/** Tests a real cluster of three server processes and three NATS servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../src/client/connect.ts";
import { BrowserPage } from "../support/browser.ts";
import { failoverFlags, longLeaseFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import type { NodeProcess } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import type { RespConnection } from "../support/resp-connection.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { runCommand } from "../support/server-process.ts";
import { until, untilEqual } from "../support/until.ts";

/** Small sizes force rows to disk, so that the log gets trimmed. */
const small = ["--memtable-size", "64kB", "--series-head-size", "64kB"];
const points = 2_000;

/** Writes points to ten series. */
async function writePoints(node: NodeProcess): Promise<void> {
  const created = await fetch(node.url("/query?q=CREATE+DATABASE+db"), { method: "POST" });
  assert.equal(created.status, 200);
  const lines = Array.from({ length: points }, (_, at) => `m,host=h${at % 10} v=${at} ${at + 1}`);
  const body = lines.join("\n");
  const { status } = await fetch(node.url("/write?db=db"), { method: "POST", body });
  assert.equal(status, 204);
}

async function countPoints(node: NodeProcess, more = ""): Promise<unknown> {
  const answer = await fetch(node.url(`/query?db=db&q=SELECT+count(v)+FROM+m${more}`));
  const { results } = (await answer.json()) as {
    results: { series?: { values: unknown[][] }[] }[];
  };
  return results[0]?.series?.[0]?.values[0]?.[1];
}

/** Writes until the start of the log has been trimmed. */
async function trimLog(node: NodeProcess, connection: RespConnection): Promise<void> {
  const large = "x".repeat(8_000);
  await until(async () => {
    for (let writes = 0; writes < 10; writes++) {
      connection.ask(["SET", "large", large]);
      await connection.expect("+OK\r\n");
    }
    const answer = await fetch(node.url("/api/v1/stats"));
    const { logFirstIndex } = (await answer.json()) as { readonly logFirstIndex: number };
    return logFirstIndex > 1;
  });
}

test("another node takes over when the leader is killed or paused", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const flags = [...small, ...failoverFlags];
  const cluster = await ServerCluster.start(await openNatsAccount(program), { flags });
  t.after(() => cluster.close());

  const first = await cluster.settled();
  const toFirst = await first.connect();
  for (let value = 1; value <= 300; value++) {
    toFirst.ask(`SET k ${value}`, `SET k${value} x`);
    await toFirst.expect("+OK\r\n+OK\r\n");
  }
  await writePoints(first);
  const [follower] = cluster.followers(first) as [NodeProcess];
  const page = new BrowserPage(follower.url(""));
  const { expiresAt } = (await page.logIn("default", "")).json();
  const session = (await page.ask("GET /session")).json();
  assert.deepEqual([session["node"], session["expiresAt"]], [follower.name, expiresAt]);
  assert.equal(await page.status("POST /api/v1/topics/t/pause"), 200);
  // Trim while all nodes are up, because the log is retained for a node with nothing on disk.
  await trimLog(first, toFirst);
  await first.stop("SIGKILL");
  // The node returns with an empty disk and must copy the rows that were trimmed from the log.
  await first.loseDisk();

  const second = await cluster.leader();
  const toSecond = await second.connect();
  toSecond.ask("GET k", "DBSIZE", "SET k old");
  await toSecond.expect("$3\r\n300\r\n:302\r\n+OK\r\n");
  assert.equal(await countPoints(second), points);
  const moved = page.openTab({}, second.url(""));
  assert.equal((await moved.ask("GET /session")).json()["expiresAt"], expiresAt);
  assert.match((await moved.ask("GET /api/v1/changes")).text, /"paused the topic"/);

  second.signal("SIGSTOP");
  const third = await cluster.leader(second);
  const toThird = await third.connect();
  toThird.ask("GET k", "SET k new");
  await toThird.expect("$3\r\nold\r\n+OK\r\n");
  // The command is already in the socket when the process resumes.
  toSecond.ask("GET k");
  second.signal("SIGCONT");
  await toSecond.closed;
  assert.match(toSecond.received, /^(-TRYAGAIN .*\r\n)?$/);

  // Start this node only now, so that it cannot become the leader until it is the last one.
  await first.start();
  await cluster.until(() => first.role === "following");
  assert.deepEqual(
    first.roles.map(({ role }) => role),
    ["joining", "following"],
  );
  await cluster.settled();
  for (const node of [third, second]) {
    const ended = await node.stop();
    assert.equal(ended.code, 0, ended.stderr);
  }
  const last = await cluster.leader();
  assert.equal(last, first);
  const toLast = await last.connect();
  toLast.ask("GET k", "DBSIZE");
  await toLast.expect("$3\r\nnew\r\n:302\r\n");
  assert.equal(await countPoints(last), points);
});

test("a follower forwards the requests that it cannot serve", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await ServerCluster.start(await openNatsAccount(program), {
    flags: longLeaseFlags,
  });
  t.after(() => cluster.close());
  const leader = await cluster.settled();
  const [follower] = cluster.followers(leader) as [NodeProcess];

  // A second node with the same name would interfere with the first.
  const servers = cluster.nats.addresses.join(",");
  const place = ["--data-dir", `${cluster.directory}/twice`, "--resp-addr", ":0"];
  const off = ["--grpc-addr", "off", "--http-addr", "off"];
  const twice = ["--cluster", servers, "--node-id", follower.name, ...place, ...off];
  const refused = await runCommand(["serve", ...twice, ...longLeaseFlags]);
  assert.equal(refused.code, 2);
  assert.match(refused.stderr, /^cronosdb: Node n\d is already running: .*--node-id\n$/m);

  // A connection keeps its state when it is forwarded.
  const moving = await follower.connect();
  moving.ask("CLIENT SETNAME me", "PING", "SET k 1", "CLIENT GETNAME", "GET k");
  await moving.expect("+OK\r\n+PONG\r\n+OK\r\n$2\r\nme\r\n$1\r\n1\r\n");
  moving.ask("WAIT 2 60000");
  await moving.expect(":2\r\n");

  // Stale reads are served locally, and Redis Cluster clients are redirected to the leader.
  const reading = await follower.connect();
  await reading.check("READONLY", "+OK\r\n");
  // The follower has the record, but limits how often it refreshes its visible state.
  await until(async () => {
    reading.ask("DBSIZE");
    return (await reading.line()) === ":1";
  });
  reading.ask("GET k", "SET k 2");
  await reading.expect("$1\r\n1\r\n");
  const moved = await reading.line();
  assert.ok(/^-MOVED \d+ /.test(moved) && moved.endsWith(` 127.0.0.1:${leader.ports.resp}`), moved);
  reading.ask("ROLE");
  await reading.match(/^\*5\r\n\$5\r\nslave\r\n/);

  await writePoints(follower);
  assert.equal(await countPoints(follower), points);
  await untilEqual(() => countPoints(follower, "&stale=true"), points);

  // Events go through both nodes.
  const db = await connect(follower.ready.grpc);
  const events = db.events.subscribe({ topic: "t", group: "g" })[Symbol.asyncIterator]();
  const next = events.next();
  await db.events.publish({ id: "a", topic: "t", payload: "x", at: Date.now() });
  const { value: event } = await next;
  assert.equal(event?.id, "a");
  await event?.ack();
  await events.return?.();
  await db.close();

  // The HTTP event stream is forwarded too.
  const abort = new AbortController();
  const url = follower.url("/api/v1/topics/t/subscribe?group=h");
  const stream = await fetch(url, { signal: abort.signal });
  assert.equal(stream.status, 200, await (stream.status === 200 ? "" : stream.text()));
  abort.abort();

  // A leader change closes connections, and new connections wait until it is complete.
  const others = cluster.followers(leader);
  const ending = leader.stop();
  await cluster.until(() => others.some(({ role = "following" }) => role !== "following"));
  await Promise.all(
    others.map(async (node) => {
      const waiting = await node.connect();
      waiting.ask("SET k 3", "GET k");
      await waiting.expect("+OK\r\n$1\r\n3\r\n");
    }),
  );
  assert.equal((await ending).code, 0);
});
