/**
 * Connects to the NATS servers of a cluster, which may start at the same time as this node: after a
 * power loss, all machines do. Each new reason is reported at once.
 */
import { isCronosError, toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";

/** After that it is up to the supervisor of the process. */
export const CONNECT_MS_MAX = 60_000;
const AGAIN_MS = 1_000;

export interface Patience {
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  /** Default: CONNECT_MS_MAX. */
  readonly patienceMs?: number | undefined;
}

/** Tries again while there is no answer; rejects with the last reason. */
export async function connectPatiently<T>(
  connect: () => Promise<T>,
  { clock, warn, patienceMs = CONNECT_MS_MAX }: Patience,
): Promise<T> {
  const until = clock.monotonic() + patienceMs;
  let reported = "";
  for (;;) {
    try {
      return await connect();
    } catch (error) {
      const mayPass = isCronosError(error, "UNAVAILABLE") && error.details["mayPass"] !== false;
      if (!mayPass || clock.monotonic() + AGAIN_MS > until) throw error;
      const { message } = toCronosError(error);
      if (message !== reported) warn(`${message}. Trying again for ${patienceMs / 1_000} s`);
      reported = message;
      const awake = clock.keepAlive();
      await sleep(clock, AGAIN_MS);
      awake.cancel();
    }
  }
}
