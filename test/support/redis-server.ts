/** Runs a real redis-server without persistence, as the reference for comparisons. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { freePort, requireServer } from "./real-server.ts";
import { RespConnection } from "./resp-connection.ts";
import { until } from "./until.ts";

/**
 * Starts a server for the duration of the test and returns its port. It loads dump.rdb from
 * `folder`. Skips the test and returns undefined if redis-server is not installed.
 */
export async function startRedisServer(
  t: TestContext,
  folder?: string,
  flags: readonly string[] = [],
): Promise<number | undefined> {
  const program = requireServer(t, "redis-server");
  if (program === undefined) return undefined;
  const port = await freePort();
  const options = ["--port", String(port), "--save", "", "--appendonly", "no", ...flags];
  if (folder !== undefined) options.push("--dir", folder);
  // The generous memory limit only keeps a runaway test from exhausting the machine.
  const server = spawn(program, [...options, "--maxmemory", "1gb"], { stdio: "ignore" });
  const exited = once(server, "exit");
  const stop = (): void => void server.kill("SIGKILL");
  // An aborted test runs no hooks, so without this handler the server would outlive it.
  const breakOff = (): void => {
    stop();
    process.exit(1);
  };
  process.once("exit", stop);
  process.once("SIGTERM", breakOff);
  t.after(async () => {
    stop();
    await exited;
    process.off("exit", stop);
    process.off("SIGTERM", breakOff);
  });
  await until(() => isReady(port));
  return port;
}

/** Reports whether the server is listening and has loaded its keys. */
async function isReady(port: number): Promise<boolean> {
  const connection = await RespConnection.open(port).catch(() => undefined);
  if (connection === undefined) return false;
  connection.ask("PING");
  return (await connection.line().finally(() => connection.close())) === "+PONG";
}
