/**
 * When a request body is rejected, every client must get the response rather than a broken
 * connection. Each request is repeated many times, because a bug here would be a race.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { request } from "node:http";
import type { ClientRequest, OutgoingHttpHeaders } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { listenHttp } from "../../src/protocols/http/http-server.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { FakeEvents } from "../support/fake-events.ts";

const times = 12;
const json = { "content-type": "application/json" };
/** This exceeds the body limit for publishing. */
const large = JSON.stringify({ id: "a", payload: "x".repeat(12 * 1024 * 1024) });

type Ask = (url: string) => Promise<number>;

/** Sends a request with node:http and checks that no error follows the response. */
function ask(headers: OutgoingHttpHeaders, send: (asked: ClientRequest) => void): Ask {
  return async (url) => {
    const asked = request(url, { method: "POST", headers: { ...json, ...headers } });
    const failed = once(asked, "error").then(([error]) => Promise.reject(error));
    send(asked);
    const [response] = await Promise.race([once(asked, "response"), failed]);
    assert.match(await text(response), /TOO_LARGE/);
    await Promise.race([once(asked, "close"), failed]);
    return response.statusCode;
  };
}

async function* inPieces(): AsyncGenerator<Buffer> {
  for (let at = 0; at < large.length; at += 65_536) yield Buffer.from(large.slice(at, at + 65_536));
}

async function askByFetch(url: string, init: RequestInit): Promise<number> {
  const response = await fetch(url, { method: "POST", headers: json, ...init });
  assert.match(await response.text(), /TOO_LARGE/);
  return response.status;
}

const clients: Readonly<Record<string, Ask>> = {
  fetch: (url) => askByFetch(url, { body: large }),
  "fetch in pieces": (url) => askByFetch(url, { body: inPieces(), duplex: "half" } as RequestInit),
  "node:http": ask({ "content-length": large.length }, (asked) => asked.end(large)),
  "node:http, chunked": ask({}, (asked) => {
    asked.write(large.slice(0, 1_000_000));
    asked.end(large.slice(1_000_000));
  }),
  "a length far too large": ask({ "content-length": 1e12 }, (asked) => asked.write("{")),
  "a client that asks first": ask({ "content-length": 1e12, expect: "100-continue" }, (asked) => {
    asked.once("continue", () => assert.fail("It was told to go on"));
    asked.flushHeaders();
  }),
};

async function listen() {
  const events = new FakeEvents();
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: {
      events,
      encoded: events,
      stats: events,
      clock: new RealClock(),
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
    onFault: (fault) => assert.fail(fault),
  });
  return { events, listener, url: `http://127.0.0.1:${listener.port}/api/v1/topics/t/events` };
}

for (const [name, client] of Object.entries(clients)) {
  test(`an oversized body gets a response: ${name}`, async (t) => {
    const { listener, url } = await listen();
    t.after(() => listener.close());
    for (let k = 0; k < times; k++) assert.equal(await client(url), 413);
  });
}

test("an oversized body or a wrong content type gets a response: curl", async (t) => {
  const { listener, url } = await listen();
  t.after(() => listener.close());
  const curl = async (type: string, more: readonly string[] = []) => {
    const options = ["-s", "-w", "%{http_code}", "-H", `content-type: ${type}`, ...more];
    const asked = promisify(execFile)("curl", [...options, "--data-binary", "@-", url]);
    asked.child.stdin?.on("error", () => {}).end(large);
    return (await asked).stdout.slice(-3);
  };
  try {
    await promisify(execFile)("curl", ["--version"]);
  } catch {
    t.skip("curl is not installed");
    return;
  }
  for (let k = 0; k < times / 4; k++) {
    assert.equal(await curl("application/json"), "413");
    assert.equal(await curl("application/json", ["-H", "expect:"]), "413");
    assert.equal(await curl("text/plain"), "415");
  }
});

test("a client that expects 100 Continue gets it for an acceptable body", async (t) => {
  const { listener, url, events } = await listen();
  t.after(() => listener.close());
  const body = JSON.stringify({ id: "a", payload: "x" });
  const headers = { ...json, "content-length": body.length, expect: "100-continue" };
  const asked = request(url, { method: "POST", headers });
  asked.flushHeaders();
  await once(asked, "continue");
  asked.end(body);
  const [response] = await once(asked, "response");
  assert.equal(response.statusCode, 201);
  response.resume();
  assert.equal(events.stored.size, 1);
});

const unreadable: readonly (readonly [head: string, status: number])[] = [
  ["HELLO\r\n\r\n", 400],
  [
    "POST /api/v1/topics/\xe4/events HTTP/1.1\r\nhost: localhost\r\n" +
      "content-length: 20000000\r\n\r\n",
    400,
  ],
  [`POST / HTTP/1.1\r\nx: ${"y".repeat(20_000)}\r\ncontent-length: 20000000\r\n\r\n`, 431],
];

test("a client that keeps sending after a malformed request gets a response", async (t) => {
  const { listener } = await listen();
  t.after(() => listener.close());
  for (const [head, status] of unreadable) {
    for (let k = 0; k < times; k++) {
      const socket = connect({ port: listener.port, host: "127.0.0.1" });
      socket.write(Buffer.from(head, "latin1"));
      socket.end(Buffer.alloc(20_000_000, "x"));
      assert.match(await text(socket), new RegExp(`^HTTP/1.1 ${status} `), head.slice(0, 30));
    }
  }
});
