/** An in-process server on an in-memory database, with every listener except UDP. */
import type { TestContext } from "node:test";
import type { Clock } from "../../src/ports/clock.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { readSettings } from "../../src/server/config/read-settings.ts";
import { listenerStarters } from "../../src/server/listeners.ts";
import { ReloadableSettings } from "../../src/server/reloadable-settings.ts";
import { Server } from "../../src/server/server.ts";
import { memoryEngine } from "./memory-engine.ts";
import { RespConnection } from "./resp-connection.ts";
import { until } from "./until.ts";

/** Starts a server for one test. The test can modify `flags` later and trigger a reload. */
export async function startInProcessServer(
  t: TestContext,
  flags: Readonly<Record<string, string>> = {},
  clock: Clock = new RealClock(),
) {
  const logged: string[] = [];
  const log = (_details: object, text: string): void => void logged.push(text);
  const names = ["grpc-addr", "http-addr", "resp-addr", "admin-addr"];
  const ports = Object.fromEntries(names.map((name) => [name, "127.0.0.1:0"]));
  const read = () => readSettings({ flags: { ...ports, ...flags }, environment: {} }).values;
  const settings = new ReloadableSettings(read(), { read, log: { info: log, warn: log } });
  const opened = await memoryEngine(clock, (message) => log({}, message));
  const server = await Server.start(settings.config, {
    clock,
    settings,
    log: { info: log, warn: log, error: log },
    listeners: listenerStarters,
    openEngine: async () => opened.engine,
  });
  const { grpc, http, resp, admin, mongo } = server.readyLine;
  const connections: RespConnection[] = [];
  t.after(async () => {
    for (const connection of connections) connection.close();
    let isStopped = false;
    const stopping = server.stop().finally(() => (isStopped = true));
    // Shutdown waits a few seconds for lingering clients, so simulated time has to advance.
    if (clock instanceof SimulatedClock) {
      await until(() => clock.advance(1_000).then(() => isStopped));
    }
    await stopping;
  });
  const open = async (address: string | null): Promise<RespConnection> => {
    const connection = await RespConnection.open(Number(address?.split(":").at(-1)));
    connections.push(connection);
    return connection;
  };
  return {
    logged,
    /** The database's log, which the test can make fail. */
    log: opened.log,
    grpc: String(grpc),
    http: `http://${http}`,
    resp: String(resp),
    /** The MongoDB address, which is only valid if the mongo-addr flag is set. */
    mongo: String(mongo),
    /** Connects to the regular RESP port. */
    connect: () => open(resp),
    /** Connects to the admin port. */
    administer: () => open(admin),
  };
}

export type InProcessServer = Awaited<ReturnType<typeof startInProcessServer>>;

/** Runs CLIENT LIST on `admin` and returns the fields of each client. */
export async function listClients(
  admin: RespConnection,
  filter = "",
): Promise<readonly Readonly<Record<string, string>>[]> {
  admin.ask(`CLIENT LIST ${filter}`.trimEnd());
  const size = Number((await admin.line()).slice(1));
  const text = size === 0 ? "" : (await admin.match(/\n\r\n$/)).trimEnd();
  if (size === 0) await admin.line();
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      return Object.fromEntries(
        line.split(" ").map((field) => {
          const at = field.indexOf("=");
          return [field.slice(0, at), field.slice(at + 1)];
        }),
      );
    });
}
