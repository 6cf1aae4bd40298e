/**
 * Runs beanstalkd on a temporary directory. It is configured to sync each job to its log before
 * replying, which matches the default durability of CronosDB.
 */
import { execFileSync, spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { findServer, freePort, missingServerMessage } from "../../test/support/real-server.ts";
import { BeanstalkdConnection } from "./beanstalkd-connection.ts";
import { withDirectory } from "./cronosdb.ts";

/** The interval between fsyncs. Zero means one fsync per job. */
const syncEveryMs = "0";
const startTimeoutMs = 60_000;

/** Starts a server, calls `run` with its port and then stops the server. */
export function withBeanstalkd<T>(run: (port: number) => Promise<T>): Promise<T> {
  return withDirectory(async (directory) => {
    const port = await freePort();
    const where = ["-l", "127.0.0.1", "-p", String(port), "-b", directory];
    const child = spawn(program(), [...where, "-f", syncEveryMs], { stdio: "inherit" });
    const closed = once(child, "close");
    try {
      await listening(child, port);
      return await run(port);
    } finally {
      child.kill();
      await closed;
    }
  });
}

/** Returns the installed version, such as "1.12". */
export function beanstalkdVersion(): string {
  return execFileSync(program(), ["-v"], { encoding: "utf8" }).trim().replace(/^\D*/, "");
}

function program(): string {
  const path = findServer("beanstalkd");
  if (path === undefined) throw new Error(missingServerMessage("beanstalkd"));
  return path;
}

/** Polls until the server accepts connections, since it prints nothing when it is ready. */
async function listening(server: ChildProcess, port: number): Promise<void> {
  const deadline = performance.now() + startTimeoutMs;
  for (;;) {
    try {
      return await (await BeanstalkdConnection.connect(port)).close();
    } catch (cause) {
      const hasEnded = server.exitCode !== null || performance.now() > deadline;
      if (hasEnded) throw new Error("beanstalkd does not answer", { cause });
      await sleep(10);
    }
  }
}
