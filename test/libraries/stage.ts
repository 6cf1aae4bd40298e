/**
 * Runs the processes of the scenarios: a server, a producer, a worker for jobs and one for
 * workflows. Each of the three programs can use either library.
 */
import { spawn } from "node:child_process";
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/index.ts";
import type { Database, Namespace } from "../../src/index.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { pythonEnvironment } from "../support/python-client.ts";
import { freePort } from "../support/real-server.ts";
import { ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

export type Library = "TypeScript" | "Python" | "asyncio";
export type Role = "producer" | "jobs" | "workflows";

export interface Cast extends Readonly<Record<Role, Library>> {
  readonly flags?: readonly string[];
  /** Uses TLS, a password and a namespace. */
  readonly isSecured?: boolean;
}

/** The programs get these as JSON in the variable SCENARIO. */
export interface ProgramSettings {
  readonly grpc: string;
  readonly resp: string;
  readonly namespace: string;
  /** A handler waits while this folder has a file with the id of its job or run. */
  readonly gates: string;
  readonly password?: string;
  readonly caFile?: string;
}

export interface ProducerRequest {
  readonly action:
    | "send"
    | "result"
    | "progress"
    | "cancel"
    | "signal"
    | "retry"
    | "schedule"
    | "buy";
  readonly name: string;
  readonly id?: string;
  readonly data?: unknown;
  readonly options?: {
    readonly in?: number;
    readonly priority?: number;
    readonly meta?: Record<string, string>;
    readonly retry?: { readonly attempts: number };
    readonly replace?: true;
    readonly signal?: string;
    readonly force?: boolean;
  };
}

interface Answer {
  readonly number: number;
  readonly value?: unknown;
  readonly error?: string;
}

const names = {
  jobs: "echo,add,describe,hold,leased,serial,report,flaky,refuse,refused,pay,ship",
  workflows: "double,order,saga,careful,fanout,cart,impatient",
};

export class Stage {
  /** The lines that the workers have printed. */
  readonly lines: string[] = [];
  readonly #cast: Cast;
  readonly #python: string;
  readonly #folder = mkdtempSync(join(tmpdir(), "cronosdb-libraries-"));
  readonly #programs = new Map<Role, ChildProcessWithoutNullStreams>();
  readonly #answers = new Map<number, Answer>();
  #requests = 0;
  #log = "";
  #flags: readonly string[] = [];
  #settings: ProgramSettings | undefined;
  #server: ServerProcess | undefined;
  #db: Database | undefined;

  constructor(cast: Cast, python: string) {
    this.#cast = cast;
    this.#python = python;
  }

  /** The test's own view of the data. */
  get data(): Namespace {
    return must(this.#db).namespace(this.namespace);
  }

  get namespace(): string {
    return this.#cast.isSecured === true ? "shop" : "global";
  }

  async start(t: TestContext): Promise<void> {
    t.after(() => this.#close());
    const [grpc, resp] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const security = this.#cast.isSecured === true ? securityFor(t) : undefined;
    this.#flags = ["--grpc-addr", grpc, "--resp-addr", resp, ...(security?.flags ?? [])];
    const { namespace } = this;
    this.#settings = { grpc, resp, namespace, gates: this.#folder, ...security?.settings };
    await this.startServer();
    this.#db = await connect(grpc, security?.options ?? {});
    if (security !== undefined) await this.#db.namespaces.create(namespace);
    for (const role of ["producer", "jobs", "workflows"] as const) this.startProgram(role);
  }

  async startServer(): Promise<void> {
    const flags = [...this.#flags, ...(this.#cast.flags ?? [])];
    this.#server = await ServerProcess.start(join(this.#folder, "data"), flags);
  }

  async stopServer(signal: NodeJS.Signals): Promise<void> {
    await this.#server?.stop(signal);
  }

  startProgram(role: Role): void {
    const [command = "", ...args] = this.#commandOf(role);
    const env = { ...pythonEnvironment(), SCENARIO: JSON.stringify(this.#settings) };
    const child = spawn(command, args, { env });
    child.stderr.on("data", (chunk: Buffer) => (this.#log += String(chunk)));
    createInterface(child.stdout).on("line", (line) => {
      if (role !== "producer") return void this.lines.push(line);
      const answer = JSON.parse(line) as Answer;
      return void this.#answers.set(answer.number, answer);
    });
    this.#programs.set(role, child);
  }

  /** Sends the signal at once, and resolves with the exit code. */
  async stopProgram(role: Role, signal: NodeJS.Signals): Promise<number | null> {
    const child = must(this.#programs.get(role));
    this.#programs.delete(role);
    if (child.exitCode === null && child.kill(signal)) await once(child, "close");
    return child.exitCode;
  }

  /** Lets the producer make a call with its library. */
  async ask(request: ProducerRequest): Promise<unknown> {
    const number = ++this.#requests;
    must(this.#programs.get("producer")).stdin.write(`${JSON.stringify([number, request])}\n`);
    const { value, error } = await this.until(() => this.#answers.get(number));
    if (error !== undefined) throw new Error(error);
    return value;
  }

  send(name: string, id: string, more: Pick<ProducerRequest, "data" | "options"> = {}) {
    return this.ask({ action: "send", name, id, ...more });
  }

  result(name: string, id: string): Promise<unknown> {
    return this.ask({ action: "result", name, id });
  }

  closeGate(id: string): void {
    writeFileSync(join(this.#folder, id), "");
  }

  openGate(id: string): void {
    rmSync(join(this.#folder, id));
  }

  /** Returns what the workers have printed about a job or run, without its id. */
  linesOf(id: string): string[] {
    return this.lines.flatMap((line) =>
      line.startsWith(`${id} `) ? line.slice(id.length + 1) : [],
    );
  }

  async printed(id: string, start: string): Promise<void> {
    await this.until(() => this.linesOf(id).some((line) => line.startsWith(start)));
  }

  /** Like until(), but fails with the programs' output, and at once if one of them has exited. */
  until<T>(probe: () => T | false | undefined | Promise<T | false | undefined>): Promise<T> {
    const explain = () => `${this.lines.join("\n")}\n${this.#log.slice(-8000)}`;
    const whileRunning = () => {
      for (const [role, { exitCode }] of this.#programs)
        if (exitCode !== null) throw new Error(`The program "${role}" has exited:\n${explain()}`);
      return probe();
    };
    return until(whileRunning, { explain });
  }

  #commandOf(role: Role): string[] {
    const library = this.#cast[role];
    if (library === "TypeScript") {
      const args = role === "producer" ? ["produce"] : ["work", names[role]];
      return [process.execPath, join(import.meta.dirname, "program.js"), ...args];
    }
    if (role === "producer") return [this.#python, "-m", "scenario_producer", library];
    const app = library === "asyncio" ? "scenario_asyncio" : "scenario_plain";
    return [this.#python, "-m", "cronosdb", app, "--only", names[role]];
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#programs.keys()].map((role) => this.stopProgram(role, "SIGKILL")));
    await this.#db?.close();
    await this.stopServer("SIGTERM");
    rmSync(this.#folder, { recursive: true });
  }
}

function securityFor(t: TestContext) {
  const authority = new CertificateAuthority();
  const { cert, key, ca } = writePemFiles(t, { ...authority.issue(), ca: authority.cert });
  const password = "change-me";
  return {
    flags: ["--tls-cert", cert, "--tls-key", key, "--tls-only", "--requirepass", password],
    settings: { password, caFile: ca },
    options: { password, tls: { ca: readFileSync(ca, "utf8") } },
  };
}
