import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, createServer, request as openRequest } from "node:http";
import { connect } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { AheadPlaces } from "../../cluster/ahead-places.ts";
import { InterNodeStream } from "../../cluster/inter-node-stream.ts";
import { routeGatewayRequests } from "./gateway-requests.ts";
import { healthProbeRoutes } from "./routes/operation-routes.ts";
import { publishRoutes } from "./routes/publish-routes.ts";
import { subscribeRoutes } from "./routes/subscribe-routes.ts";

const routes = [...publishRoutes, ...subscribeRoutes, ...healthProbeRoutes];

/** Starts a server that echoes its name and the request. The path /gone closes the connection. */
async function named(t: TestContext, name: string) {
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray());
    if (request.url === "/gone") request.socket.destroy();
    else response.end(`${name} ${body}`);
  });
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, port: (server.address() as AddressInfo).port };
}

test("a gateway serves high-volume requests locally and proxies the rest", async (t) => {
  const meta = await named(t, "meta");
  const front = await named(t, "front");
  let takesPoints = true;
  const route = {
    connect: async () => connect(meta.port),
    takesPoints: () => takesPoints,
    isAwake: async () => takesPoints,
  };
  routeGatewayRequests(front.server, route, { routes });
  const post = async (path: string, headers = {}): Promise<string> => {
    const url = `http://127.0.0.1:${front.port}${path}`;
    return (await fetch(url, { method: "POST", body: "x", headers })).text();
  };
  for (const path of ["/write?db=a", "/api/v1/topics/t/events/batch", "/api/v1/deliveries/ack"]) {
    assert.equal(await post(path), "front x");
    assert.equal(await post(path, { cookie: "a=b" }), "meta x");
    assert.equal(await post(path, { authorization: "Token key" }), "meta x");
  }
  assert.deepEqual([await post("/health"), await post("/health/ready")], ["front x", "meta x"]);
  takesPoints = false;
  assert.equal(await post("/health/ready"), "front x");
  for (const path of ["/write", "/query", "/api/v1/topics/t/events/cancel"]) {
    assert.equal(await post(path), "meta x");
  }
  const unknown = /The process of shard 0 is unavailable: the request may or may not/;
  assert.match(await post("/gone"), unknown);
});

test("the last response of a leader that closes the connection arrives whole", async (t) => {
  const front = await named(t, "front");
  const connectTo = async (parts: readonly string[]): Promise<InterNodeStream> => {
    const head = `HTTP/1.1 200 OK\r\ncontent-length: ${parts.join("").length}\r\n\r\n`;
    // NATS delivers these frames together.
    const answer = (): void => {
      let place = 0;
      for (const text of [head, ...parts]) {
        stream.receive({ kind: "data", place: place++, payload: Buffer.from(text) });
      }
      stream.receive({ kind: "end", place, payload: Buffer.alloc(0) });
      stream.receive({ kind: "reset", place, payload: Buffer.alloc(0) });
    };
    const send = ({ place }: { place: number }) => void (place === 0 && setImmediate(answer));
    const stream = new InterNodeStream({
      node: "a",
      ends: {},
      isOurs: true,
      send,
      windowFor: () => ({ mustWait: false, wait() {}, cancelWait() {}, addSent() {} }),
      places: new AheadPlaces({ monotonic: () => 0 }),
      onClose: () => {},
    });
    return stream;
  };
  let parts: string[] = [];
  const route = { takesPoints: () => true, isAwake: async () => true };
  routeGatewayRequests(front.server, { ...route, connect: () => connectTo(parts) }, { routes });
  for (const bytes of [5, 60_000]) {
    parts = ["a", "b", "c"].map((letter) => letter.repeat(bytes));
    const response = await fetch(`http://127.0.0.1:${front.port}/query`);
    assert.equal(await response.text(), parts.join(""));
  }
});

for (const [method, path, runs] of [
  ["POST", "/api/v1/schedules/s/run", 1],
  ["DELETE", "/api/v1/topics/t", 1],
  ["GET", "/query?q=DELETE+FROM+m", 1],
  ["GET", "/query?q=SELECT+*+FROM+m", 2],
  ["GET", "/api/v1/topics", 2],
] as const) {
  test(`after a lost reply, ${method} ${path} is sent ${runs} times in all`, async (t) => {
    const meta = await named(t, "meta");
    const front = await named(t, "front");
    const route = { connect: async () => connect(meta.port), takesPoints: () => true };
    routeGatewayRequests(front.server, { ...route, isAwake: async () => true }, { routes });
    let received = 0;
    meta.server.prependListener("request", (request) => {
      if (request.url === path && ++received === 1) request.url = "/gone";
    });
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const statusOf = async (options: { method: string; path: string }) => {
      const sent = openRequest({ ...options, agent, host: "127.0.0.1", port: front.port }).end();
      const [response] = await once(sent, "response");
      await response.toArray();
      return response.statusCode;
    };
    await statusOf({ method: "GET", path: "/first" });
    assert.equal(await statusOf({ method, path }), runs === 1 ? 503 : 200);
    assert.equal(received, runs);
  });
}

for (const [framing, head, body] of [
  ["a length", "content-length: 10", "abc"],
  ["chunks", "transfer-encoding: chunked", "3\r\nabc\r\n"],
] as const) {
  test(`a response with ${framing} that is cut off does not look complete`, async (t) => {
    const [meta, front] = [await named(t, "meta"), await named(t, "front")];
    meta.server.removeAllListeners("request").on("request", ({ socket }) => {
      socket.end(`HTTP/1.1 200 OK\r\n${head}\r\n\r\n${body}`);
    });
    const route = { connect: async () => connect(meta.port), takesPoints: () => true };
    routeGatewayRequests(front.server, { ...route, isAwake: async () => true }, { routes });
    const response = await fetch(`http://127.0.0.1:${front.port}/query`);
    await assert.rejects(response.text());
  });
}
