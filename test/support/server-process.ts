/**
 * A CronosDB server as a process of its own, for tests that stop, kill and restart it. Listens on
 * free ports; its log is kept for the message of a failing test.
 */
import { spawn } from "node:child_process";
import type { ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import type { ReadyLine } from "../../src/server/server.ts";

const ownProgram = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));

/** How a process ended; `stderr` is its log. */
export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** What is started, and by what. */
export interface ProgramOptions {
  /** The command of another version. */
  readonly program?: string;
  /** A command and arguments that start the server as their child. */
  readonly launcher?: readonly string[];
  /** Beside the variables of this process. */
  readonly environment?: Readonly<Record<string, string>>;
}

export class ServerProcess {
  readonly ready: ReadyLine;
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #end: Promise<ProcessEnd>;
  readonly #log: () => string;

  private constructor(
    child: ChildProcessByStdio<null, Readable, Readable>,
    ready: ReadyLine,
    { end, log }: { readonly end: Promise<ProcessEnd>; readonly log: () => string },
  ) {
    this.#log = log;
    this.#child = child;
    this.ready = ready;
    this.#end = end;
  }

  /** Starts a server and waits until it is ready; rejects with its log when it is not. */
  static async start(
    dataDir: string,
    flags: readonly string[] = [],
    options: ProgramOptions = {},
  ): Promise<ServerProcess> {
    const ports = ["--grpc-addr", ":0", "--http-addr", ":0", "--resp-addr", ":0"];
    const child = startCommand(["serve", "--data-dir", dataDir, ...ports, ...flags], options);
    const end = endOf(child);
    let log = "";
    child.stderr.on("data", (chunk: Buffer) => (log += String(chunk)));
    const line = once(createInterface(child.stdout), "line").then(([text]) => String(text));
    const first = await Promise.race([line, end]);
    if (typeof first !== "string") throw new Error(`Server did not start: ${first.stderr}`);
    return new ServerProcess(child, JSON.parse(first) as ReadyLine, { end, log: () => log });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get respPort(): number {
    return Number(this.ready.resp?.split(":").at(-1));
  }

  /** With several: the newest process of each, as the log names it. */
  get shards(): readonly { readonly pid: number; readonly port: number }[] {
    const shards: { pid: number; port: number }[] = [];
    const ready = /"shard":(\d+),"process":(\d+),"port":(\d+)/g;
    for (const [, shard, pid, port] of this.#log().matchAll(ready)) {
      shards[Number(shard)] = { pid: Number(pid), port: Number(port) };
    }
    return shards;
  }

  /** The address of a path of the HTTP interface. */
  url(path: string): string {
    return `http://${this.ready.http ?? ""}${path}`;
  }

  /** Resolves when a message with this text is in the server's log from now on, or at all. */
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

  /** Sends the signal and waits for the end. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<ProcessEnd> {
    this.signal(signal);
    return this.#end;
  }
}

/** Runs `cronosdb` with these arguments to its end. */
export function runCommand(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<ProcessEnd> {
  return endOf(startCommand(args, { environment }));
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

/** Collects what a process writes until its end. */
export async function endOf(
  child: ChildProcessByStdio<null, Readable, Readable>,
): Promise<ProcessEnd> {
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => (stdout += String(chunk)));
  child.stderr.on("data", (chunk: Buffer) => (stderr += String(chunk)));
  const [code, signal] = (await once(child, "close")) as [number | null, NodeJS.Signals | null];
  return { code, signal, stdout, stderr };
}
