import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { CertificateAuthority } from "../../test/support/certificates.ts";
import { FakeEvents } from "../../test/support/fake-events.ts";
import { memoryEngine } from "../../test/support/memory-engine.ts";
import { serveResp } from "../../test/support/resp-database.ts";
import { until } from "../../test/support/until.ts";
import { ConnectionLimitSlot } from "../engine/limits/connection-limit-slot.ts";
import { GroupMember } from "../models/events/groups/group.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { ClientRegistry } from "./clients.ts";
import { listenHttp } from "./http/http-server.ts";
import { routes } from "./http/routes.ts";
import { CLOSES_PER_SLICE, isPeerGone, paceClose } from "./paced-close.ts";

const COUNT = 3 * CLOSES_PER_SLICE;
const host = "127.0.0.1";
const endings = {
  close: (socket: Socket) => socket.destroy(),
  reset: (socket: Socket) => socket.resetAndDestroy(),
};

/**
 * Until the returned function is called, the clock's next turn does not begin. All disconnects then
 * count as one burst, however the system reports them.
 */
function holdTurn(t: TestContext, clock: SimulatedClock): () => void {
  const held: (() => void)[] = [];
  const soon = t.mock.method(clock, "soon", (run: () => void) => void held.push(run));
  return () => {
    soon.mock.restore();
    for (const run of held.splice(0)) clock.soon(run);
  };
}

async function openClients(port: number, request: string): Promise<readonly Socket[]> {
  const clients = Array.from({ length: COUNT }, () => connect(port, host).on("error", () => {}));
  for (const client of clients) client.write(request);
  await Promise.all(clients.map((client) => once(client, "data")));
  return clients;
}

for (const kind of ["close", "reset", "TLS"] as const) {
  test(`paceClose() closes a burst of sockets in slices (${kind})`, async (t) => {
    const clock = new SimulatedClock();
    const sockets: Socket[] = [];
    let closed = 0;
    const accept = (socket: Socket): void => {
      paceClose(socket, clock);
      sockets.push(socket.on("error", () => {}).on("close", () => closed++));
      socket.resume().write("hello");
    };
    const authority = new CertificateAuthority();
    const server =
      kind === "TLS"
        ? createTlsServer(authority.issue({ hosts: [host] }), accept)
        : createServer(accept);
    await once(server.listen(0, host), "listening");
    const { port } = server.address() as AddressInfo;
    const open = () =>
      kind === "TLS" ? connectTls({ port, host, ca: authority.cert }) : connect(port, host);
    const clients = Array.from({ length: COUNT }, open);
    await Promise.all(clients.map((client) => once(client, "data")));
    const slices = t.mock.method(schedulerOf(clock), "nextUpkeepSlice");

    const release = holdTurn(t, clock);
    for (const client of clients) endings[kind === "TLS" ? "close" : kind](client);
    await until(() => closed + sockets.filter(isPeerGone).length === COUNT);
    assert.equal(closed, CLOSES_PER_SLICE);
    release();

    await once(server.close(), "close");
    await until(() => closed === COUNT);
    assert.equal(slices.mock.callCount(), 2);
  });
}

for (const [kind, end] of Object.entries(endings)) {
  test(`HTTP subscribers leave their group before their sockets are closed (${kind})`, async (t) => {
    const clock = new SimulatedClock();
    const { engine } = await memoryEngine(clock);
    t.after(() => engine.close());
    const { events } = engine;
    const clients = new ClientRegistry(clock);
    const listener = await listenHttp({
      host,
      port: 0,
      routes,
      clients,
      backend: {
        events,
        encoded: events,
        stats: new FakeEvents(),
        clock,
        notReady: () => undefined,
        metrics: async () => ({ contentType: "text/plain", text: "" }),
      },
      onFault: (fault) => assert.fail(fault),
    });
    const leave = t.mock.method(GroupMember.prototype, "leave");
    const request = "GET /api/v1/topics/t/subscribe?group=g HTTP/1.1\r\nHost: localhost\r\n\r\n";
    const sockets = await openClients(listener.port, request);

    const release = holdTurn(t, clock);
    sockets.forEach(end);
    await until(() => leave.mock.callCount() === COUNT);
    assert.ok(clients.size >= COUNT - CLOSES_PER_SLICE, `${clients.size} are open`);
    release();

    await listener.close();
    await until(() => clients.size === 0);
  });

  test(`RESP clients are unregistered before their sockets are closed (${kind})`, async (t) => {
    const clock = new SimulatedClock();
    const { engine } = await memoryEngine(clock);
    const served = await serveResp(engine, clock);
    const { port, server } = served;
    const sockets = await openClients(port, "PING\r\nBLPOP list 0\r\n");
    await until(() => server.clients.blockedCount === COUNT);
    const slices = t.mock.method(schedulerOf(clock), "nextUpkeepSlice");

    const release = holdTurn(t, clock);
    sockets.forEach(end);
    await until(() => server.clients.size === 0);
    assert.ok(slices.mock.calls.some((call) => call.arguments[0] === "closing connections"));
    release();

    await served.close();
  });
}

test("RESP subscribers that leave together are removed in slices, and transactions at once", async (t) => {
  const clock = new SimulatedClock();
  const { engine } = await memoryEngine(clock);
  const served = await serveResp(engine, clock);
  const { port, server } = served;
  const subscribers = await openClients(port, "SUBSCRIBE news\r\n");
  const inTransactions = await openClients(port, "BEGIN\r\n");
  const left = t.mock.method(ConnectionLimitSlot.prototype, "leave").mock;
  const removed = t.mock.method(server.clients, "remove").mock;
  // No slice begins, so only the work of the first turn is done.
  const resumes: (() => void)[] = [];
  const slices = t.mock.method(schedulerOf(clock), "nextUpkeepSlice", () => {
    return new Promise<void>((resolve) => resumes.push(resolve));
  });

  const release = holdTurn(t, clock);
  subscribers.forEach(endings.close);
  await until(() => new Set(left.calls.map((call) => call.this)).size === COUNT);
  const early = removed.callCount();
  assert.ok(early <= CLOSES_PER_SLICE, `${early} were removed`);
  inTransactions.forEach(endings.close);
  await until(() => removed.callCount() === early + COUNT);
  release();
  slices.mock.restore();
  for (const resume of resumes) resume();

  await until(() => server.clients.size === 0);
  await served.close();
  assert.equal(removed.callCount(), 2 * COUNT);
});
