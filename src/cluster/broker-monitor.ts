/**
 * Reads settings and state from the monitoring port of a NATS server (`http` in its configuration).
 * Ordinary clients cannot request this information; only the system account can.
 */
import { RealClock } from "../ports/real-clock.ts";
import type { StreamPlacementRule } from "./broker-findings.ts";

export interface MonitoredServer {
  /** The server's server_name. */
  readonly name: string;
  /** Whether the server has `sync_interval: always`. */
  readonly syncsAlways: boolean;
  readonly placement: StreamPlacementRule;
  /** The server's local copies of the streams of all accounts. */
  readonly streams: readonly MonitoredStream[];
}

interface MonitoredStream {
  readonly name: string;
  readonly state?: { readonly last_seq?: number };
}

interface Jsz {
  readonly config?: { readonly max_storage?: unknown };
  readonly storage?: unknown;
  readonly account_details?: readonly { readonly stream_detail?: readonly MonitoredStream[] }[];
}

interface Varz {
  readonly server_name?: unknown;
  readonly tags?: unknown;
  readonly jetstream?: {
    readonly config?: { readonly sync_always?: unknown; readonly unique_tag?: unknown };
  };
}

/**
 * Fetches a NATS server's name, sync setting and streams. Returns undefined if no NATS server
 * responds at the URL.
 */
export async function fetchNatsMonitorStatus(
  url: string,
  timeoutMs: number,
): Promise<MonitoredServer | undefined> {
  const [varz, jsz] = (await Promise.all([
    readJson(`${url}/varz`, timeoutMs),
    readJson(`${url}/jsz?accounts=true&streams=true`, timeoutMs),
  ])) as [Varz | undefined, Jsz | undefined];
  const { server_name: name, jetstream } = varz ?? {};
  // Treat a response without a server name or JetStream settings as no response. The sync setting
  // is then reported as not verified.
  if (typeof name !== "string" || !jetstream?.config) return undefined;
  const streams = jsz?.account_details?.flatMap((account) => account.stream_detail ?? []) ?? [];
  const placement = placementRuleOf(jetstream.config.unique_tag, varz?.tags);
  return { name, placement, syncsAlways: jetstream.config.sync_always === true, streams };
}

function placementRuleOf(prefix: unknown, tags: unknown): StreamPlacementRule {
  if (typeof prefix !== "string" || prefix === "") return { hasZones: false };
  const all = Array.isArray(tags) ? tags.map(String) : [];
  return { hasZones: true, zone: all.find((tag) => tag.startsWith(prefix)) };
}

/** Returns the unused part of the server's `max_file_store`, or Infinity if that is unknown. */
export async function fetchNatsFreeStorageBytes(url: string, timeoutMs: number): Promise<number> {
  const jsz = (await readJson(`${url}/jsz`, timeoutMs)) as Jsz | undefined;
  const limit = jsz?.config?.max_storage;
  const used = jsz?.storage;
  const isKnown = typeof limit === "number" && typeof used === "number" && limit > 0;
  return isKnown ? limit - used : Infinity;
}

/**
 * Returns the last sequence of the server's copy of a stream. Returns undefined if it has no copy,
 * or if several accounts have a stream of this name.
 */
export function lastStreamSequenceOnServer(
  server: MonitoredServer,
  stream: string,
): number | undefined {
  const copies = server.streams.filter(({ name }) => name === stream);
  return copies.length === 1 ? copies[0]?.state?.last_seq : undefined;
}

/** Fetches and parses the JSON at `url`. Returns undefined if the request fails or times out. */
async function readJson(url: string, timeoutMs: number): Promise<unknown> {
  const abort = new AbortController();
  const timer = new RealClock().after(timeoutMs, () => abort.abort());
  try {
    return await (await fetch(url, { signal: abort.signal })).json();
  } catch {
    return undefined;
  } finally {
    timer.cancel();
  }
}
