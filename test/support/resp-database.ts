/** Serves an in-memory database over RESP with the full command table, and connects clients. */
import { connect } from "node:net";
import type { Engine } from "../../src/engine/engine.ts";
import type { Clock } from "../../src/ports/clock.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import type { RespRoutingServices } from "../../src/protocols/resp/command.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { listenResp } from "../../src/protocols/resp/listen.ts";
import { openEngineWithTestLayout } from "./layout-engine.ts";
import { PipeClient } from "./pipe-client.ts";
import { RespConnection } from "./resp-connection.ts";

export async function respDatabase(clock: Clock = new RealClock()) {
  const { engine, log, routing } = await openEngineWithTestLayout(clock);
  return { log, ...(await serveResp(engine, clock, routing)) };
}

/** Serves the given engine over RESP. The returned close() also closes the engine. */
export async function serveResp(engine: Engine, clock: Clock, routing?: RespRoutingServices) {
  const listener = await listenResp({
    host: "127.0.0.1",
    port: 0,
    clock,
    engine,
    routing,
    table: commandTable,
    nodeName: "node-1",
    clientsMax: 1000,
    memoryBytes: () => 0,
    cpuUsage: () => process.cpuUsage(),
    onFault: (fault) => {
      throw fault;
    },
  });
  const clients: (RespConnection | PipeClient)[] = [];
  return {
    engine,
    port: listener.port,
    server: listener.server,
    async connect(): Promise<RespConnection> {
      const client = await RespConnection.open(listener.port);
      clients.push(client);
      return client;
    },
    /** Connects a client that parses its replies. */
    pipe(): PipeClient {
      const client = new PipeClient(listener.port);
      const socket = connect(listener.port, "127.0.0.1").on("error", () => client.close());
      client.socket
        .pipe(socket)
        .pipe(client.socket)
        .on("close", () => socket.destroy());
      clients.push(client);
      return client;
    },
    /** Closes the listener without disconnecting the clients first. */
    stop: () => listener.close(),
    async close(): Promise<void> {
      for (const client of clients) client.close();
      await listener.close();
      await engine.close();
    },
  };
}
