/** Injects random faults into a real cluster and heals them after a random time. */
import type { SeededRandom } from "../../../src/ports/seeded-random.ts";
import type { LinkState } from "../../support/network-link.ts";
import type { NodeProcess } from "../../support/node-process.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";
import type { FaultInjectionCluster } from "./fragile-cluster.ts";

/** Short faults end before they are detected. Long ones outlast the lease and cause a failover. */
const shortMsMax = 1_500;
const longMsMin = 4_000;
const longMsMax = 12_000;
const restMsMax = 3_000;
/** The maximum number of concurrent faults. */
const faultsMax = 2;
const delayMsMax = 150;
const startsMax = 10;

type Heal = () => Promise<void> | void;

interface Fault {
  readonly name: string;
  /** The processes, disks or links that no other fault may affect at the same time. */
  readonly victims: readonly string[];
  /** Starts the fault and returns its heal function, or undefined if it is unsupported here. */
  begin(): Promise<Heal | undefined>;
}

export class FaultInjector {
  readonly #world: FaultInjectionCluster;
  readonly #random: SeededRandom;
  readonly #victims = new Set<string>();
  readonly #lasting = new Set<Promise<void>>();
  readonly #timeline: string[] = [];
  readonly #startedAt = performance.now();

  constructor(world: FaultInjectionCluster, random: SeededRandom) {
    this.#world = world;
    this.#random = random;
  }

  /** The timeline of faults, for the message of a failed run. */
  get timeline(): string {
    return this.#timeline.join("\n");
  }

  /** Injects faults until the signal aborts, and resolves when all of them have healed. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // Most faults hit a working cluster, but some hit one that is still recovering.
      const isWorking = (): boolean => this.#leader !== undefined;
      if (this.#random.below(4) > 0) {
        await this.#world.cluster.until(() => isWorking() || signal.aborted);
      }
      await scenarioPause(this.#random.below(restMsMax));
      if (this.#lasting.size < faultsMax && !signal.aborted) this.#begin(this.#next(), signal);
    }
    await Promise.all(this.#lasting);
  }

  #begin(fault: Fault, signal: AbortSignal): void {
    if (fault.victims.some((victim) => this.#victims.has(victim))) return;
    const lasting = this.#last(fault, signal).then(() => void this.#lasting.delete(lasting));
    this.#lasting.add(lasting);
  }

  async #last({ name, victims, begin }: Fault, signal: AbortSignal): Promise<void> {
    const isShort = this.#random.below(2) === 0;
    const longMs = longMsMin + this.#random.below(longMsMax - longMsMin);
    const ms = isShort ? this.#random.below(shortMsMax) : longMs;
    for (const victim of victims) this.#victims.add(victim);
    this.#log(name);
    const heal = await begin();
    await scenarioPause(ms, { signal });
    await heal?.();
    this.#log(`healed: ${name}`);
    for (const victim of victims) this.#victims.delete(victim);
  }

  #log(what: string): void {
    const wall = new Date().toISOString();
    this.#timeline.push(`${wall} ${(performance.now() - this.#startedAt).toFixed(0)} ms: ${what}`);
  }

  get #leader(): NodeProcess | undefined {
    return this.#world.cluster.nodes.find(({ name, role }) => {
      return role === "leading" && !this.#victims.has(`node ${name}`);
    });
  }

  #next(): Fault {
    const { nodes, nats } = this.#world.cluster;
    const random = this.#random;
    const leader = this.#leader;
    const any = nodes[random.below(nodes.length)] as NodeProcess;
    const node = random.below(3) > 0 ? (leader ?? any) : any;
    const broker = nats.serverNames[random.below(3)] ?? "";
    const process = random.below(3) > 0 ? `node ${node.name}` : `broker ${broker}`;
    switch (random.below(10)) {
      case 0:
        return this.#kill([node], []);
      case 1:
        return this.#kill([], [broker]);
      case 2:
        return this.#kill([node], [broker]);
      case 3:
        return this.#pause(`node ${node.name}`, (signal) => node.signal(signal));
      case 4:
        return this.#pause(`broker ${broker}`, (signal) => nats.signal(broker, signal));
      case 5:
        return this.#fullDisk(node);
      case 6:
        return this.#slow(process);
      default:
        return this.#cut(process);
    }
  }

  #kill(nodes: readonly NodeProcess[], brokers: readonly string[]): Fault {
    const { cluster, down } = this.#world;
    const victims = [...nodes.map(({ name }) => `node ${name}`), ...brokers.map(brokerName)];
    const begin = async (): Promise<Heal> => {
      for (const node of nodes) down.add(node);
      const ended = nodes.map((node) => node.stop("SIGKILL"));
      await Promise.all([...ended, ...brokers.map((name) => cluster.nats.kill(name))]);
      return async () => {
        for (const node of nodes) down.delete(node);
        for (const name of brokers) void this.#restart(name);
      };
    };
    return { name: `kill ${victims.join(" and ")}`, victims, begin };
  }

  /** Restarts a broker. Callers do not wait, because its health depends on the other brokers. */
  async #restart(broker: string): Promise<void> {
    const { nats } = this.#world.cluster;
    for (let starts = 0; starts < startsMax; starts++) {
      const isUp = await nats.restart(broker).then(
        () => true,
        () => false,
      );
      // If the kill fails, another fault or the end of the run has already stopped the broker.
      const hasFailed =
        !isUp &&
        (await nats.kill(broker).then(
          () => true,
          () => false,
        ));
      if (!hasFailed) return;
    }
  }

  #pause(victim: string, send: (signal: NodeJS.Signals) => void): Fault {
    const begin = async (): Promise<Heal> => {
      send("SIGSTOP");
      return () => send("SIGCONT");
    };
    return { name: `pause ${victim}`, victims: [victim], begin };
  }

  #fullDisk(node: NodeProcess): Fault {
    const begin = (): Promise<Heal | undefined> => this.#world.fillDisk(node);
    return { name: `full disk of ${node.name}`, victims: [`disk ${node.name}`], begin };
  }

  /** Returns a fault that isolates a process from all other processes or from one of them. */
  #cut(process: string): Fault {
    const links = this.#linksOf(process);
    const state: LinkState = this.#random.below(3) === 0 ? "refused" : "silent";
    const begin = async (): Promise<Heal> => {
      for (const { link } of links) link.state = state;
      return () => {
        for (const { link } of links) link.state = "open";
      };
    };
    return { name: `${state}: ${describe(links)}`, victims: links.map(describeLink), begin };
  }

  #slow(process: string): Fault {
    const links = this.#linksOf(process);
    const delayMs = 1 + this.#random.below(delayMsMax);
    const begin = async (): Promise<Heal> => {
      for (const { link } of links) link.delayMs = delayMs;
      return () => {
        for (const { link } of links) link.delayMs = 0;
      };
    };
    const name = `${delayMs} ms later: ${describe(links)}`;
    return { name, victims: links.map(describeLink), begin };
  }

  #linksOf(process: string) {
    const all = this.#world.links.filter(({ from, to }) => from === process || to === process);
    if (this.#random.below(3) > 0) return all;
    const others = [...new Set(all.map(({ from, to }) => (from === process ? to : from)))];
    const other = others[this.#random.below(others.length)];
    return all.filter(({ from, to }) => from === other || to === other);
  }
}

type Links = FaultInjectionCluster["links"];

function describe(links: Links): string {
  return links.map(describeLink).join(", ");
}

function describeLink({ from, to }: Links[number]): string {
  return `${from} to ${to}`;
}

function brokerName(name: string): string {
  return `broker ${name}`;
}
