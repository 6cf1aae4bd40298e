/**
 * Implements `cronosdb cluster try`, which runs three NATS servers and three nodes on this machine
 * with temporary data. Each is a separate process, so users can kill one and watch the failover.
 */
import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { accessSync, constants } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { CronosError } from "../../base/errors.ts";
import { natsDownloadUrl, natsVersionWarning } from "../../cluster/broker-findings.ts";
import { currentPlatform } from "../../ports/platform.ts";
import { waitForShutdownSignal } from "../../server/shutdown-signal.ts";
import { LocalNatsCluster, natsVersion } from "./local-nats-cluster.ts";

const names = ["n1", "n2", "n3"];
/** The ports of the first node. The other nodes use the following port numbers. */
export interface FirstNodePorts {
  readonly grpc: number;
  readonly http: number;
  readonly resp: number;
}

const RESTART_DELAY_MS = 10_000;
/** The entry script of this process, which is correct for both bundled and unbundled builds. */
const program = process.argv[1] ?? "";
/**
 * Folders to search for nats-server besides PATH. Debian installs it in sbin, which an ordinary
 * user's PATH may lack.
 */
const moreFolders = ["/usr/sbin", "/usr/local/sbin"];

/** Runs the cluster until a termination signal arrives. `flags` are passed to every node. */
export async function runTrialCluster(
  print: (line: string) => void,
  ports: FirstNodePorts,
  flags: readonly string[],
): Promise<void> {
  const signalled = waitForShutdownSignal(["SIGINT", "SIGTERM", "SIGHUP"]);
  const broker = findBroker();
  const risk = natsVersionWarning(await natsVersion(broker));
  if (risk !== undefined) print(`${risk}. This version is enough to try the cluster.`);
  print("Starting three NATS servers and three nodes …");
  const brokers = await LocalNatsCluster.start(broker, { isDetached: true });
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-try-"));
  const plan = {
    directory,
    servers: brokers.addresses,
    print,
    ports,
    flags: [...flags, `--cluster-monitor=${brokers.monitors.join(",")}`],
  };
  const nodes = names.map((name, at) => new LocalNode({ ...plan, name, at }));
  const killAll = (): void => nodes.forEach((node) => node.kill());
  process.once("exit", killAll);
  try {
    const ready = Promise.all(nodes.map((node) => node.ready()));
    await Promise.race([ready.then(() => printHelp(print, nodes, ports)), signalled]);
    await signalled;
    print("Stopping");
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
    process.removeListener("exit", killAll);
    await brokers.stop();
    await rm(directory, { recursive: true, force: true });
  }
}

interface NodePlan {
  readonly name: string;
  readonly at: number;
  readonly directory: string;
  readonly servers: readonly string[];
  readonly print: (line: string) => void;
  readonly ports: FirstNodePorts;
  readonly flags: readonly string[];
}

/** A node process that restarts after being killed, so that users can watch it catch up. */
class LocalNode {
  readonly #plan: NodePlan;
  #process: ChildProcess;
  #ended: Promise<void>;
  #lastLine = "";
  #isStopping = false;
  #restartTimer: NodeJS.Timeout | undefined;

  constructor(plan: NodePlan) {
    this.#plan = plan;
    [this.#process, this.#ended] = this.#start();
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  /** Resolves when the node accepts clients. Rejects if it exits first. */
  async ready(): Promise<void> {
    const { stdout } = this.#process;
    const line = once(createInterface(stdout as Readable), "line").then(() => true);
    const isReady = await Promise.race([line, this.#ended.then(() => false)]);
    if (isReady) return;
    const text = `Node ${this.#plan.name} did not start: ${this.#lastLine}`;
    throw new CronosError("UNAVAILABLE", text);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#restartTimer);
    this.#process.kill("SIGTERM");
    await this.#ended;
  }

  kill(): void {
    this.#process.kill("SIGKILL");
  }

  #start(): [ChildProcess, Promise<void>] {
    const { name, at, directory, servers, print, ports, flags } = this.#plan;
    const addresses = Object.entries(ports).flatMap(([port, first]) => {
      return [`--${port}-addr`, `127.0.0.1:${first + at}`];
    });
    const clusterFlags = ["--cluster", servers.join(","), "--node-id", name, ...flags];
    const args = [
      program,
      "serve",
      ...clusterFlags,
      "--data-dir",
      join(directory, name),
      ...addresses,
    ];
    // Use a separate process group, so that after Ctrl-C this process controls the shutdown order:
    // nodes first, then NATS servers.
    const node = spawn(process.execPath, args, {
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    createInterface(node.stderr).on("line", (line) => {
      this.#lastLine = messageOf(line);
      if (this.#lastLine.startsWith("Node is") || !line.startsWith("{")) {
        print(`${name}  ${this.#lastLine}`);
      }
    });
    const ended = once(node, "exit").then(([code, signal]) => {
      const isKilled = signal === "SIGKILL" && !this.#isStopping;
      const again = isKilled ? `: it starts again in ${RESTART_DELAY_MS / 1_000} s` : "";
      print(`${name}  ended (${signal ?? `status ${code}`})${again}`);
      if (isKilled) this.#restartTimer = setTimeout(() => this.#startAgain(), RESTART_DELAY_MS);
    });
    return [node, ended];
  }

  #startAgain(): void {
    [this.#process, this.#ended] = this.#start();
    this.#plan.print(`${this.#plan.name}  started again as process ${this.pid}`);
  }
}

function printHelp(
  print: (line: string) => void,
  nodes: readonly LocalNode[],
  ports: FirstNodePorts,
): void {
  print("");
  for (const [at, name] of names.entries()) {
    const { grpc, http, resp } = ports;
    const addressesText = `http://127.0.0.1:${http + at}  gRPC :${grpc + at}  Redis :${resp + at}`;
    print(`${name}  ${addressesText}  process ${nodes[at]?.pid}`);
  }
  print(`
Any node takes any request:   redis-cli -p ${ports.resp} SET greeting hello
                              redis-cli -p ${ports.resp + 1} GET greeting
Which one leads:              npx cronosdb cluster status http://127.0.0.1:${ports.http}
Kill it to see another lead:  kill -9 <process>
Ctrl-C stops and removes all.
`);
}

/** Returns the message of a JSON log line, or the line itself if it is not JSON. */
function messageOf(line: string): string {
  try {
    const { msg } = JSON.parse(line) as { readonly msg?: unknown };
    return String(msg);
  } catch {
    return line;
  }
}

function findBroker(): string {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), ...moreFolders];
  for (const folder of folders) {
    const path = join(folder, `nats-server${currentPlatform().programSuffix}`);
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      // Try the next folder.
    }
  }
  throw new CronosError(
    "NOT_FOUND",
    `nats-server is not installed. Download it from ${natsDownloadUrl} and put it on the PATH`,
  );
}
