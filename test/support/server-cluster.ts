/** Runs a real cluster for tests, with one server process per node on top of NATS. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NatsAccount } from "./nats-account.ts";
import type { NatsCluster } from "./nats-cluster.ts";
import { NodeProcess } from "./node-process.ts";
import type { NodeOptions } from "./node-process.ts";
import { until } from "./until.ts";

const LOG_CHARACTERS_MAX = 4_000;

export interface ClusterOptions {
  /** The number of nodes. The default is 3. */
  readonly count?: number;
  /** The command-line flags shared by all nodes. */
  readonly flags?: readonly string[];
  readonly hasMongo?: boolean;
  /** Returns overrides for one node. Its flags are appended to the shared flags. */
  readonly optionsOf?: (name: string) => Promise<Partial<NodeOptions>>;
}

export class ServerCluster<Nats extends NatsAccount = NatsCluster> {
  readonly nats: Nats;
  readonly directory: string;
  readonly nodes: readonly NodeProcess[];

  private constructor(nats: Nats, directory: string, nodes: readonly NodeProcess[]) {
    this.nats = nats;
    this.directory = directory;
    this.nodes = nodes;
  }

  /** Starts the nodes and resolves when all of them are ready. */
  static async start<Nats extends NatsAccount>(
    nats: Nats,
    options: ClusterOptions = {},
  ): Promise<ServerCluster<Nats>> {
    const { flags = [], optionsOf, count = 3, hasMongo = false } = options;
    const names = Array.from({ length: count }, (_, at) => `n${at + 1}`);
    const directory = await mkdtemp(join(tmpdir(), "cronosdb-cluster-"));
    const nodes: NodeProcess[] = [];
    for (const name of names) {
      const own = await optionsOf?.(name);
      const place = { name, directory: join(directory, name), servers: nats.addresses };
      const allFlags = [...flags, ...(own?.flags ?? [])];
      nodes.push(await NodeProcess.plan({ ...place, hasMongo, ...own, flags: allFlags }));
    }
    const cluster = new ServerCluster(nats, directory, nodes);
    try {
      await Promise.all(nodes.map((node) => node.start()));
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** Waits for a leader other than `not`. */
  leader(not?: NodeProcess): Promise<NodeProcess> {
    return this.until(() => this.nodes.find((node) => node !== not && node.role === "leading"));
  }

  /** Returns all running nodes except the leader. */
  followers(leader: NodeProcess): readonly NodeProcess[] {
    return this.nodes.filter((node) => node !== leader && node.isRunning);
  }

  /**
   * Waits until all nodes know the leader and each other, and have caught up to the leader's log
   * position at the first check. Returns the leader.
   */
  settled(): Promise<NodeProcess> {
    let wanted: number | undefined;
    return this.until(async () => {
      const leader = await this.leader();
      for (const node of [leader, ...this.nodes.filter((each) => each !== leader)]) {
        const view = await node.view();
        if (view?.leader !== leader.name) return undefined;
        const live = view.nodes.filter(({ name, role }) => {
          return role === (name === leader.name ? "leading" : "following");
        });
        if (live.length < this.nodes.length) return undefined;
        const indexes = live.map(({ index }) => index);
        wanted ??= Math.max(...indexes);
        if (Math.min(...indexes) < wanted) return undefined;
      }
      return leader;
    });
  }

  /** Polls like until(), and includes the logs of the nodes in a timeout error. */
  until<T>(probe: Parameters<typeof until<T>>[0]): Promise<T> {
    return until(probe, { explain: () => this.logs });
  }

  /** The tail of each node's log. */
  get logs(): string {
    const logs = this.nodes.map(({ name, isRunning, role = "following", log }) => {
      return `== ${name}: ${isRunning ? role : "not running"}\n${log.slice(-LOG_CHARACTERS_MAX)}`;
    });
    return logs.join("\n");
  }

  /** Kills the nodes, stops the NATS servers unless they are shared, and deletes the data. */
  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop("SIGKILL")));
    await this.nats.stop();
    await rm(this.directory, { recursive: true, force: true });
  }
}
