import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectSocket, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CertificateAuthority } from "../../test/support/certificates.ts";
import { memoryEngine } from "../../test/support/memory-engine.ts";
import { until } from "../../test/support/until.ts";
import type { CronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import { EnvelopeServer } from "../protocols/grpc/envelopes/envelope-server.ts";
import { socketGreeting } from "../protocols/grpc/envelopes/socket-frames.ts";
import { listenGrpc } from "../protocols/grpc/listen.ts";
import type { GrpcListenOptions } from "../protocols/grpc/listen.ts";
import { ClientCallMultiplexer } from "./client-call-multiplexer.ts";
import { connect } from "./connect.ts";
import { RpcClient } from "./rpc-client.ts";
import { createRemoteKeysAndZMapApis } from "./remote-data.ts";

async function serve(t: TestContext, options: Pick<GrpcListenOptions, "tls"> = {}) {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const listener = await listenGrpc({ engine, clock, address: "127.0.0.1:0", ...options });
  t.after(() => listener.close().then(() => engine.close()));
  const { mock } = t.mock.method(EnvelopeServer.prototype, "serveSocket");
  return { listener, address: listener.address, servedSockets: () => mock.callCount() };
}

/** What a proxy does with a greeting. It returns the bytes to forward, if any. */
type OnGreeting = (client: Socket) => Buffer | undefined;

async function startProxy(t: TestContext, target: string, onGreeting: OnGreeting) {
  const sockets = new Set<Socket>();
  const add = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on("error", () => {});
  };
  const state = { onGreeting, greetings: 0, isServerDown: false };
  const listener = createServer((client) => {
    add(client).once("data", (first) => {
      const isGreeting = first.equals(socketGreeting);
      if (isGreeting) state.greetings++;
      if (state.isServerDown) return void client.destroy();
      const forwarded = isGreeting ? state.onGreeting(client) : first;
      if (forwarded === undefined) return undefined;
      const server = add(connectSocket(Number(target.split(":")[1]), "127.0.0.1"));
      server.write(forwarded);
      client.once("close", () => server.destroy());
      return void client.pipe(server).pipe(client);
    });
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const dropAll = (): void => sockets.forEach((socket) => socket.destroy());
  t.after(() => {
    listener.close();
    dropAll();
  });
  return { address: `127.0.0.1:${(listener.address() as AddressInfo).port}`, state, dropAll };
}

/** Returns a client that has not connected, so that its first calls wait for the transport. */
function unconnectedClient(t: TestContext, address: string) {
  const calls = RpcClient.to(address, { retryMs: 600_000 });
  t.after(() => calls.close());
  return { calls, keys: createRemoteKeysAndZMapApis(calls, "").keys };
}

const forward: OnGreeting = () => socketGreeting;
const answerAsHttp2: OnGreeting = () => Buffer.from(socketGreeting).fill(9, 38);
const proxies: readonly (readonly [string, OnGreeting, number])[] = [
  ["forwards the greeting", forward, 1],
  ["answers as HTTP/2", answerAsHttp2, 0],
  ["never answers", () => undefined, 0],
  ["closes the connection", (client) => void client.destroy(), 0],
  ["answers with text", (client) => void client.write("HTTP/1.1 400 Bad Request\r\n"), 0],
];
for (const [name, onGreeting, sockets] of proxies) {
  test(`waiting calls run once and in order behind a proxy that ${name}`, async (t) => {
    const { address, servedSockets } = await serve(t);
    const proxy = await startProxy(t, address, onGreeting);
    const { keys } = unconnectedClient(t, proxy.address);
    const counts = await Promise.all([1, 2, 3].map(() => keys.increment("n")));
    assert.deepEqual([...counts, await keys.increment("n")], [1n, 2n, 3n, 4n]);
    assert.deepEqual([servedSockets(), proxy.state.greetings], [sockets, 1]);
  });
}

test("a client remembers the fallback until its gRPC connection is lost", async (t) => {
  const { address, servedSockets } = await serve(t);
  const { state, dropAll, ...proxy } = await startProxy(t, address, answerAsHttp2);
  const { mock } = t.mock.method(ClientCallMultiplexer.prototype, "cancel");
  const { keys } = unconnectedClient(t, proxy.address);
  await keys.get("n");
  await until(() => mock.callCount() > 0);
  await keys.get("n");
  assert.equal(state.greetings, 1);
  state.onGreeting = forward;
  dropAll();
  await keys.get("n");
  assert.deepEqual([state.greetings, servedSockets()], [2, 1]);
});

test("a client has one socket again after an outage in which gRPC has failed too", async (t) => {
  const { listener, address, servedSockets } = await serve(t);
  const { state, dropAll, ...proxy } = await startProxy(t, address, forward);
  const db = await connect(proxy.address);
  t.after(() => db.close());
  await db.keys.increment("n");
  state.isServerDown = true;
  dropAll();
  while (state.greetings < 2) await assert.rejects(db.keys.get("n"), { code: "UNAVAILABLE" });
  await until(() => listener.connections() === 0);
  state.isServerDown = false;
  await until(() => db.keys.get("n").catch(() => undefined));
  assert.equal(await db.keys.increment("n"), 2n);
  assert.equal(servedSockets(), 2);
  await until(() => listener.connections() === 1);
});

test("a call that waits for the transport fails as unsent when the client closes", async (t) => {
  const { address } = await serve(t);
  const proxy = await startProxy(t, address, () => undefined);
  const { calls, keys } = unconnectedClient(t, proxy.address);
  const counted = keys.increment("n");
  calls.close();
  await assert.rejects(counted, ({ details }: CronosError) => details["outcome"] === undefined);
  assert.equal(await unconnectedClient(t, address).keys.increment("n"), 1n);
});

test("a client uses a socket under TLS, with a certificate of its own", async (t) => {
  const authority = new CertificateAuthority();
  const { cert, key } = authority.issue({ hosts: ["127.0.0.1"] });
  const ca = Buffer.from(authority.cert);
  const content = { cert: Buffer.from(cert), key: Buffer.from(key), ca };
  const { address, servedSockets } = await serve(t, { tls: { content, isOnly: true } });
  const db = await connect(address, { tls: { ca, ...authority.issue() } });
  t.after(() => db.close());
  const large = "x".repeat(1_000_000);
  await db.keys.set("key", large);
  assert.equal(String(await db.keys.get("key")), large);
  const plain = await connect(address);
  t.after(() => plain.close());
  await assert.rejects(plain.keys.get("key"), /accepts TLS only/);
  assert.equal(servedSockets(), 1);
});

test("an address with a scheme uses only gRPC", async (t) => {
  const { address, servedSockets } = await serve(t);
  assert.equal(await unconnectedClient(t, `ipv4:${address}`).keys.increment("n"), 1n);
  assert.equal(servedSockets(), 0);
});
