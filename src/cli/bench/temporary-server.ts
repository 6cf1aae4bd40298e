/**
 * Runs a temporary server for one measurement, with default settings and a temporary data
 * directory.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { CronosError } from "../../base/errors.ts";

/** The server's "host:port" address for each protocol. */
export type BenchServerAddresses = Readonly<Record<"grpc" | "http" | "resp", string>>;

export interface TemporaryServerOptions {
  readonly program: string;
  /** The directory in which the temporary data directory is created. */
  readonly parent: string;
  readonly processes: number;
}

export async function withTemporaryServer<T>(
  { program, parent, processes }: TemporaryServerOptions,
  use: (addresses: BenchServerAddresses) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(parent, "cronosdb-bench-"));
  const ports = ["grpc", "http", "resp"].flatMap((name) => [`--${name}-addr`, "127.0.0.1:0"]);
  const flags = ["--data-dir", folder, "--processes", `${processes}`, "--mongo-addr", "off"];
  const own = Object.entries(process.env).filter(([name]) => !name.startsWith("CRONOS"));
  const server = spawn(process.execPath, [program, "serve", ...flags, ...ports], {
    stdio: ["ignore", "pipe", "pipe"],
    env: Object.fromEntries(own),
  });
  const remove = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  const abandon = (): void => void (server.kill("SIGKILL"), remove());
  process.once("exit", abandon);
  let lastLine = "";
  createInterface(server.stderr).on("line", (line) => (lastLine = line));
  const ended = once(server, "close");
  try {
    const ready = once(createInterface(server.stdout), "line") as Promise<[string]>;
    const [line] = await Promise.race([ready, ended.then(() => [])]);
    if (line !== undefined) return await use(JSON.parse(line) as BenchServerAddresses);
    throw new CronosError("UNAVAILABLE", `A server for the benchmark did not start: ${lastLine}`);
  } finally {
    server.kill("SIGTERM");
    await ended;
    process.off("exit", abandon);
    remove();
  }
}
