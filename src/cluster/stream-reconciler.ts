/**
 * Replaces stream copies that are on lost NATS servers. JetStream never does this by itself, so
 * losing a second server would stop the stream.
 */
import { toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { ObservedBrokerState, StreamReplicationStatus } from "./broker-findings.ts";

/**
 * The longest interval between checks. Checks are infrequent because each one connects to every
 * server.
 */
const CHECK_INTERVAL_MS_MAX = 60_000;

export interface StreamAdmin {
  /** Removes the stream's copy from `server`. JetStream chooses the server for the new copy. */
  replaceCopy(stream: string, server: string): Promise<void>;
  setCopies(stream: string, count: number): Promise<void>;
}

export interface StreamReconcilerDependencies {
  readonly clock: Clock;
  readonly admin: StreamAdmin;
  readonly report: () => Promise<ObservedBrokerState>;
  /** Returns the wanted number of copies, or undefined if the operator manages the streams. */
  readonly replicas: () => number | undefined;
  readonly replaceAfterMs: number;
  readonly isClosed: () => boolean;
  readonly warn: (message: string) => void;
}

/** Checks and repairs the streams periodically, until `isClosed` returns true. */
export async function reconcileStreams(deps: StreamReconcilerDependencies): Promise<void> {
  const { clock, replaceAfterMs, isClosed } = deps;
  const checkIntervalMs = Math.min(replaceAfterMs / 4, CHECK_INTERVAL_MS_MAX);
  /** The monotonic time since which each server has been down, by server name. */
  const downSince = new Map<string, number>();
  for (; !isClosed(); await sleep(clock, checkIntervalMs)) {
    const replicas = deps.replicas();
    const facts = replicas === undefined ? undefined : await deps.report().catch(() => undefined);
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
      await repair(stream, { replicas, up, isLost }, deps).catch((error: unknown) => {
        deps.warn(`Stream ${stream.stream} gets no new copy: ${toCronosError(error).message}`);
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
  { stream, copies, wanted }: StreamReplicationStatus,
  { replicas, up, isLost }: Servers,
  { admin, warn }: StreamReconcilerDependencies,
): Promise<void> {
  const spare = up.filter((name) => copies.every(({ server }) => server !== name)).length;
  // Add a copy of the stream only while all surviving copies have every record. A new, empty copy
  // votes in NATS elections, and could otherwise help elect a leader that lacks records.
  const isSound = copies.every(({ server, state }) => state === "current" || isLost(server));
  const lost = copies.filter(({ server }) => isLost(server));
  if (spare === 0 || !isSound || 2 * lost.length >= copies.length) return;
  if (lost[0] !== undefined) {
    await admin.replaceCopy(stream, lost[0].server);
    warn(`NATS server ${lost[0].server} is lost: stream ${stream} gets a copy on another server`);
  } else if (wanted < replicas) await admin.setCopies(stream, Math.min(replicas, wanted + spare));
}
