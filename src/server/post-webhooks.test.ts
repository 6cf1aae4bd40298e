import assert from "node:assert/strict";
import type { lookup } from "node:dns";
import { once } from "node:events";
import { createServer } from "node:http";
import type { RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { parseAllowedHosts } from "./config/allowed-hosts.ts";
import { isPublicAddress, createWebhookSender } from "./post-webhooks.ts";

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
  const post = (host = "127.0.0.1", resultBytesMax?: number) => {
    const url = new URL(`http://${host}:${port}/x`);
    const { signal } = new AbortController();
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
