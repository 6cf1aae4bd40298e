import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { freePort } from "../../test/support/real-server.ts";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { ConnectionAcceptor } from "../protocols/open-port.ts";
import { HealthProbePort, PROBE_RESPONDER_DELAY_MS } from "./health-probe-port.ts";

async function setUp(phase: "starting" | "stopping") {
  const address = { host: "127.0.0.1", port: await freePort() };
  const clock = new SimulatedClock(0);
  const probes = new HealthProbePort(address, { phase, prefix: "/db", tls: undefined, clock });
  const get = async (path: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${address.port}${path}`);
    return `${response.status} ${await response.text()}`;
  };
  const listener = createServer((_, response) => {
    response.setHeader("connection", "close").end("served");
  });
  const accept = (socket: unknown): void => void listener.emit("connection", socket);
  const acceptor: ConnectionAcceptor = { accept, acceptRelayed: accept };
  return { address, clock, probes, get, acceptor };
}

test("HealthProbePort answers during a slow start, and hands its port to the listener", async (t) => {
  const { address, clock, probes, get, acceptor } = await setUp("starting");
  await assert.rejects(get("/health"));
  await clock.advance(PROBE_RESPONDER_DELAY_MS);
  const port = await must(await probes.handOver())(address, acceptor);
  t.after(() => port.close());
  assert.equal(await get("/db/health/live?x"), "200 starting\n");
  assert.equal(await get("/health"), "503 starting\n");
  assert.equal(await get("/health/ready"), '503 {"ready":false,"reason":"The server is starting"}');
  assert.match(await get("/api/v1/topics"), /^503 .*UNAVAILABLE/);
  probes.ready();
  assert.equal(await get("/health"), "200 served");
});

test("HealthProbePort keeps the clients of a quick start waiting for the listener", async (t) => {
  const { address, probes, get, acceptor } = await setUp("starting");
  assert.equal(await probes.handOver(), undefined);
  const admit = t.mock.method(probes, "admit");
  const port = await probes.openPort(address, acceptor);
  t.after(() => port.close());
  const response = get("/health");
  await until(() => admit.mock.callCount() > 0);
  probes.ready();
  assert.equal(await response, "200 served");
});

test("HealthProbePort answers during a slow stop as soon as the port is free", async () => {
  const { address, clock, probes, get } = await setUp("stopping");
  const listener = createServer().listen(address);
  await once(listener, "listening");
  await clock.advance(PROBE_RESPONDER_DELAY_MS);
  await once(listener.close(), "close");
  await until(async () => {
    await clock.advance(PROBE_RESPONDER_DELAY_MS);
    return /^503 .*stopping/.test(await get("/health/ready").catch(String));
  });
  await probes.release();
  await assert.rejects(get("/health"));
});
