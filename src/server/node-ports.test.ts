import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { ConnectionAcceptor, RelayedConnection } from "../protocols/open-port.ts";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import { ClusterNodePorts } from "./node-ports.ts";

const flags = { "grpc-addr": "off", "http-addr": "127.0.0.1:0", "resp-addr": "off" };
const config = buildServerConfig(readSettings({ flags, environment: {} }).values);
const address = { host: "", port: 0 };

function relayed(): RelayedConnection {
  const [near] = duplexPair();
  return Object.assign(near, { setKeepAlive: () => {}, destroySoon: () => {} });
}

test("client connections wait for any server, and relayed connections wait for a leader", async (t) => {
  const clock = new SimulatedClock();
  // Each connection that waits has a timer.
  const timers = t.mock.method(clock, "after").mock;
  const ports = await ClusterNodePorts.open(config, clock);
  const { port = 0 } = ports.address("http") ?? {};
  const taken: string[] = [];
  const acceptor = (name: string): ConnectionAcceptor => ({
    accept: (socket) => {
      taken.push(`${name} ${socket.remotePort}`);
      socket.destroy();
    },
    acceptRelayed: () => taken.push(`${name} relayed`),
  });
  const serve = (name: string, leads: boolean) => {
    return must(ports.opener("http", leads))(address, acceptor(name));
  };
  const early = connect(port, "127.0.0.1");
  await once(early, "connect");
  const from = early.localPort;
  assert.equal(ports.acceptRelayed("http", relayed()), true);
  assert.equal(ports.acceptRelayed("grpc", relayed()), false);
  await until(() => timers.callCount() === 2);
  const follower = await serve("follows", false);
  assert.equal(follower.port, port);
  assert.deepEqual(taken, [`follows ${from}`]);
  await serve("leads", true);
  // This acceptor has already been replaced.
  await follower.close();
  ports.acceptRelayed("http", relayed());
  assert.deepEqual(taken.slice(1), ["leads relayed", "leads relayed"]);
  await ports.close();
});

test("connections do not wait at a node that is cut off", async () => {
  const ports = await ClusterNodePorts.open(config, new SimulatedClock());
  const before = relayed();
  const during = relayed();
  const after = relayed();
  ports.acceptRelayed("http", before);
  ports.setWaitingAllowed(false);
  ports.acceptRelayed("http", during);
  ports.setWaitingAllowed(true);
  ports.acceptRelayed("http", after);
  assert.deepEqual([before.destroyed, during.destroyed, after.destroyed], [true, true, false]);
  await ports.close();
});

test("a connection that no server accepts is closed after a timeout", async (t) => {
  const clock = new SimulatedClock();
  const timers = t.mock.method(clock, "after").mock;
  const ports = await ClusterNodePorts.open(config, clock);
  const client = connect(ports.address("http")?.port ?? 0, "127.0.0.1");
  await once(client, "connect");
  await until(() => timers.callCount() === 1);
  client.on("error", () => {});
  const closed = once(client, "close");
  await clock.advance(20_000);
  await closed;
  const taken = buildServerConfig(
    readSettings({
      flags: { ...flags, "http-addr": `127.0.0.1:${ports.address("http")?.port}` },
      environment: {},
    }).values,
  );
  await assert.rejects(ClusterNodePorts.open(taken, clock), /--http-addr .* another process/);
  await ports.close();
});
