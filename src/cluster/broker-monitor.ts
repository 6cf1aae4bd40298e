/**
 * What only the monitoring port of a NATS server shows (`http` in its configuration). No client can
 * ask for it, except one of the system account.
 */
import { RealClock } from "../ports/real-clock.ts";

export interface MonitoredServer {
  /** Its server_name. */
  readonly name: string;
  /** Whether it has `sync_interval: always`. */
  readonly syncsAlways: boolean;
  /** Its own copies of the streams of all accounts. */
  readonly streams: readonly MonitoredStream[];
}

interface MonitoredStream {
  readonly name: string;
  readonly state?: { readonly last_seq?: number };
}

interface Jsz {
  readonly account_details?: readonly { readonly stream_detail?: readonly MonitoredStream[] }[];
}

interface Varz {
  readonly server_name?: unknown;
  readonly jetstream?: { readonly config?: { readonly sync_always?: unknown } };
}

/** Undefined if no NATS server answers at the URL. */
export async function readMonitor(
  url: string,
  timeoutMs: number,
): Promise<MonitoredServer | undefined> {
  const abort = new AbortController();
  const timer = new RealClock().after(timeoutMs, () => abort.abort());
  const read = async (path: string): Promise<unknown> => {
    return (await fetch(`${url}${path}`, { signal: abort.signal })).json();
  };
  try {
    const { server_name: name, jetstream } = (await read("/varz")) as Varz;
    if (typeof name !== "string" || jetstream?.config === undefined) return undefined;
    const jsz = (await read("/jsz?accounts=true&streams=true").catch(() => ({}))) as Jsz;
    const streams = jsz.account_details?.flatMap((account) => account.stream_detail ?? []) ?? [];
    return { name, syncsAlways: jetstream.config.sync_always === true, streams };
  } catch {
    // The report then says that the setting is not verified.
    return undefined;
  } finally {
    timer.cancel();
  }
}

/** Undefined if the server has no copy, or several accounts have a stream of this name. */
export function lastSequenceAt(server: MonitoredServer, stream: string): number | undefined {
  const copies = server.streams.filter(({ name }) => name === stream);
  return copies.length === 1 ? copies[0]?.state?.last_seq : undefined;
}
