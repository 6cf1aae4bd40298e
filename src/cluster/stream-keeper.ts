/**
 * Keeps the copies of the streams on NATS servers that run. JetStream never replaces the copy of a
 * server that is gone, so the loss of a second server would stop the stream.
 */
import { toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { BrokerFacts, StreamCopies } from "./broker-findings.ts";

/** A report connects to every server. */
const LOOK_MS_MAX = 60_000;

export interface StreamAdmin {
  /** JetStream chooses the server of the new copy. */
  replaceCopy(stream: string, server: string): Promise<void>;
  setCopies(stream: string, count: number): Promise<void>;
}

export interface StreamKeeperParts {
  readonly clock: Clock;
  readonly admin: StreamAdmin;
  readonly report: () => Promise<BrokerFacts>;
  /** Undefined: the streams are left to the operator. */
  readonly replicas: () => number | undefined;
  readonly replaceAfterMs: number;
  readonly isClosed: () => boolean;
  readonly warn: (message: string) => void;
}

/** Resolves when it is closed. */
export async function keepStreams(parts: StreamKeeperParts): Promise<void> {
  const { clock, replaceAfterMs, isClosed } = parts;
  const lookMs = Math.min(replaceAfterMs / 4, LOOK_MS_MAX);
  /** Monotonic ms, by the name of the server. */
  const downSince = new Map<string, number>();
  for (; !isClosed(); await sleep(clock, lookMs)) {
    const replicas = parts.replicas();
    const facts = replicas === undefined ? undefined : await parts.report().catch(() => undefined);
    if (replicas === undefined || facts === undefined) continue;
    const up = facts.servers.flatMap(({ says, isCutOff }) => (says && !isCutOff ? says.name : []));
    const copies = facts.streams.flatMap((stream) => stream.copies);
    for (const { server } of copies) {
      if (!downSince.has(server)) downSince.set(server, clock.monotonic());
    }
    for (const { server, state } of copies) if (state === "current") downSince.delete(server);
    for (const server of up) downSince.delete(server);
    const isLost = (server: string): boolean => {
      return clock.monotonic() - (downSince.get(server) ?? Infinity) >= replaceAfterMs;
    };
    for (const stream of facts.streams) {
      if (isClosed()) return;
      await repair(stream, { replicas, up, isLost }, parts).catch((error: unknown) => {
        parts.warn(`Stream ${stream.stream} gets no new copy: ${toCronosError(error).message}`);
      });
    }
  }
}

interface Servers {
  readonly replicas: number;
  readonly up: readonly string[];
  readonly isLost: (server: string) => boolean;
}

async function repair(
  { stream, copies, wanted }: StreamCopies,
  { replicas, up, isLost }: Servers,
  { admin, warn }: StreamKeeperParts,
): Promise<void> {
  const spare = up.filter((name) => copies.every(({ server }) => server !== name)).length;
  // An empty copy has a vote, so it joins only while all remaining copies have every record.
  const isSound = copies.every(({ server, state }) => state === "current" || isLost(server));
  const lost = copies.filter(({ server }) => isLost(server));
  if (spare === 0 || !isSound || 2 * lost.length >= copies.length) return;
  if (lost[0] !== undefined) {
    await admin.replaceCopy(stream, lost[0].server);
    warn(`NATS server ${lost[0].server} is lost: stream ${stream} gets a copy on another server`);
  } else if (wanted < replicas) await admin.setCopies(stream, Math.min(replicas, wanted + spare));
}
