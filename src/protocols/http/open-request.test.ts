import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeEvents } from "../../../test/support/fake-events.ts";
import { until } from "../../../test/support/until.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { ClientRegistry } from "../clients.ts";
import { listenHttp } from "./http-server.ts";
import { routes } from "./routes.ts";

test("registerRequestsAsClients() lists a request as a client until it completes or is killed", async (t) => {
  const events = new FakeEvents();
  const clock = new RealClock();
  const clients = new ClientRegistry(clock);
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    routes,
    clients,
    backend: {
      events,
      encoded: events,
      stats: events,
      clock,
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
    onFault: (fault) => assert.fail(fault),
  });
  t.after(() => listener.close());
  const base = `http://127.0.0.1:${listener.port}`;
  const headers = { authorization: `Basic ${Buffer.from("bob:x").toString("base64")}` };
  const response = await fetch(`${base}/api/v1/topics/a%20b/subscribe?group=g`, { headers });
  await (await fetch(`${base}/health`)).text();
  await until(() => clients.size <= 1);
  const [client] = clients.all;
  assert.ok(client !== undefined);
  const { protocol, userName, consumes, facts, localAddress, transaction } = client;
  assert.deepEqual(
    { protocol, userName, consumes, facts, localAddress, transaction },
    {
      protocol: "http",
      userName: "bob",
      consumes: [{ topic: "a b", group: "g" }],
      facts: { cmd: "GET:/api/v1/topics/:topic/subscribe", namespace: "global" },
      localAddress: `127.0.0.1:${listener.port}`,
      transaction: undefined,
    },
  );
  assert.match(client.remoteAddress, /^127\.0\.0\.1:[1-9]\d*$/);
  assert.equal(client.isBlocked(true), false);
  client.end();
  await assert.rejects(response.text());
  await until(() => clients.size === 0);
});
