/**
 * Runs a CronosDB server in a child process, for tests that stop, kill and restart it. The server
 * listens on free ports, and its log is captured for failure messages.
 */
import { spawn } from "node:child_process";
import type { ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import type { ServerReadyAnnouncement } from "../../src/server/server.ts";

const ownProgram = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));

/** The exit status and output of a process. The server writes its log to `stderr`. */
export interface ProcessExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Options for launching the `cronosdb` program. */
export interface ProgramOptions {
  /** The script to run instead of the current build, such as an older version. */
  readonly program?: string;
  /** A command and arguments that start the server as their child. */
  readonly launcher?: readonly string[];
  /** Environment variables to add to those of this process. */
  readonly environment?: Readonly<Record<string, string>>;
}

export class ServerProcess {
  readonly ready: ServerReadyAnnouncement;
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #end: Promise<ProcessExit>;
  readonly #log: () => string;

  private constructor(
    child: ChildProcessByStdio<null, Readable, Readable>,
    ready: ServerReadyAnnouncement,
    { end, log }: { readonly end: Promise<ProcessExit>; readonly log: () => string },
  ) {
    this.#log = log;
    this.#child = child;
    this.ready = ready;
    this.#end = end;
  }

  /** Starts a server and waits until it is ready. Rejects with its log if it exits first. */
  static async start(
    dataDir: string,
    flags: readonly string[] = [],
    options: ProgramOptions = {},
  ): Promise<ServerProcess> {
    const ports = ["--grpc-addr", ":0", "--http-addr", ":0", "--resp-addr", ":0"];
    const child = startCommand(["serve", "--data-dir", dataDir, ...ports, ...flags], options);
    const end = waitForExit(child);
    let log = "";
    child.stderr.on("data", (chunk: Buffer) => (log += String(chunk)));
    const line = once(createInterface(child.stdout), "line").then(([text]) => String(text));
    const first = await Promise.race([line, end]);
    if (typeof first !== "string") throw new Error(`Server did not start: ${first.stderr}`);
    return new ServerProcess(child, JSON.parse(first) as ServerReadyAnnouncement, {
      end,
      log: () => log,
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get respPort(): number {
    return Number(this.ready.resp?.split(":").at(-1));
  }

  /** The latest process of each shard of a sharded server, parsed from the log. */
  get shards(): readonly { readonly pid: number; readonly port: number }[] {
    const shards: { pid: number; port: number }[] = [];
    const ready = /"shard":(\d+),"process":(\d+),"port":(\d+)/g;
    for (const [, shard, pid, port] of this.#log().matchAll(ready)) {
      shards[Number(shard)] = { pid: Number(pid), port: Number(port) };
    }
    return shards;
  }

  /** Returns the full URL of an HTTP path. */
  url(path: string): string {
    return `http://${this.ready.http ?? ""}${path}`;
  }

  /** Resolves when the server logs `text`. With "ever", earlier output also counts. */
  logged(text: string, when: "later" | "ever" = "later"): Promise<void> {
    let seen = when === "ever" ? this.#log() : "";
    if (seen.includes(text)) return Promise.resolve();
    return new Promise((resolve) => {
      this.#child.stderr.on("data", (chunk: Buffer) => {
        seen += String(chunk);
        if (seen.includes(text)) resolve();
      });
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends the signal and waits for the process to exit. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<ProcessExit> {
    this.signal(signal);
    return this.#end;
  }
}

/** Runs `cronosdb` with these arguments and waits for it to exit. */
export function runCommand(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<ProcessExit> {
  return waitForExit(startCommand(args, { environment }));
}

/** Starts `cronosdb` with these arguments. */
export function startCommand(
  args: readonly string[],
  { program = ownProgram, launcher = [], environment = {} }: ProgramOptions,
): ChildProcessByStdio<null, Readable, Readable> {
  const [command = "", ...rest] = [...launcher, process.execPath, program];
  return spawn(command, [...rest, ...args], {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...environment },
  });
}

/** Waits for a process to exit and returns its status and output. */
export async function waitForExit(
  child: ChildProcessByStdio<null, Readable, Readable>,
): Promise<ProcessExit> {
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => (stdout += String(chunk)));
  child.stderr.on("data", (chunk: Buffer) => (stderr += String(chunk)));
  const [code, signal] = (await once(child, "close")) as [number | null, NodeJS.Signals | null];
  return { code, signal, stdout, stderr };
}
