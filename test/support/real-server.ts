/**
 * Locates the external servers and clients that some tests need, such as nats-server and influx.
 * Debian packages all of them except mongod. On a developer's machine, a test that needs a missing
 * program is skipped with a message. With CI=true it fails, so that no skip goes unnoticed.
 */
import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";

export { reservePort as freePort } from "../../src/cli/cluster/reserve-port.ts";

export type ServerName =
  | "beanstalkd"
  | "chromium"
  | "minio"
  | "mongod"
  | "nats-server"
  | "redis-server"
  | "redis-benchmark"
  | "redis-cli"
  | "mongodump"
  | "mongorestore"
  | "etcd"
  | "influx"
  | "influxd"
  | "prometheus"
  | "victoria-metrics";

/** Debian puts servers into sbin, which the PATH of an ordinary user does not always have. */
const moreFolders = ["/usr/sbin", "/usr/local/sbin"];

/** Returns the path of the server's executable, or undefined if it is not installed. */
export function findServer(name: ServerName): string | undefined {
  return findExecutables(name)[0];
}

/** Returns every executable with this name. tools/install-current may add a newer version. */
export function findExecutables(name: string, environment = process.env): string[] {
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
 * Returns the path of the server's executable. If it is missing, marks the test as skipped and
 * returns undefined, or throws if CI=true.
 */
export function requireServer(t: TestContext, name: ServerName): string | undefined {
  return required(t, findServer(name), missingServerMessage(name));
}

/** Returns a Python interpreter that has the package. Skips or throws like requireServer(). */
export function requirePython(t: TestContext, name: "redis" | "influxdb"): string | undefined {
  const python = findExecutables("python3").find((path) => {
    return spawnSync(path, ["-c", `import ${name}`]).status === 0;
  });
  return required(t, python, missingServerMessage(`python3-${name}`));
}

function required(t: TestContext, path: string | undefined, missing: string): string | undefined {
  if (path !== undefined) return path;
  if (process.env["CI"] === "true") throw new Error(missing);
  t.skip(missing);
  return undefined;
}

/** The message for a server that findServer() does not find. */
export function missingServerMessage(
  name: ServerName | "python3-redis" | "python3-influxdb",
): string {
  const installer = /^(?:mongo|minio)/.test(name) ? "install-current" : "install-servers";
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
