/** A cluster node in a child process, which tests can stop and restart on the same ports. */
import { rm } from "node:fs/promises";
import { createInterface } from "node:readline";
import { must } from "../../src/base/assert.ts";
import { reservePort } from "../../src/cli/cluster/reserve-port.ts";
import type { ClusterView } from "../../src/cluster/cluster-view.ts";
import { longTimeoutOptions } from "./cluster-deadlines.ts";
import { RespConnection } from "./resp-connection.ts";
import { waitForExit, startCommand } from "./server-process.ts";
import type { ProcessExit } from "./server-process.ts";

/** A role that a node assumed, with the time from performance.now(). */
export interface RoleChange {
  readonly role: string;
  readonly at: number;
}

export interface NodeOptions {
  readonly name: string;
  readonly directory: string;
  /** The addresses of the NATS servers. */
  readonly servers: readonly string[];
  readonly flags?: readonly string[];
  /** The program to run until upgrade(). The default is the current build. */
  readonly program?: string | undefined;
  readonly hasMongo?: boolean;
  readonly environment?: Readonly<Record<string, string>>;
}

/** Port flags for a node that should fail to start. It opens its ports before it fails. */
export const ephemeralPortFlags = ["--grpc-addr=:0", "--http-addr=:0", "--resp-addr=:0"];

/** The result of stop() when no process is running. */
const noEnd: ProcessExit = { code: null, signal: null, stdout: "", stderr: "" };

type Child = ReturnType<typeof startCommand>;
type PortName = "grpc" | "http" | "resp";
type Ports = Readonly<Record<PortName, number> & { mongo?: number }>;

export class NodeProcess {
  readonly name: string;
  readonly ports: Ports;
  /** The role changes that the current process has logged. */
  roles: RoleChange[] = [];
  #options: NodeOptions;
  /** The node's log output, accumulated across restarts. */
  #log = "";
  #process: { readonly child: Child; readonly end: Promise<ProcessExit> } | undefined;
  /** The processes that were stopped on purpose. */
  readonly #stopped = new WeakSet<Child>();

  private constructor(options: NodeOptions, ports: Ports) {
    this.name = options.name;
    this.#options = options;
    this.ports = ports;
  }

  /** Allocates the ports of a node without starting its process. */
  static async plan(options: NodeOptions): Promise<NodeProcess> {
    const grpc = await reservePort();
    const http = await reservePort();
    const resp = await reservePort();
    const mongo = options.hasMongo === true ? { mongo: await reservePort() } : {};
    return new NodeProcess(options, { grpc, http, resp, ...mongo });
  }

  get directory(): string {
    return this.#options.directory;
  }

  get role(): string | undefined {
    return this.roles.at(-1)?.role;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  get log(): string {
    return this.#log;
  }

  get pid(): number {
    return this.#process?.child.pid ?? 0;
  }

  /** The address of the MongoDB port, which requires the `hasMongo` option. */
  get mongoAddress(): string {
    return `127.0.0.1:${must(this.ports.mongo)}`;
  }

  /** The listening addresses, in the format of a server's ready line. */
  get ready(): Readonly<Record<PortName, string>> {
    const { grpc, http, resp } = this.ports;
    return { grpc: `127.0.0.1:${grpc}`, http: `127.0.0.1:${http}`, resp: `127.0.0.1:${resp}` };
  }

  /** Returns the full URL of an HTTP path. */
  url(path: string): string {
    return `http://127.0.0.1:${this.ports.http}${path}`;
  }

  /** Starts the process and waits until it is ready. Rejects with its log if it exits first. */
  async start(): Promise<void> {
    const { name, directory, servers, program, flags = [], environment = {} } = this.#options;
    const ports = Object.entries(this.ports).map(([port, at]) => `--${port}-addr=127.0.0.1:${at}`);
    const place = [`--data-dir=${directory}`, `--cluster=${servers.join(",")}`];
    const args = ["serve", ...place, `--node-id=${name}`, ...ports, ...flags];
    const child = startCommand(args, { environment, ...(program !== undefined && { program }) });
    const end = waitForExit(child);
    this.#process = { child, end };
    void end.then(() => this.#ended(child));
    const roles: RoleChange[] = [];
    this.roles = roles;
    createInterface(child.stderr).on("line", (line) => {
      this.#log += `${line}\n`;
      const role = /"role":"([^"]+)"/.exec(line)?.[1];
      if (role !== undefined) roles.push({ role, at: performance.now() });
    });
    const ended = await Promise.race([
      new Promise<undefined>((resolve) => child.stdout.once("data", () => resolve(undefined))),
      end,
    ]);
    if (ended !== undefined && !this.#stopped.has(child)) {
      throw new Error(`Node ${name} did not start: ${ended.stderr}`);
    }
  }

  /** Restarts the node with the current build. */
  async upgrade(): Promise<void> {
    await this.stop();
    this.#options = { ...this.#options, program: undefined };
    await this.start();
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.child.kill(signal);
  }

  /** Sends the signal and waits for the process to exit. Does nothing if none is running. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<ProcessExit> {
    const stopped = this.#process;
    if (stopped === undefined) return noEnd;
    this.#stopped.add(stopped.child);
    this.#ended(stopped.child);
    stopped.child.kill(signal);
    return stopped.end;
  }

  async loseDisk(): Promise<void> {
    await rm(this.#options.directory, { recursive: true });
  }

  connect(): Promise<RespConnection> {
    return RespConnection.open(this.ports.resp);
  }

  #ended(child: Child): void {
    if (this.#process?.child !== child) return;
    this.#process = undefined;
    this.roles = [];
  }

  /** Returns this node's view of the cluster, or undefined if the node does not respond. */
  async view(): Promise<ClusterView | undefined> {
    const signal = AbortSignal.timeout(longTimeoutOptions.timeoutMs);
    const asked = fetch(this.url("/api/v1/cluster"), { signal });
    return asked.then((answer) => answer.json() as Promise<ClusterView>).catch(() => undefined);
  }
}
