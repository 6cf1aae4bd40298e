/**
 * Moves a node's connection away from a NATS server that is cut off from the others. Such a server
 * keeps its clients, but knows no leader of the streams that has a quorum. The node moves only to a
 * server that does, so it stays where it is during an election. If it cannot even connect to most
 * of the servers, there will be no election on its side, which it reports.
 */
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";

const LOOK_MS = 2_000;

/** "connects": it takes connections, but the lease's stream does not work there. */
export type BrokerState = "answers" | "connects" | "unreachable";

export interface BrokerChoice {
  /** "host:port" of each. */
  readonly servers: readonly string[];
  /** The one that the connection uses; undefined when it is closed. */
  current(): string | undefined;
  /** Whether the connection reaches a leader of the lease's stream that has a quorum. */
  answers(): Promise<boolean>;
  /** Asks over a new connection. */
  probe(server: string): Promise<BrokerState>;
  moveTo(server: string): Promise<void>;
}

export interface BrokerReports {
  readonly warn?: ((message: string) => void) | undefined;
  /** Called after each look: whether most servers are unreachable. */
  readonly onMinority: (isInMinority: boolean) => void;
}

/** Resolves when the connection is closed. */
export async function leaveCutOffBrokers(
  brokers: BrokerChoice,
  clock: Clock,
  { warn, onMinority }: BrokerReports,
): Promise<void> {
  for (;;) {
    await sleep(clock, LOOK_MS);
    const current = brokers.current();
    if (current === undefined) return;
    if (await brokers.answers()) {
      onMinority(false);
      continue;
    }
    const { servers } = brokers;
    const states = await Promise.all(servers.map((server) => brokers.probe(server)));
    const better = servers.find((server, at) => server !== current && states[at] === "answers");
    const unreachable = states.filter((state) => state === "unreachable").length;
    onMinority(better === undefined && unreachable > servers.length / 2);
    // An election may have ended meanwhile, or the client may have moved by itself.
    if (better === undefined || (await brokers.answers())) continue;
    // If the other one is the cut-off leader, it had not yet missed its peers at the first probe.
    if ((await brokers.probe(better)) !== "answers" || brokers.current() !== current) continue;
    warn?.(`NATS server ${current} cannot reach the streams: switching to ${better}, which can`);
    await brokers.moveTo(better).catch(() => undefined);
  }
}
