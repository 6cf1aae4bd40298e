/** Runs one test process (test-process.ts) and collects what it reports. */
import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { projectRoot } from "../source-tree.ts";
import { EVENTS_DESCRIPTOR } from "./process-events.ts";
import type { ProcessEvent, TestResult } from "./process-events.ts";

const OUTPUT_CHARACTERS_MAX = 20_000;

export interface ProcessOptions {
  readonly environment: NodeJS.ProcessEnv;
  /** Options of Node, such as --test-name-pattern. */
  readonly nodeOptions?: readonly string[];
  /** The path of the Node executable, if it is not the running one. */
  readonly node?: string | undefined;
  /** A file that takes longer hangs. By default there is no limit. */
  readonly fileMsMax?: number | undefined;
  /** Ends the process, and what it has started. */
  readonly signal?: AbortSignal;
}

export interface FileTime {
  readonly file: string;
  readonly cpuMs: number;
  readonly wallMs: number;
}

export interface ProcessResult {
  readonly files: readonly string[];
  readonly tests: readonly TestResult[];
  readonly times: readonly FileTime[];
  /** The processor time of the process, including the loading of modules. */
  readonly cpuMs: number;
  readonly wallMs: number;
  /** The end of what its tests have printed. */
  readonly output: string;
}

/** A crash, a hang or an error outside of any test is reported as a failed test. */
export async function runProcess(
  files: readonly string[],
  options: ProcessOptions,
): Promise<ProcessResult> {
  const { environment, nodeOptions = [], node = process.execPath, fileMsMax, signal } = options;
  const reporter = `--test-reporter=${join(import.meta.dirname, "reporter.js")}`;
  const args = [reporter, ...nodeOptions, join(import.meta.dirname, "test-process.js"), ...files];
  const child = spawn(node, args, {
    cwd: projectRoot,
    env: environment,
    stdio: ["ignore", "pipe", "pipe", "pipe"],
    // A process group of its own, so that the servers of a failed test can be ended with it.
    detached: true,
  });
  const record = new ProcessRecord(files);
  const kill = (): void => killGroup(child);
  let hasHung = false;
  const watchdog =
    fileMsMax === undefined
      ? undefined
      : setTimeout(() => {
          hasHung = true;
          kill();
        }, fileMsMax);
  signal?.addEventListener("abort", kill);
  child.once("exit", kill);
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding("utf8").on("data", (text: string) => record.print(text));
  }
  createInterface(child.stdio[EVENTS_DESCRIPTOR] as Readable).on("line", (line) => {
    // A killed process may leave half a line.
    if (!line.endsWith("}")) return;
    const event = JSON.parse(line) as ProcessEvent;
    if (event.kind === "end") watchdog?.refresh();
    record.add(event);
  });
  const [status, endSignal] = (await once(child, "close")) as [number | null, string | null];
  clearTimeout(watchdog);
  signal?.removeEventListener("abort", kill);
  if (hasHung) return record.result(`was killed: no file ended within ${fileMsMax} ms`);
  if (endSignal !== null) return record.result(`ended with ${endSignal}`);
  return record.result(undefined, status);
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // The whole group has already exited.
  }
}

class ProcessRecord {
  readonly #files: readonly string[];
  readonly #startMs = performance.now();
  readonly #tests: TestResult[] = [];
  readonly #times: FileTime[] = [];
  #file: FileTime;
  #test = "";
  #uncaught: string | undefined;
  #cpuMs = 0;
  #output = "";

  constructor(files: readonly string[]) {
    this.#files = files;
    this.#file = { file: files[0] ?? "", cpuMs: 0, wallMs: this.#startMs };
  }

  print(text: string): void {
    this.#output = (this.#output + text).slice(-OUTPUT_CHARACTERS_MAX);
  }

  add(event: ProcessEvent): void {
    switch (event.kind) {
      case "result":
        this.#tests.push(event);
        break;
      case "note":
        this.print(`${event.text}\n`);
        break;
      case "uncaught":
        this.#uncaught ??= event.text;
        break;
      case "running":
        this.#test = event.name;
        break;
      case "begin":
        this.#file = { file: event.file, cpuMs: event.cpuMs, wallMs: performance.now() };
        break;
      case "end":
        this.#cpuMs = event.cpuMs;
        this.#times.push({
          file: event.file,
          cpuMs: event.cpuMs - this.#file.cpuMs,
          wallMs: performance.now() - this.#file.wallMs,
        });
    }
  }

  result(crash: string | undefined, status: number | null = null): ProcessResult {
    const wallMs = performance.now() - this.#startMs;
    const tests = [...this.#tests];
    const problem = crash ?? this.#unexplained(status);
    if (problem !== undefined) {
      const text = `The last test that began: ${this.#test}\nThe process ${problem}`;
      const { file } = this.#file;
      tests.push({ kind: "result", file, name: "(its process)", outcome: "failed", wallMs, text });
    }
    const output = this.#output;
    return { files: this.#files, tests, times: this.#times, cpuMs: this.#cpuMs, wallMs, output };
  }

  /** What is wrong with a process that exited, beyond the failures that it has reported. */
  #unexplained(status: number | null): string | undefined {
    if (this.#uncaught !== undefined) return `ended with an uncaught error: ${this.#uncaught}`;
    const failed = this.#tests.filter(({ outcome }) => outcome === "failed");
    if (status !== 0 && failed.length === 0) return `exited with status ${status}`;
    const accounted = new Set([...this.#times, ...this.#tests].map(({ file }) => file));
    const isCutShort = this.#files.some((file) => !accounted.has(file));
    const hasOpenFile = !this.#times.some(({ file }) => file === this.#file.file);
    if (isCutShort || (hasOpenFile && failed.length === 0)) return "exited before its last test";
    return undefined;
  }
}
