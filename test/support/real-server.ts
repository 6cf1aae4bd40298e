/**
 * Real servers that some tests run against, and clients: nats-server, redis-server, influx, … All
 * but mongod are in Debian. They are optional on a developer's machine: tests that need a missing
 * one are skipped with a line that says so. With CI=true a missing server is a failure, so that
 * nothing is skipped unseen.
 */
import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";

export { ownPort as freePort } from "../../src/cli/cluster/own-port.ts";

export type ServerName =
  | "beanstalkd"
  | "chromium"
  | "mongod"
  | "nats-server"
  | "redis-server"
  | "redis-benchmark"
  | "redis-cli"
  | "etcd"
  | "influx"
  | "influxd"
  | "victoria-metrics";

/** Debian puts servers into sbin, which the PATH of an ordinary user does not always have. */
const moreFolders = ["/usr/sbin", "/usr/local/sbin"];

/** The path of the server's program, or undefined if it is not installed. */
export function findServer(name: ServerName): string | undefined {
  return programs(name)[0];
}

/** All programs of this name: tools/install-current adds a newer one beside the system's. */
export function programs(name: string, environment = process.env): string[] {
  if (environment["TEST_SUITE"] === "quick") {
    throw new Error(`A quick test must not need ${name}: move it in tools/testing/tiers.ts`);
  }
  const folders = [...(environment["PATH"] ?? "").split(delimiter), ...moreFolders];
  return folders
    .filter((folder) => folder !== "")
    .map((folder) => join(folder, name))
    .filter(isExecutable);
}

/**
 * The path of the server's program. When it is missing, the test is skipped (undefined is returned
 * and the caller returns); with CI=true it fails instead.
 */
export function requireServer(t: TestContext, name: ServerName): string | undefined {
  return required(t, findServer(name), missingServer(name));
}

/** A Python that has this package, in the same way. */
export function requirePython(t: TestContext, name: "redis" | "influxdb"): string | undefined {
  const python = programs("python3").find((path) => {
    return spawnSync(path, ["-c", `import ${name}`]).status === 0;
  });
  return required(t, python, missingServer(`python3-${name}`));
}

function required(t: TestContext, path: string | undefined, missing: string): string | undefined {
  if (path !== undefined) return path;
  if (process.env["CI"] === "true") throw new Error(missing);
  t.skip(missing);
  return undefined;
}

/** The message for a server that findServer() does not find. */
export function missingServer(name: ServerName | "python3-redis" | "python3-influxdb"): string {
  const installer = name === "mongod" ? "install-current" : "install-servers";
  return `${name} is not installed (tools/${installer} installs it)`;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
