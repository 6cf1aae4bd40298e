/** Waits for the signal that requests a graceful shutdown. A second signal exits immediately. */
import { RealClock } from "../ports/real-clock.ts";
import type { Clock } from "../ports/clock.ts";

/** The exit status that a shell reports for a process killed by each signal. */
const exitCodes = { SIGTERM: 143, SIGINT: 130, SIGHUP: 129 } as const;
export type ShutdownSignal = keyof typeof exitCodes;

/**
 * A repeat of the same signal within this time is ignored. A terminal sends Ctrl-C to all processes
 * of a command, and npm also forwards it, so the signal can arrive twice.
 */
const DUPLICATE_SIGNAL_MS = 1000;

export interface SignalSource {
  on(signal: ShutdownSignal, listener: () => void): unknown;
  exit(code: number): void;
}

export function waitForShutdownSignal(
  signals: readonly ShutdownSignal[],
  program: SignalSource = process,
  clock: Clock = new RealClock(),
): Promise<ShutdownSignal> {
  return new Promise((resolve) => {
    let first: { readonly signal: ShutdownSignal; readonly at: number } | undefined;
    for (const signal of signals) {
      program.on(signal, () => {
        first ??= { signal, at: clock.monotonic() };
        if (signal === first.signal && clock.monotonic() - first.at < DUPLICATE_SIGNAL_MS)
          resolve(signal);
        else program.exit(exitCodes[signal]);
      });
    }
  });
}
