/**
 * Moves a node's connection away from a NATS server that is cut off from the others. Such a server
 * keeps its clients, but answers nothing about streams. The node moves only to a server that does
 * answer, so it stays where it is during an election.
 */
import { sleep } from "../log/jetstream/sleep.ts";
import type { Clock } from "../ports/clock.ts";

const LOOK_MS = 2_000;

export interface BrokerChoice {
  /** "host:port" of each. */
  readonly servers: readonly string[];
  /** The one that the connection uses; undefined when it is closed. */
  current(): string | undefined;
  /** Whether the server answers about the lease's stream; without one, over the connection. */
  answers(server?: string): Promise<boolean>;
  moveTo(server: string): Promise<void>;
}

/** Resolves when the connection is closed. */
export async function leaveCutOffBrokers(
  brokers: BrokerChoice,
  clock: Clock,
  warn?: (message: string) => void,
): Promise<void> {
  for (;;) {
    await sleep(clock, LOOK_MS);
    const current = brokers.current();
    if (current === undefined) return;
    if (await brokers.answers()) continue;
    const others = brokers.servers.filter((server) => server !== current);
    const answers = await Promise.all(others.map((server) => brokers.answers(server)));
    const better = others.find((_, at) => answers[at]);
    // An election may have ended meanwhile, or the client may have moved by itself.
    if (better === undefined || (await brokers.answers())) continue;
    if (brokers.current() !== current) continue;
    warn?.(`NATS server ${current} does not reach the streams, but ${better} does: moving there`);
    await brokers.moveTo(better).catch(() => undefined);
  }
}
