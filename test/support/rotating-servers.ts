/**
 * Runs servers one at a time on the same data directory, each on different ports. To clients this
 * looks like a cluster in which only one node responds.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { freePort } from "./real-server.ts";
import { ServerProcess } from "./server-process.ts";

interface Ports {
  readonly grpc: number;
  readonly resp: number;
}

export class RotatingServers {
  readonly #directory: string;
  readonly #ports: readonly Ports[];
  #turn = 0;
  #server: ServerProcess | undefined;

  private constructor(directory: string, ports: readonly Ports[]) {
    this.#directory = directory;
    this.#ports = ports;
  }

  /** Allocates ports for `count` servers and starts the first. Cleans up when the test ends. */
  static async start(t: TestContext, count: number): Promise<RotatingServers> {
    const directory = mkdtempSync(join(tmpdir(), "cronosdb-turns-"));
    const ports: Ports[] = [];
    while (ports.length < count) ports.push({ grpc: await freePort(), resp: await freePort() });
    const turns = new RotatingServers(directory, ports);
    t.after(async () => {
      await turns.end("SIGKILL");
      rmSync(directory, { recursive: true, force: true });
    });
    await turns.begin();
    return turns;
  }

  /** The gRPC addresses of all servers. */
  get addresses(): string[] {
    return this.#ports.map(({ grpc }) => `127.0.0.1:${grpc}`);
  }

  get respAddresses(): string[] {
    return this.#ports.map(({ resp }) => `127.0.0.1:${resp}`);
  }

  /** The gRPC address of the running server. */
  get address(): string {
    return must(this.#server?.ready.grpc ?? undefined, "No server runs");
  }

  /** Stops the running server without starting the next. */
  async end(signal: NodeJS.Signals): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.stop(signal);
  }

  /** Starts the next server. */
  async begin(): Promise<void> {
    const { grpc, resp } = must(this.#ports[this.#turn++ % this.#ports.length]);
    const flags = ["--grpc-addr", `127.0.0.1:${grpc}`, "--resp-addr", `127.0.0.1:${resp}`];
    this.#server = await ServerProcess.start(this.#directory, flags);
  }
}
