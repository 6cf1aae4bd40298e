/**
 * Runs a leader and a follower in this process. The follower has a separate database, so a test can
 * see from a reply which server produced it.
 */
import { connect } from "node:net";
import type { TestContext } from "node:test";
import { RealClock } from "../../src/ports/real-clock.ts";
import { CronosError } from "../../src/base/errors.ts";
import { standaloneClusterView } from "../../src/protocols/http/route.ts";
import type { RelayedConnection } from "../../src/protocols/open-port.ts";
import { openPort } from "../../src/protocols/open-port.ts";
import { readSettings } from "../../src/server/config/read-settings.ts";
import { buildServerConfig } from "../../src/server/config/server-config.ts";
import { listenerStarters } from "../../src/server/listeners.ts";
import { Server } from "../../src/server/server.ts";
import { memoryEngine } from "./memory-engine.ts";
import { RespConnection } from "./resp-connection.ts";
import { until } from "./until.ts";

export async function startLeaderAndFollower(t: TestContext) {
  const clock = new RealClock();
  const log = (): void => {};
  const names = ["grpc-addr", "http-addr", "resp-addr"];
  const flags = Object.fromEntries(names.map((name) => [name, "127.0.0.1:0"]));
  const config = buildServerConfig(readSettings({ flags, environment: {} }).values);
  const { engine: led } = await memoryEngine(clock);
  const { engine: old } = await memoryEngine(clock);
  const parts = { clock, log: { info: log, warn: log, error: log }, listeners: listenerStarters };
  const leader = await Server.start(config, { ...parts, openEngine: async () => led });
  const passedOn = new Set<RelayedConnection>();
  const state = {
    leads: true,
    refreshed: 0,
    /** Stands for the refresh of events and time series, which can take several slices. */
    refreshEvents: (): Promise<void> | undefined => undefined,
    /** Whether new connections to the leader are closed immediately. */
    breaks: false,
    catchUp: async () => true,
    onConnection: (_connection: RelayedConnection): void => {},
    waitForLeader: async () => {},
  };
  const cluster = () => {
    return {
      ...standaloneClusterView,
      node: "follower",
      leader: state.leads ? "leader" : undefined,
    };
  };
  const server = await Server.start(config, {
    ...parts,
    openEngine: async () => old,
    node: {
      openPort: () => openPort,
      cluster,
      leader: (name) => ({
        hasRows: true,
        isPartial: false,
        catchUp: () => state.catchUp(),
        refresh: (what = "all") => {
          state.refreshed++;
          return what === "all" ? state.refreshEvents() : undefined;
        },
        refreshAllShards: async () => ++state.refreshed > 0,
        address: undefined,
        connect: async () => {
          await state.waitForLeader();
          if (!state.leads) throw new CronosError("UNAVAILABLE", "No node leads");
          const port = Number(leader.readyLine[name]?.split(":").at(-1));
          const connection = connect(port, "127.0.0.1");
          connection.on("error", () => {});
          passedOn.add(connection);
          connection.once("close", () => passedOn.delete(connection));
          if (state.breaks) connection.destroy();
          state.onConnection(connection);
          return connection;
        },
      }),
    },
  });
  const connections: RespConnection[] = [];
  t.after(async () => {
    for (const connection of connections) connection.close();
    await server.stop();
    await leader.stop();
  });
  return {
    led,
    old,
    state,
    grpc: String(server.readyLine.grpc),
    http: `http://${server.readyLine.http}`,
    connect: async () => {
      const port = Number(server.readyLine.resp?.split(":").at(-1));
      const connection = await RespConnection.open(port);
      connections.push(connection);
      return connection;
    },
    /** Simulates the loss of the leader and closes all connections to it. */
    loseLeader: async () => {
      state.leads = false;
      for (const connection of passedOn) connection.destroy();
      // The follower only detects the loss through the "close" event.
      await until(() => passedOn.size === 0);
    },
  };
}
