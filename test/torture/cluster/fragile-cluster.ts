/**
 * A real cluster of three nodes and three NATS servers, prepared for fault injection. Every
 * connection goes through a NetworkLink, each node has a small private disk if mounting is allowed,
 * and clocks can be minutes apart. Nodes that exit are restarted, as a service manager would do.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NatsCluster } from "../../support/nats-cluster.ts";
import { NetworkLink } from "../../support/network-link.ts";
import type { NodeProcess } from "../../support/node-process.ts";
import { hashNodeRows } from "../../support/node-rows.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";
import { ServerCluster } from "../../support/server-cluster.ts";

const diskBytes = 96 * 1024 * 1024;
const superviseMs = 200;
const logCharactersMax = 6_000;

/** Short timeouts make retries frequent, and small memtables force rows to disk. */
const flags = [
  "--memtable-size=64kB",
  "--ack-timeout=3s",
  "--retry-backoff=100ms",
  "--max-retries=1000",
];

/** The link between two processes, which are named like "node n1" and "broker n2". */
interface ProcessLink {
  readonly from: string;
  readonly to: string;
  readonly link: NetworkLink;
}

type Parts = Pick<FaultInjectionCluster, "cluster" | "links" | "offsetsMs">;

export class FaultInjectionCluster {
  readonly cluster: ServerCluster;
  readonly links: readonly ProcessLink[];
  /** How far each node's clock is ahead of this process's clock. */
  readonly offsetsMs: readonly number[];
  /** The nodes that must not be restarted for now. */
  readonly down = new Set<NodeProcess>();
  readonly #disks: Disks;
  readonly #supervising: Promise<void>;
  #isClosed = false;

  private constructor(parts: Parts, disks: Disks) {
    this.cluster = parts.cluster;
    this.links = parts.links;
    this.offsetsMs = parts.offsetsMs;
    this.#disks = disks;
    this.#supervising = this.#supervise();
  }

  /** Starts the cluster with the nats-server at `program`. `offsetsMs` needs faketime installed. */
  static async start(
    program: string,
    offsetsMs: readonly number[],
  ): Promise<FaultInjectionCluster> {
    const links: ProcessLink[] = [];
    const between = async (from: string, to: string, address: string): Promise<string> => {
      const link = await NetworkLink.to(Number(address.split(":").at(-1)));
      links.push({ from, to, link });
      return link.address;
    };
    const nowhere = await NetworkLink.to(0);
    nowhere.state = "refused";
    const nats = await NatsCluster.start(program, {
      between: {
        // Only one broker of each pair connects to the other, so that they share a single link.
        route: async (from, to, address) => {
          return from < to ? between(`broker ${from}`, `broker ${to}`, address) : nowhere.address;
        },
        advertised: nowhere.address,
      },
    });
    links.push({ from: "", to: "", link: nowhere });
    const disks = await makeDisks();
    const library = fakeTimeLibrary();
    const known = library === undefined ? offsetsMs.map(() => 0) : offsetsMs;
    const starting = ServerCluster.start(nats, {
      flags,
      optionsOf: async (name) => {
        const servers: string[] = [];
        for (const [at, address] of nats.addresses.entries()) {
          servers.push(await between(`node ${name}`, `broker ${nats.serverNames[at]}`, address));
        }
        const offsetMs = known[Number(name.slice(1)) - 1] ?? 0;
        const environment = offsetMs === 0 ? {} : clockOf(String(library), offsetMs);
        return { servers, environment, directory: join(disks.directory, name, "data") };
      },
    });
    try {
      return new FaultInjectionCluster({ cluster: await starting, links, offsetsMs: known }, disks);
    } catch (error) {
      await removeDisks(disks);
      throw error;
    }
  }

  /**
   * Fills a node's disk and returns a function that frees it, or undefined without private disks.
   */
  async fillDisk({ name }: NodeProcess): Promise<(() => Promise<void>) | undefined> {
    if (!this.#disks.areOwn) return undefined;
    const path = join(this.#disks.directory, name, "others");
    await writeFile(path, Buffer.alloc(diskBytes)).catch(() => {});
    return () => rm(path);
  }

  /** Kills the nodes and returns a hash of each node's rows. */
  async stopAndHashRows(): Promise<readonly string[]> {
    const { nodes, nats } = this.cluster;
    for (const node of nodes) this.down.add(node);
    await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
    return hashNodeRows(
      nats.addresses,
      nodes.map(({ directory }) => directory),
    );
  }

  /** Returns the tail of every process's log. */
  async logs(): Promise<string> {
    const { nodes, nats } = this.cluster;
    const all = nodes.map(({ name, log }) => [`node ${name}`, log]);
    for (const name of nats.serverNames) all.push([`broker ${name}`, await nats.log(name)]);
    return all.map(([name, log = ""]) => `== ${name}\n${endOfLog(log)}`).join("\n");
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#supervising;
    await this.cluster.close();
    for (const { link } of this.links) link.close();
    await removeDisks(this.#disks);
  }

  async #supervise(): Promise<void> {
    for (; !this.#isClosed; await scenarioPause(superviseMs)) {
      for (const node of this.cluster.nodes) {
        // A failed start is retried, and the node's log has the reason.
        if (!node.isRunning && !this.down.has(node)) node.start().catch(() => undefined);
      }
    }
  }
}

/** Returns the tail of a log, without the lines that brokers repeat many times a second. */
function endOfLog(log: string): string {
  const noise = /Healthcheck failed|Error trying|Router? connection/;
  const lines = log.split("\n").filter((line) => !noise.test(line));
  return lines.join("\n").slice(-logCharactersMax);
}

interface Disks {
  readonly directory: string;
  readonly areOwn: boolean;
}

/** Creates a directory for each node, on a small tmpfs if mounting is allowed. */
async function makeDisks(): Promise<Disks> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-torture-"));
  let areOwn = true;
  for (const name of ["n1", "n2", "n3"]) {
    const path = join(directory, name);
    await mkdir(path);
    const options = ["-t", "tmpfs", "-o", `size=${diskBytes}`, "tmpfs", path];
    areOwn &&= spawnSync("mount", options).status === 0;
  }
  return { directory, areOwn };
}

async function removeDisks({ directory, areOwn }: Disks): Promise<void> {
  for (const name of areOwn ? readdirSync(directory) : []) {
    // Unmount lazily, so that a file left open by a failure does not mask that failure.
    spawnSync("umount", ["-l", join(directory, name)]);
  }
  await rm(directory, { recursive: true });
}

/** Finds the library of Debian's faketime package, which shifts the clock of one process. */
function fakeTimeLibrary(): string | undefined {
  const folders = existsSync("/usr/lib") ? readdirSync("/usr/lib") : [];
  const paths = folders.map((name) => `/usr/lib/${name}/faketime/libfaketimeMT.so.1`);
  return paths.find((path) => existsSync(path));
}

function clockOf(library: string, offsetMs: number): Record<string, string> {
  const sign = offsetMs < 0 ? "-" : "+";
  return {
    LD_PRELOAD: library,
    FAKETIME: `${sign}${Math.abs(offsetMs) / 1_000}`,
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
    DONT_FAKE_MONOTONIC: "1",
  };
}
