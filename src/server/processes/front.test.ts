/** Each connection goes to the next process, so one of two in a row is served by a front. */
import assert from "node:assert/strict";
import { Agent, request } from "node:http";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { ServerProcess } from "../../../test/support/server-process.ts";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { must } from "../../base/assert.ts";

/** One connection. */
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
      sent.on("error", reject).end(typeof body === "object" ? JSON.stringify(body) : body);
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
    assert.match(await ask("/query?q=CREATE+DATABASE+db", ""), /^200/);
    assert.match(await ask("/write?db=db", `m v=1 ${n}`), /^204/);
    assert.match(await ask("/write?db=db", "m v="), /^400 .*unable to parse/);
    assert.match(await ask("/write?db=none", "m v=1"), /^404 .*database not found/);
    assert.match(await ask("/api/v1/topics/t/events", event), /^201/);
    assert.match(await ask("/api/v1/topics/t/events", { id: 5 }), /^400/);
    assert.match(await ask("/api/v1/topics/t/events", event, asAnn), /^403/);
    assert.match(await ask("/api/v1/topics/mine/events", event, asAnn), /^201/);
    assert.match(await ask(`/api/v1/topics/t/events/e${n}`), /^200/);
    assert.match(await ask("/api/v1/deliveries/none/ack", {}), /^404 .*Delivery is unknown/);
    assert.match(await ask("/api/v1/deliveries/none/akc", {}), /^404/);
    assert.match(await ask("/query?db=db&q=SELECT+count(v)+FROM+m"), RegExp(`,${n + 1}]]`));
  }
  for (const ask of clients) {
    assert.match(await ask("/metrics"), /path="\/write",status="204"} 2$/m);
    assert.match(await ask("/api/v1/server"), /"connections":{"grpc":0,"http":2,/);
  }

  // Only the connection to the meta shard ends with it.
  const ready = server.logged('"shard":0,"process"');
  process.kill(must(server.shards[0]).pid, "SIGKILL");
  await server.logged("It is started again", "ever");
  const late = httpClient(t, server);
  const answers = [
    late("/health"),
    must(clients[1])("/api/v1/topics/t/events", { id: "e0", payload: "x" }),
  ];
  assert.match((await Promise.all(answers)).join(), /^200 OK.*,200 .*"duplicate":true/s);
  await ready;
  assert.equal((await server.stop()).code, 0);
});
