/**
 * Retries the initial connection to the NATS servers, which may be starting at the same time as
 * this node, for example after a power failure. Each new cause of failure is logged at once.
 */
import { isCronosError, toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";

/** The default time limit for retries. After it, the process supervisor has to restart the node. */
export const CONNECT_MS_MAX = 60_000;
const RETRY_MS = 1_000;

export interface ConnectRetryOptions {
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  /** How long to keep retrying. The default is CONNECT_MS_MAX. */
  readonly patienceMs?: number | undefined;
}

/**
 * Retries `connect` while it fails with a temporary error. After the time limit it rejects with the
 * last error.
 */
export async function connectWithRetries<T>(
  connect: () => Promise<T>,
  { clock, warn, patienceMs = CONNECT_MS_MAX }: ConnectRetryOptions,
): Promise<T> {
  const until = clock.monotonic() + patienceMs;
  let reported = "";
  for (;;) {
    try {
      return await connect();
    } catch (error) {
      const mayPass = isCronosError(error, "UNAVAILABLE") && error.details["mayPass"] !== false;
      if (!mayPass || clock.monotonic() + RETRY_MS > until) throw error;
      const { message } = toCronosError(error);
      if (message !== reported) warn(`${message}. Trying again for ${patienceMs / 1_000} s`);
      reported = message;
      const awake = clock.keepAlive();
      await sleep(clock, RETRY_MS);
      awake.cancel();
    }
  }
}
