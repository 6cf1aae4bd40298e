/**
 * Moves a node's connection away from a NATS server that is cut off from the other servers. Such a
 * server keeps its clients, but cannot reach a stream leader with a quorum. The node switches only
 * to a server that can, so it stays connected during an ordinary election. It also reports when
 * most servers are unreachable, because no election can then succeed on its side of the partition.
 */
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";

const CHECK_INTERVAL_MS = 2_000;

/**
 * The result of probing a server. "connects" means that it accepts connections but cannot serve the
 * lease stream.
 */
export type BrokerState = "answers" | "connects" | "unreachable";

export interface BrokerSwitcher {
  /** The "host:port" of each server. */
  readonly servers: readonly string[];
  /** Returns the server that the connection uses, or undefined if the connection is closed. */
  current(): string | undefined;
  /**
   * Returns whether the connection reaches the NATS server that leads the lease's stream, and that
   * server is in contact with a majority.
   */
  answers(): Promise<boolean>;
  /** Checks a server over a new connection. */
  probe(server: string): Promise<BrokerState>;
  moveTo(server: string): Promise<void>;
}

export interface BrokerSwitchCallbacks {
  readonly warn?: ((message: string) => void) | undefined;
  /** Called after each check with whether most servers are unreachable. */
  readonly onMinority: (isInMinority: boolean) => void;
}

/** Monitors the connection until it is closed. */
export async function switchBrokerWhenIsolated(
  brokers: BrokerSwitcher,
  clock: Clock,
  { warn, onMinority }: BrokerSwitchCallbacks,
): Promise<void> {
  for (;;) {
    await sleep(clock, CHECK_INTERVAL_MS);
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
    // Do not switch if no other server works, or if this connection works again: an election may
    // have ended meanwhile, or the NATS client may have switched servers by itself.
    if (better === undefined || (await brokers.answers())) continue;
    // Probe the chosen NATS server again before switching. It may be an isolated stream leader that
    // passed the first probe only because it had not noticed the partition yet.
    if ((await brokers.probe(better)) !== "answers" || brokers.current() !== current) continue;
    warn?.(`NATS server ${current} cannot reach the streams: switching to ${better}, which can`);
    await brokers.moveTo(better).catch(() => undefined);
  }
}
