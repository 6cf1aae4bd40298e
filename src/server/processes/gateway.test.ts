/**
 * Connections are assigned round-robin, so one of two consecutive connections reaches a gateway.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { ServerProcess } from "../../../test/support/server-process.ts";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { must } from "../../base/assert.ts";

/** Returns an HTTP client that sends all requests over one connection. */
function httpClient(t: TestContext, server: ServerProcess) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.after(() => agent.destroy());
  return (path: string, body?: string | object, headers: Record<string, string> = {}) => {
    const type = typeof body === "object" ? { "content-type": "application/json" } : {};
    const options = {
      agent,
      method: body === undefined ? "GET" : "POST",
      headers: { ...type, ...headers },
    };
    return new Promise<string>((resolve, reject) => {
      const sent = request(server.url(path), options, async (answer) => {
        resolve(`${answer.statusCode} ${Buffer.concat(await answer.toArray())}`);
      });
      const end = () => sent.end(typeof body === "object" ? JSON.stringify(body) : body);
      sent.on("error", reject).on("continue", end);
      if (headers["expect"] === undefined) end();
    });
  };
}

test("all processes serve HTTP alike, with one set of users, keys and metrics", async (t) => {
  const servers = shardedServers(t);
  const server = await servers.start(["--processes", "2"]);
  const clients = [httpClient(t, server), httpClient(t, server)];
  const resp = await servers.connect(server);
  await resp("ACL", "SETUSER", "ann", "on", ">secret", "~mine", "+@all");
  const asAnn = { authorization: `Basic ${btoa("ann:secret")}` };
  for (const [n, ask] of clients.entries()) {
    const event = { id: `e${n}`, payload: "x" };
    const form = { "content-type": "application/x-www-form-urlencoded", expect: "100-continue" };
    assert.match(await ask("/query", "q=CREATE+DATABASE+db", form), /^200/);
    assert.match(await ask("/write?db=db", `m v=1 ${n}`), /^204/);
    assert.match(await ask("/write?db=db", "m v="), /^400 .*unable to parse/);
    assert.match(await ask("/write?db=none", "m v=1"), /^404 .*database not found/);
    assert.match(await ask("/api/v1/topics/t/events", event), /^201/);
    assert.match(await ask("/api/v1/topics/t/events", { id: 5 }), /^400/);
    assert.match(await ask("/api/v1/topics/t/events", event, asAnn), /^403/);
    assert.match(await ask("/api/v1/topics/mine/events", event, asAnn), /^201/);
    await ask("/api/v1/shards/move", { shard: 1, topic: "mine" });
    assert.match(await ask(`/api/v1/topics/t/events/e${n}`), /^200/);
    assert.match(await ask("/api/v1/deliveries/none/ack", {}), /^404 .*Delivery is unknown/);
    assert.match(await ask("/api/v1/deliveries/none/akc", {}), /^404/);
    assert.match(await ask("/query?db=db&q=SELECT+count(v)+FROM+m"), RegExp(`,${n + 1}]]`));
  }
  for (const ask of clients) {
    assert.match(await ask("/metrics"), /path="\/write",status="204"} 2$/m);
    assert.match(
      await ask("/api/v1/server"),
      /"shards":\[{"shard":0,.*{"shard":1,"budget":{"bytes"/,
    );
    assert.match(await ask("/api/v1/server"), /"connections":{"grpc":0,"http":2,/);
  }

  const meta = must(server.shards[0]).pid;
  process.kill(meta, "SIGSTOP");
  const pair = [httpClient(t, server), httpClient(t, server)];
  const front = await Promise.race(pair.map((ask) => ask("/health").then(() => ask)));
  const late = [0, 1, 2, 3].map(() => httpClient(t, server)("/api/v1/topics/t"));
  assert.match(await front("/health"), /^200 OK/);
  assert.match(await front("/health/ready"), /^503 .*Shard 0 does not answer/);
  const ready = server.logged('"shard":0,"process"');
  process.kill(meta, "SIGKILL");
  for (const answer of await Promise.all(late)) assert.match(answer, /^200 /);
  assert.match(await front("/api/v1/topics/t/events", { id: "e0", payload: "x" }), /^200 /);
  await ready;
  assert.match(await front("/health/ready"), /^200 /);

  // This request's body never ends.
  const stalled = connect(Number(new URL(server.url("")).port)).on("error", () => {});
  t.after(() => stalled.destroy());
  const head = "content-type: application/json\r\ncontent-length: 99\r\nexpect: 100-continue";
  stalled.write(`POST /api/v1/topics/t/events HTTP/1.1\r\nhost: localhost\r\n${head}\r\n\r\n{`);
  await once(stalled, "data");
  assert.equal((await server.stop()).code, 0);
});
