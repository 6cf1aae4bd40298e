/** Turns tracing on if the environment asks for it. Only then is the SDK loaded. */
import { toCronosError } from "../../base/errors.ts";
import { WarningThrottle } from "../../engine/common/warning-throttle.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { isTracing } from "../../ports/tracing.ts";
import { readTracingSettings } from "../config/tracing-settings.ts";
import type { ServerLog } from "../server.ts";

/** How long a stopping server waits for the trace collector. */
const FLUSH_MS_MAX = 5000;

export interface TracingHandle {
  /** Sends the spans that are left. Does not reject. */
  stop(): Promise<void>;
}

/**
 * Starts tracing if it is configured. Unsupported variables are logged and leave tracing off: they
 * are often set for all programs of a machine, and should not prevent a database from starting.
 */
export async function startTracing(
  nodeId: string,
  { clock, log }: { readonly clock: Clock; readonly log: ServerLog },
): Promise<TracingHandle | undefined> {
  // Do not install the SDK if a preloaded OpenTelemetry agent has already installed a provider.
  if (isTracing()) return undefined;
  const warn = (message: string): void => log.warn({}, message);
  const warnings = new WarningThrottle({ clock, warn });
  try {
    const settings = readTracingSettings(process.env);
    if (settings === undefined) return undefined;
    const { startTracingSdk } = await import("./start-sdk.ts");
    const sdk = startTracingSdk(settings, { nodeId, warnings });
    const { otlp, hasConsole, ratio } = settings;
    log.info({ otlp, console: hasConsole, ratio }, "Tracing is on");
    return { stop: () => flush(sdk.shutdown(), { clock, warn }) };
  } catch (error) {
    warn(`Tracing is off: ${toCronosError(error).message}`);
    return undefined;
  }
}

async function flush(
  sending: Promise<void>,
  { clock, warn }: { readonly clock: Clock; readonly warn: (message: string) => void },
): Promise<void> {
  let timeout: Timer | undefined;
  const late = new Promise<string>((resolve) => {
    timeout = clock.after(FLUSH_MS_MAX, () => resolve(`no answer within ${FLUSH_MS_MAX} ms`));
  });
  const failed = sending.catch((error: unknown) => toCronosError(error).message);
  const fault = await Promise.race([failed, late]);
  timeout?.cancel();
  if (fault !== undefined) warn(`Tracing: the last spans were not sent: ${fault}`);
}
