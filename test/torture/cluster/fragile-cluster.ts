/**
 * A cluster of three nodes on three nats-servers in which everything can fail: there is a link
 * between any two processes, each node has a small disk of its own if the machine lets us mount
 * one, and the clocks can be minutes apart. A node whose process ends is started again, as by an
 * operator's service manager.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NatsCluster } from "../../support/nats-cluster.ts";
import { NetworkLink } from "../../support/network-link.ts";
import type { NodeProcess } from "../../support/node-process.ts";
import { rowsOfNodes } from "../../support/node-rows.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";
import { ServerCluster } from "../../support/server-cluster.ts";

const diskBytes = 96 * 1024 * 1024;
const superviseMs = 200;
const logCharactersMax = 6_000;

/** Short times, so that a run sees many of them; small memtables, so that rows reach the disks. */
const flags = [
  "--memtable-size=64kB",
  "--ack-timeout=3s",
  "--retry-backoff=100ms",
  "--max-retries=1000",
];

/** Two processes, "node n1" and "broker n2", and what is between them. */
interface Between {
  readonly from: string;
  readonly to: string;
  readonly link: NetworkLink;
}

type Parts = Pick<FragileCluster, "cluster" | "links" | "offsetsMs">;

export class FragileCluster {
  readonly cluster: ServerCluster;
  readonly links: readonly Between[];
  /** By how much the clocks of the nodes are ahead of this process. */
  readonly offsetsMs: readonly number[];
  /** Nodes that are not to be started now. */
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

  /** `program` is nats-server; `offsetsMs` of n1, n2 and n3 count only where there is faketime. */
  static async start(program: string, offsetsMs: readonly number[]): Promise<FragileCluster> {
    const links: Between[] = [];
    const between = async (from: string, to: string, address: string): Promise<string> => {
      const link = await NetworkLink.to(Number(address.split(":").at(-1)));
      links.push({ from, to, link });
      return link.address;
    };
    const nowhere = await NetworkLink.to(0);
    nowhere.state = "refused";
    const nats = await NatsCluster.start(program, {
      between: {
        // One of two connects to the other, so that there is one link.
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
      return new FragileCluster({ cluster: await starting, links, offsetsMs: known }, disks);
    } catch (error) {
      await removeDisks(disks);
      throw error;
    }
  }

  /** Takes all space that a node's disk has left; undefined where disks are not small. */
  async fillDisk({ name }: NodeProcess): Promise<(() => Promise<void>) | undefined> {
    if (!this.#disks.areOwn) return undefined;
    const path = join(this.#disks.directory, name, "others");
    await writeFile(path, Buffer.alloc(diskBytes)).catch(() => {});
    return () => rm(path);
  }

  /** Ends the nodes; resolves with a hash of the rows of each. */
  async endRows(): Promise<readonly string[]> {
    const { nodes, nats } = this.cluster;
    for (const node of nodes) this.down.add(node);
    await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
    return rowsOfNodes(
      nats.addresses,
      nodes.map(({ directory }) => directory),
    );
  }

  /** The ends of what all processes have logged. */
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
        // One that cannot start is tried again, and its log tells why.
        if (!node.isRunning && !this.down.has(node)) node.start().catch(() => undefined);
      }
    }
  }
}

/** The last lines, without those that brokers repeat many times a second. */
function endOfLog(log: string): string {
  const noise = /Healthcheck failed|Error trying|Router? connection/;
  const lines = log.split("\n").filter((line) => !noise.test(line));
  return lines.join("\n").slice(-logCharactersMax);
}

interface Disks {
  readonly directory: string;
  readonly areOwn: boolean;
}

/** A directory for each node, on a small disk of its own if one may mount it. */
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
    // Lazily: after a failure something may still have a file open, which must not hide why.
    spawnSync("umount", ["-l", join(directory, name)]);
  }
  await rm(directory, { recursive: true });
}

/** The library of Debian's package faketime, which sets the clock of one process. */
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
