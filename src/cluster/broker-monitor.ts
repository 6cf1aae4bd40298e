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
    return { name, syncsAlways: jetstream.config.sync_always === true };
  } catch {
    // The report then says that the setting is not verified.
    return undefined;
  } finally {
    timer.cancel();
  }
}
