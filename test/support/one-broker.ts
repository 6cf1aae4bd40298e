/** Runs a standalone nats-server for the duration of a test, to try different configurations. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { freePort } from "./real-server.ts";
import { until } from "./until.ts";

export interface StandaloneBroker {
  readonly address: string;
  readonly monitor: string;
  log(): string;
  /** Sends a signal that does not terminate the process, such as SIGSTOP or SIGCONT. */
  signal(signal: NodeJS.Signals): void;
  /** Replaces the extra settings and resolves when the server has reloaded them. */
  reload(settings: string): Promise<void>;
  /** Restarts the server, calling `meanwhile` with its JetStream directory while it is down. */
  restart(meanwhile: (store: string) => Promise<void>): Promise<void>;
}

export interface StandaloneBrokerOptions {
  readonly program: string;
  /** Extra lines for the configuration file. */
  readonly settings?: string;
  /** The storage limit for all streams combined, such as "32MB". */
  readonly storeMax?: string;
  /** The address to listen on. The default is 127.0.0.1. */
  readonly host?: string;
}

export async function startBroker(
  t: TestContext,
  options: StandaloneBrokerOptions,
): Promise<StandaloneBroker> {
  const { program, settings = "", host = "127.0.0.1" } = options;
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-nats-"));
  const address = `${host}:${await freePort()}`;
  const monitor = `127.0.0.1:${await freePort()}`;
  const path = join(directory, "nats.conf");
  const limit = options.storeMax === undefined ? "" : `, max_file_store: ${options.storeMax}`;
  const own = `server_name: one, listen: "${address}", http: "${monitor}", max_payload: 8MB
jetstream { store_dir: "${directory}"${limit} }\n`;
  await writeFile(path, own + settings);
  let log = "";
  const start = () => {
    const started = spawn(program, ["-c", path], { stdio: ["ignore", "ignore", "pipe"] });
    started.stderr.on("data", (chunk: Buffer) => (log += String(chunk)));
    return [started, once(started, "exit")] as const;
  };
  let [child, exit] = start();
  t.after(async () => {
    child.kill("SIGKILL");
    await exit;
    await rm(directory, { recursive: true, force: true });
  });
  const logged = async (text: string, from: number): Promise<void> => {
    await until(() => child.exitCode !== null || log.includes(text, from), { explain: () => log });
    if (child.exitCode !== null) throw new Error(`nats-server has ended: ${log}`);
  };
  await logged("Server is ready", 0);
  const reload = async (changed: string): Promise<void> => {
    await writeFile(path, own + changed);
    child.kill("SIGHUP");
    await logged("Reloaded server configuration", log.length);
  };
  const restart: StandaloneBroker["restart"] = async (meanwhile) => {
    child.kill("SIGTERM");
    await exit;
    await meanwhile(join(directory, "jetstream"));
    [child, exit] = start();
    await logged("Server is ready", log.length);
  };
  const signal = (name: NodeJS.Signals): void => void child.kill(name);
  return { address, monitor: `http://${monitor}`, log: () => log, signal, reload, restart };
}
