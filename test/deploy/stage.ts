/**
 * A staging environment that runs the files in deploy/ without containers or systemd. It maps
 * absolute paths into a temporary root and addresses to free ports on 127.0.0.1, and changes
 * nothing else.
 */
import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { projectRoot } from "../../tools/source-tree.ts";
import { freePort } from "../support/real-server.ts";
import { waitForExit } from "../support/server-process.ts";
import type { ProcessExit } from "../support/server-process.ts";

const absolutePath = /(?<=^|[\s"'=])\/(?!dev\/null)[\w./+-]+/g;
const address = /\b([\w.]+):(\d{4})\b/g;
const ownHosts: ReadonlySet<string> = new Set(["0.0.0.0", "127.0.0.1"]);

export interface StartedProcess {
  readonly child: ChildProcess;
  readonly end: Promise<ProcessExit>;
}

export interface StartOptions {
  /** The complete environment of the process, except for PATH. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly cwd?: string;
  readonly uid?: number;
  readonly gid?: number;
}

export function deployFile(name: string): string {
  return readFileSync(join(projectRoot, "deploy", name), "utf8");
}

export class StagingEnvironment {
  readonly root = mkdtempSync(join(tmpdir(), "cronosdb-deploy-"));
  readonly #ports = new Map<string, Promise<number>>();
  readonly #started: StartedProcess[] = [];

  constructor() {
    chmodSync(this.root, 0o755);
    mkdirSync(this.path("/usr/local/bin"), { recursive: true });
  }

  path(absolute: string): string {
    return join(this.root, absolute);
  }

  /** Rewrites the absolute paths in `text` to point into the temporary root or a mount. */
  rewritePaths(text: string, mounts: ReadonlyMap<string, string> = new Map()): string {
    return text.replaceAll(absolutePath, (path) => {
      const mount = [...mounts].find(([inside]) => `${path}/`.startsWith(`${inside}/`));
      return mount === undefined ? this.path(path) : mount[1] + path.slice(mount[0].length);
    });
  }

  /** Rewrites the addresses in `text` to local ports. Loopback addresses refer to `host`. */
  async rewriteAddresses(text: string, host: string): Promise<string> {
    const ports: number[] = [];
    for (const [, name = "", port] of text.matchAll(address)) {
      const key = `${ownHosts.has(name) ? host : name}:${port}`;
      const known = this.#ports.get(key) ?? freePort();
      this.#ports.set(key, known);
      ports.push(await known);
    }
    return text.replaceAll(address, () => `127.0.0.1:${ports.shift()}`);
  }

  start([program = "", ...args]: readonly string[], options: StartOptions = {}): StartedProcess {
    const folders = [this.path("/usr/local/bin"), dirname(process.execPath), process.env["PATH"]];
    const env = { ...options.env, PATH: [...folders, "/usr/sbin"].join(delimiter) };
    const child = spawn(program, args, { ...options, env, stdio: ["ignore", "pipe", "pipe"] });
    const started = { child, end: waitForExit(child) };
    this.#started.push(started);
    return started;
  }

  /** Runs a command and returns its output. Rejects if the exit code is not 0. */
  async run(command: readonly string[], options: StartOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.start(command, options).end;
    if (code === 0) return stdout;
    throw new Error(`${command.join(" ")} ended with ${code}: ${stdout}${stderr}`);
  }

  /** Kills the remaining processes and deletes the temporary root. */
  async close(): Promise<void> {
    for (const { child } of this.#started) child.kill("SIGKILL");
    await Promise.allSettled(this.#started.map(({ end }) => end));
    rmSync(this.root, { recursive: true, force: true });
  }
}
