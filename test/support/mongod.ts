/** Runs a real mongod in a temporary directory, as the reference for comparisons. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MongoClient } from "mongodb";
import { freePort } from "./real-server.ts";

export interface Mongod {
  readonly port: number;
  readonly pid: number;
  readonly client: MongoClient;
}

export async function withMongod<T>(
  program: string,
  run: (server: Mongod) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), "mongod-"));
  const port = await freePort();
  const flags = ["--dbpath", directory, "--port", String(port), "--bind_ip", "127.0.0.1"];
  const more = ["--nounixsocket", "--wiredTigerCacheSizeGB", "0.5"];
  const server = spawn(program, [...flags, ...more], { stdio: "ignore" });
  const exited = once(server, "exit");
  const stop = (): void => void server.kill("SIGKILL");
  process.once("exit", stop);
  const options = { serverSelectionTimeoutMS: 120_000, minHeartbeatFrequencyMS: 50 };
  const client = new MongoClient(`mongodb://127.0.0.1:${port}/`, options);
  try {
    await client.connect();
    return await run({ port, pid: server.pid ?? 0, client });
  } finally {
    await client.close();
    stop();
    await exited;
    process.off("exit", stop);
    await rm(directory, { recursive: true, force: true });
  }
}
