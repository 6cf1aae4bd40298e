/**
 * Replaces stream copies that are on lost NATS servers. JetStream never does this by itself, so
 * losing a second server would stop the stream.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type {
  ObservedBrokerState,
  StreamPlacementRule,
  StreamReplicationStatus,
} from "./broker-findings.ts";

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
  /** Whether this node has --zone, so that the NATS servers probably have zones too. */
  readonly hasZone: boolean;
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
    const up = new Map(
      facts.servers.flatMap(({ says, isCutOff, placement }) =>
        says && !isCutOff ? [[says.name, placement] as const] : [],
      ),
    );
    const copies = facts.streams.flatMap((stream) => stream.copies);
    for (const { server } of copies) {
      if (!downSince.has(server)) downSince.set(server, clock.monotonic());
    }
    for (const { server, state } of copies) if (state === "current") downSince.delete(server);
    for (const server of up.keys()) downSince.delete(server);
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
  readonly up: ReadonlyMap<string, StreamPlacementRule | undefined>;
  readonly isLost: (server: string) => boolean;
}

async function repair(
  { stream, copies, wanted }: StreamReplicationStatus,
  { replicas, up, isLost }: Servers,
  { admin, warn, hasZone }: StreamReconcilerDependencies,
): Promise<void> {
  const holders = copies.map(({ server }) => server).filter((server) => !isLost(server));
  const spare = countSpares(up, holders);
  // Add a copy of the stream only while all surviving copies have every record. A new, empty copy
  // votes in NATS elections, and could otherwise help elect a leader that lacks records.
  const isSound = copies.every(({ server, state }) => state === "current" || isLost(server));
  const lost = copies.filter(({ server }) => isLost(server));
  if (spare === 0 || !isSound || 2 * lost.length >= copies.length) return;
  if (lost[0] !== undefined) {
    // nats-server 2.10 removes the copy even if no server qualifies for the new one.
    const known = [...up.values()].filter((rule) => rule !== undefined);
    const mayHaveZones = known.length === 0 ? hasZone : known.some((rule) => rule.hasZones);
    if (mayHaveZones && holders.some((server) => up.get(server) === undefined)) {
      const text = "The zones of the NATS servers are unknown: list them all in --cluster-monitor";
      throw new CronosError("UNAVAILABLE", text);
    }
    await admin.replaceCopy(stream, lost[0].server);
    warn(`NATS server ${lost[0].server} is lost: stream ${stream} gets a copy on another server`);
  } else if (wanted < replicas) await admin.setCopies(stream, Math.min(replicas, wanted + spare));
}

/** Returns how many more copies JetStream could place beside those on `holders`. */
function countSpares(up: Servers["up"], holders: readonly string[]): number {
  const free = [...up.keys()].filter((server) => !holders.includes(server));
  if (![...up.values()].some((rule) => rule?.hasZones)) return free.length;
  const zones = new Set(free.map((server) => up.get(server)?.zone));
  for (const server of holders) zones.delete(up.get(server)?.zone);
  zones.delete(undefined);
  return zones.size;
}
