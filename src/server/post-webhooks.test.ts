import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { lookup } from "node:dns";
import { once } from "node:events";
import { createServer } from "node:http";
import type { RequestListener, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { until } from "../../test/support/until.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { parseAllowedHosts } from "./config/allowed-hosts.ts";
import { ENDINGS_PER_SLICE, isPublicAddress, createWebhookSender } from "./post-webhooks.ts";

/** Resolves every host name to the test's receiver. */
const toLoopback = ((_name: string, _options: object, answer: (...all: unknown[]) => void) => {
  answer(null, [{ address: "127.0.0.1", family: 4 }]);
}) as typeof lookup;

async function setUp(t: TestContext, hosts: string, listener: RequestListener) {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const clock = new SimulatedClock(0);
  const outbound = createWebhookSender(parseAllowedHosts(hosts) ?? [], clock, toLoopback);
  const post = (
    host = "127.0.0.1",
    resultBytesMax?: number,
    { signal } = new AbortController(),
  ) => {
    const url = new URL(`http://${host}:${port}/x`);
    return outbound.post({
      url,
      headers: {},
      body: Buffer.from("{}"),
      timeoutMs: 500,
      signal,
      resultBytesMax,
    });
  };
  return { server, clock, post };
}

test("addresses of private networks are not public, however they are written", () => {
  const inside = "127.0.0.2 0.0.0.0 10.1.2.3 172.31.0.1 192.168.0.1 169.254.0.1 100.64.0.1 :: ::1";
  const wrapped = "fd00::1 fe80::1 ::ffff:10.0.0.1 ::ffff:7f00:1 64:ff9b::a00:1 2002:a00:1::";
  assert.deepEqual(`${inside} ${wrapped}`.split(" ").filter(isPublicAddress), []);
  assert.ok(
    ["172.32.0.1", "203.0.113.7", "2001:db8::1", "::ffff:203.0.113.7"].every(isPublicAddress),
  );
});

test("a wildcard does not allow private addresses", async (t) => {
  const { post } = await setUp(t, "*", () => assert.fail("It was reached"));
  for (const host of ["127.0.0.1", "0x7f.1", "[::ffff:127.0.0.1]", "inside.example"]) {
    await assert.rejects(post(host), /is no public address/, host);
  }
});

test("the result has the status, and the start of an endless body", async (t) => {
  const { post } = await setUp(t, "*,127.0.0.1", (request, response) => {
    response.writeHead(503, { "retry-after": "7" });
    response.write(`${request.headers.authorization} ${"x".repeat(100_000)}`);
  });
  const { status, text, retryAfter } = await post("ann:pw@127.0.0.1");
  assert.deepEqual([status, retryAfter, text], [503, "7", "Basic YW5uOnB3 ".padEnd(200, "x")]);
});

test("an unresponsive or closed receiver gives a readable error", async (t) => {
  const { server, clock, post } = await setUp(t, "127.0.0.1", () => {});
  const silent = assert.rejects(post(), /No answer: .*timed out after 500 ms/);
  await once(server, "request");
  await clock.advance(500);
  await silent;
  server.on("connection", (socket) => socket.destroy());
  await assert.rejects(post(), /No answer: /);
});

test("a result is read whole, up to its limit, and fails if it is cut off", async (t) => {
  const text = "x".repeat(200_000);
  let count = 0;
  const { post } = await setUp(t, "127.0.0.1", (_request, response) => {
    if (++count === 1) response.end(text);
    else if (count === 2) response.write(text);
    else response.write("12", () => response.destroy());
  });
  assert.equal(String((await post(undefined, text.length)).body), text);
  assert.ok(String((await post(undefined, 100)).body).length > 100);
  await assert.rejects(post(undefined, 100), /No answer/);
});

test("a result whose body outlasts the timeout is reported as a timeout", async (t) => {
  const { clock, post } = await setUp(t, "127.0.0.1", (_request, response) => response.write("1"));
  const hasResponse = new Promise((resolve) => {
    subscribe("http.client.response.finish", resolve);
    t.after(() => unsubscribe("http.client.response.finish", resolve));
  });
  const slow = assert.rejects(post(undefined, 100), /No answer: timed out after 500 ms/);
  await hasResponse;
  await clock.advance(500);
  await slow;
});

test("a response that switches protocols fails the request", async (t) => {
  const { post } = await setUp(t, "127.0.0.1", (_request, response) => {
    response.writeHead(101, { connection: "upgrade", upgrade: "other" }).end();
  });
  await assert.rejects(post(), /switched protocols/);
});

test("an abort ends a request", async (t) => {
  const { server, post } = await setUp(t, "127.0.0.1", () => {});
  const controller = new AbortController();
  const aborted = assert.rejects(post(undefined, undefined, controller), /aborted/);
  await once(server, "request");
  controller.abort();
  await aborted;
});

for (const [ending, outcome] of [
  ["a response", "ok"],
  ["a closed connection", "No answer: connection closed before the response"],
  ["a timeout", "No answer: timed out after 500 ms"],
] as const) {
  test(`requests that end together with ${ending} are handled in slices`, async (t) => {
    const open: ServerResponse[] = [];
    const { clock, post } = await setUp(t, "127.0.0.1", (_, response) => open.push(response));
    const count = 3 * ENDINGS_PER_SLICE;
    let inTurn = 0;
    let inTurnMax = 0;
    const posts = Array.from({ length: count }, async () => {
      const text = await post(undefined, 100).then(
        ({ body }) => String(body),
        ({ message }: Error) => message,
      );
      if (inTurn === 0) setImmediate(() => (inTurn = 0));
      inTurnMax = Math.max(inTurnMax, ++inTurn);
      return text;
    });
    await until(() => open.length === count);
    if (ending === "a timeout") await clock.advance(500);
    else if (ending === "a response") for (const response of open) response.end("ok");
    else for (const response of open) response.destroy();
    assert.deepEqual(new Set(await Promise.all(posts)), new Set([outcome]));
    assert.ok(inTurnMax < count, `${inTurnMax} in one turn`);
  });
}
