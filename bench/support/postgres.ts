/** Runs PostgreSQL with default settings on a temporary directory, with pgbench as the client. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { freePort } from "../../test/support/real-server.ts";
import { withDirectory } from "./cronosdb.ts";

const debianFolder = "/usr/lib/postgresql";
const startTimeoutMs = 60_000;

export interface Postgres {
  readonly pid: number;
  readonly url: string;
  /** Runs SQL statements and throws if they fail. */
  run(sql: string): void;
  /** Runs pgbench with a script and returns what it prints. */
  bench(script: string, flags: readonly string[]): Promise<string>;
}

/** Calls `run` with a new server. Returns undefined if PostgreSQL is not installed. */
export async function withPostgres<T>(
  run: (server: Postgres) => Promise<T>,
): Promise<T | undefined> {
  const folder = programs();
  if (folder === undefined) return undefined;
  return withDirectory(async (directory) => {
    const owner = ownerOf(directory);
    const data = join(directory, "data");
    const initdb = ["-D", data, "-U", "bench", "--auth=trust"];
    execFileSync(join(folder, "initdb"), initdb, { ...owner, cwd: directory, stdio: "ignore" });
    const port = String(await freePort());
    const flags = ["-D", data, "-p", port, "-h", "127.0.0.1", "-k", directory];
    const child = spawn(join(folder, "postgres"), flags, { ...owner, stdio: "ignore" });
    const closed = once(child, "close");
    const to = ["-h", "127.0.0.1", "-p", port, "-U", "bench"];
    const sql = (text: string): boolean => {
      return spawnSync(join(folder, "psql"), [...to, "-qc", text, "postgres"]).status === 0;
    };
    try {
      for (const start = Date.now(); !sql("SELECT 1"); await sleep(100)) {
        if (Date.now() - start > startTimeoutMs) throw new Error("PostgreSQL is not ready");
      }
      return await run({
        pid: must(child.pid),
        url: `postgresql://bench:unused@127.0.0.1:${port}/postgres`,
        run(text) {
          if (!sql(text)) throw new Error(`PostgreSQL refused: ${text}`);
        },
        async bench(script, more) {
          const file = join(directory, "script.sql");
          writeFileSync(file, script);
          const args = [...to, "-n", "-f", file, ...more, "postgres"];
          const client = spawn(join(folder, "pgbench"), args, {
            stdio: ["ignore", "pipe", "ignore"],
          });
          let printed = "";
          client.stdout.on("data", (text: Buffer) => (printed += String(text)));
          await once(client, "close");
          return printed;
        },
      });
    } finally {
      child.kill("SIGINT");
      await closed;
    }
  });
}

/** Returns the bin directory of the newest PostgreSQL version in Debian's layout, if any. */
function programs(): string | undefined {
  if (!existsSync(debianFolder)) return undefined;
  const [newest] = readdirSync(debianFolder).sort((a, b) => Number(b) - Number(a));
  const folder = join(debianFolder, newest ?? "", "bin");
  return existsSync(join(folder, "postgres")) ? folder : undefined;
}

/** Returns the user to run the server as. PostgreSQL refuses root, so root uses "postgres". */
function ownerOf(directory: string): { readonly uid?: number; readonly gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const idOf = (flag: string): number => {
    return Number(execFileSync("id", [flag, "postgres"], { encoding: "utf8" }));
  };
  const owner = { uid: idOf("-u"), gid: idOf("-g") };
  chownSync(directory, owner.uid, owner.gid);
  return owner;
}
