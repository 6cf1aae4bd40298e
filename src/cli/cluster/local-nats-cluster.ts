/**
 * Runs a JetStream cluster of three nats-server processes on 127.0.0.1, for tests and `cronosdb
 * cluster try`. Each server has its own ports and its own store under one temporary directory, so
 * it can be killed with SIGKILL to simulate a crash and restarted with its data.
 *
 * The servers use the production configuration (nats-config.ts) with small storage limits.
 */
import { execFile, spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { must } from "../../base/assert.ts";
import { HttpClient } from "../http-client.ts";
import { buildNatsConfig, quoteNatsString } from "./nats-config.ts";
import { reservePort } from "./reserve-port.ts";

const ATTEMPTS_MAX = 3;
const readyMsMax = 30_000;
const pollMs = 50;

/** The credentials that clients must present to the NATS servers. */
export interface NatsUser {
  readonly user: string;
  readonly password: string;
}

/** Gives each user a separate JetStream account, which isolates its streams and subjects. */
export interface NatsAccounts {
  readonly accounts: readonly NatsUser[];
}

/** Paths of PEM files. With these, the servers require TLS and a client certificate. */
export interface NatsTlsFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Routes the traffic between the servers through proxies, to test network failures. */
export interface NatsRouteProxies {
  /**
   * Returns the address that server `from` uses to reach server `to`, which listens on `address`.
   */
  route(from: string, to: string, address: string): Promise<string>;
  /**
   * The address that the servers advertise instead of their real one, so that no peer bypasses the
   * proxies.
   */
  readonly advertised: string;
}

export interface LocalNatsClusterOptions {
  readonly access?: NatsUser | NatsAccounts | NatsTlsFiles;
  readonly between?: NatsRouteProxies;
  /**
   * Runs the servers in separate process groups, so that Ctrl-C does not stop them before their
   * clients.
   */
  readonly isDetached?: boolean;
  /** The `max_file_store` setting of each server. Default: "2GB". */
  readonly storeMax?: string;
  /** The number of servers. Default: 3. */
  readonly serverCount?: number;
}

interface ServerPlan {
  readonly name: string;
  readonly clientPort: number;
  readonly routePort: number;
  readonly monitorPort: number;
  readonly configPath: string;
  readonly isDetached: boolean;
}

/**
 * A local NATS cluster. start() launches the servers, and stop() kills them and removes their data.
 */
export class LocalNatsCluster {
  readonly #program: string;
  readonly #directory: string;
  readonly #plans: readonly ServerPlan[];
  readonly #running = new Map<string, ChildProcess>();
  readonly #killAll = (): void => {
    for (const child of this.#running.values()) child.kill("SIGKILL");
  };

  private constructor(program: string, directory: string, plans: readonly ServerPlan[]) {
    this.#program = program;
    this.#directory = directory;
    this.#plans = plans;
    process.once("exit", this.#killAll);
  }

  /**
   * Starts all servers and waits until JetStream has a leader and every server is part of it.
   * `program`: the path of nats-server (real-server.ts finds it).
   */
  static async start(
    program: string,
    options: LocalNatsClusterOptions = {},
  ): Promise<LocalNatsCluster> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await LocalNatsCluster.#startOnce(program, options);
      } catch (error) {
        // Retry, because another process may have taken one of the chosen ports.
        if (attempt === ATTEMPTS_MAX) throw error;
      }
    }
  }

  static async #startOnce(
    program: string,
    options: LocalNatsClusterOptions,
  ): Promise<LocalNatsCluster> {
    const version = await natsVersion(program);
    const directory = await mkdtemp(join(tmpdir(), "cronosdb-nats-"));
    const plans = await planServers(directory, version, options);
    const cluster = new LocalNatsCluster(program, directory, plans);
    try {
      for (const plan of plans) cluster.#spawn(plan);
      await Promise.race([Promise.all(plans.map(waitUntilHealthy)), cluster.#endedEarly()]);
      await waitUntilComplete(plans);
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  get serverNames(): readonly string[] {
    return this.#plans.map((plan) => plan.name);
  }

  get pids(): number[] {
    return [...this.#running.values()].flatMap(({ pid }) => pid ?? []);
  }

  /** The client addresses of all servers. */
  get addresses(): string[] {
    return this.#plans.map((plan) => `127.0.0.1:${plan.clientPort}`);
  }

  /** The monitoring URLs of all servers, as passed to --cluster-monitor. */
  get monitors(): string[] {
    return this.#plans.map((plan) => `http://127.0.0.1:${plan.monitorPort}`);
  }

  /** Returns the contents of a server's log file. */
  log(name: string): Promise<string> {
    return readFile(join(this.#directory, name, "server.log"), "utf8");
  }

  /** Sends a signal that does not terminate the server, such as SIGSTOP or SIGCONT. */
  signal(name: string, signal: NodeJS.Signals): void {
    this.#running.get(name)?.kill(signal);
  }

  /** Kills a server with SIGKILL and waits for it to exit. */
  async kill(name: string): Promise<void> {
    const child = must(this.#running.get(name), `Server ${name} is not running`);
    this.#running.delete(name);
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.ref();
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
  }

  /**
   * Restarts a killed server with its old data and waits until it has caught up. Rejects if the
   * server exits first, for example because another process has taken one of its ports.
   */
  async restart(name: string): Promise<void> {
    const plan = must(
      this.#plans.find((each) => each.name === name),
      `No server ${name}`,
    );
    const ended = once(this.#spawn(plan), "exit").then(() => {
      throw new Error(`${name} ended while it started`);
    });
    await Promise.race([waitUntilHealthy(plan), ended]);
  }

  /** Deletes a killed server's data, as if its machine had been replaced. */
  async loseDisk(name: string): Promise<void> {
    await rm(join(this.#directory, name, "jetstream"), { recursive: true });
  }

  /** Kills all servers and deletes their data. */
  async stop(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((name) => this.kill(name)));
    process.removeListener("exit", this.#killAll);
    await rm(this.#directory, { recursive: true, force: true });
  }

  /** Rejects as soon as any server exits. */
  async #endedEarly(): Promise<never> {
    await Promise.race([...this.#running.values()].map((child) => once(child, "exit")));
    throw new Error("nats-server ended while it started");
  }

  #spawn(plan: ServerPlan): ChildProcess {
    const child = spawn(this.#program, ["-c", plan.configPath], {
      stdio: "ignore",
      detached: plan.isDetached,
    });
    child.unref();
    this.#running.set(plan.name, child);
    return child;
  }
}

/** Returns the version of nats-server, such as "2.15.1", or "" if it prints none. */
export async function natsVersion(program: string): Promise<string> {
  const { stdout } = await promisify(execFile)(program, ["--version"]);
  return /v(\d\S*)/.exec(stdout)?.[1] ?? "";
}

async function planServers(
  directory: string,
  version: string,
  {
    access,
    between,
    isDetached = false,
    storeMax = "2GB",
    serverCount = 3,
  }: LocalNatsClusterOptions,
): Promise<ServerPlan[]> {
  const ports = await Promise.all(Array.from({ length: serverCount * 3 }, reservePort));
  const plans: ServerPlan[] = [];
  for (let at = 0; at < serverCount; at++) {
    const name = `n${at + 1}`;
    plans.push({
      name,
      clientPort: must(ports[at * 3]),
      routePort: must(ports[at * 3 + 1]),
      monitorPort: must(ports[at * 3 + 2]),
      configPath: join(directory, `${name}.conf`),
      isDetached,
    });
  }
  for (const plan of plans) {
    const storeDirectory = join(directory, plan.name);
    await mkdir(storeDirectory);
    const serverSettings = {
      name: `"${plan.name}"`,
      listen: `127.0.0.1:${plan.clientPort}`,
      monitor: `127.0.0.1:${plan.monitorPort}`,
      routeListen: `127.0.0.1:${plan.routePort}`,
      routes: await routesOf(plan, plans, between),
      storeDirectory,
      jetstream: ["max_memory_store: 64MB", `max_file_store: ${storeMax}`],
      cluster: between ? ["no_advertise: true", `advertise: "${between.advertised}"`] : [],
    };
    const log = `log_file: ${quoteNatsString(join(storeDirectory, "server.log"))}\n`;
    await writeFile(
      plan.configPath,
      buildNatsConfig(serverSettings, version) + log + accessText(access),
    );
  }
  return plans;
}

/** The addresses at which a server reaches the others. */
async function routesOf(
  { name }: ServerPlan,
  plans: readonly ServerPlan[],
  between: NatsRouteProxies | undefined,
): Promise<string[]> {
  const routes: string[] = [];
  for (const other of plans) {
    const address = `127.0.0.1:${other.routePort}`;
    const isPlain = between === undefined || other.name === name;
    routes.push(isPlain ? address : await between.route(name, other.name, address));
  }
  return routes;
}

function accessText(access: LocalNatsClusterOptions["access"]): string {
  if (access === undefined) return "";
  if ("accounts" in access) {
    const accounts = access.accounts.map(({ user, password }) => {
      return `"${user}": { jetstream: on, users: [{ user: "${user}", password: "${password}" }] }`;
    });
    return `accounts {\n${accounts.join("\n")}\n}\n`;
  }
  if ("user" in access) {
    return `authorization { user: "${access.user}", password: "${access.password}" }\n`;
  }
  const { ca, cert, key } = access;
  return `tls { ca_file: "${ca}", cert_file: "${cert}", key_file: "${key}", verify: true }\n`;
}

/** Waits until the server sees a JetStream leader and is up to date on all its streams. */
async function waitUntilHealthy(plan: ServerPlan): Promise<void> {
  await poll(`${plan.name} is healthy`, async () => {
    const answer = await new HttpClient(`127.0.0.1:${plan.monitorPort}`).send({ path: "/healthz" });
    await answer.text();
    return answer.ok;
  });
}

/** The relevant part of a /jsz response. Only the JetStream leader lists the other servers. */
interface JetStreamState {
  readonly meta_cluster?: { readonly replicas?: readonly { readonly current: boolean }[] };
}

/**
 * Waits until the JetStream leader knows all servers. Replicated streams cannot be created before
 * then.
 */
async function waitUntilComplete(plans: readonly ServerPlan[]): Promise<void> {
  const leadsAll = async ({ monitorPort }: ServerPlan): Promise<boolean> => {
    const answer = await new HttpClient(`127.0.0.1:${monitorPort}`).send({ path: "/jsz" });
    const others = (JSON.parse(await answer.text()) as JetStreamState).meta_cluster?.replicas ?? [];
    return others.filter(({ current }) => current).length === plans.length - 1;
  };
  await poll("JetStream knows all servers", async () => {
    return (await Promise.all(plans.map(leadsAll))).includes(true);
  });
}

async function poll(what: string, check: () => Promise<boolean>): Promise<void> {
  const until = performance.now() + readyMsMax;
  for (;;) {
    const done = await check().catch(() => false);
    if (done) return;
    if (performance.now() > until) throw new Error(`Timed out after ${readyMsMax} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}
