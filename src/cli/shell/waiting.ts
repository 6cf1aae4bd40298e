/** Polls the server for results that are not ready, and reconnects interrupted streams. */
import { setTimeout as sleep } from "node:timers/promises";
import { ConnectionError } from "../connection-error.ts";
import { ServerError } from "./failures.ts";
import type { CommandContext } from "./session.ts";

const POLL_MS = 100;
const PAUSE_MS_MAX = 2000;
/** How long to keep reconnecting. It is long enough for a restart or a failover. */
const RECONNECT_MS_MAX = 60_000;

/**
 * Repeats `ask` until its response is final. `progressOf` returns the progress text, or undefined
 * for a final response.
 */
export async function pollUntilComplete<Answer>(
  { screen, signal }: CommandContext,
  ask: () => Promise<Answer>,
  progressOf: (answer: Answer) => string | undefined,
): Promise<Answer> {
  for (;;) {
    const answer = await ask();
    const progress = progressOf(answer);
    screen.progress(progress);
    if (progress === undefined) return answer;
    await sleep(POLL_MS, undefined, { signal });
  }
}

export function stillCountingMessage({
  complete,
}: {
  readonly complete: boolean;
}): string | undefined {
  return complete ? undefined : "The server is still counting";
}

/** Returns true if the server is unreachable, starting or shutting down. */
export function isServerUnavailable(error: unknown): error is Error {
  return error instanceof ConnectionError || (error instanceof ServerError && error.status > 501);
}

/**
 * Runs `follow`, which reads a stream, and restarts it whenever the connection is lost. `follow`
 * must call `begun` once it is connected. Errors before the first connection are not retried.
 */
export async function withReconnect(
  { screen, signal }: CommandContext,
  follow: (begun: () => void) => Promise<void>,
): Promise<void> {
  const link: { hasBegun: boolean; lostAt?: number | undefined } = { hasBegun: false };
  const begun = (): void => {
    if (link.lostAt !== undefined) screen.note("Connected again");
    else screen.noteIfInteractive("Waiting for messages; press Ctrl-C to stop");
    Object.assign(link, { hasBegun: true, lostAt: undefined });
  };
  screen.stopPaging();
  for (;;) {
    try {
      return await follow(begun);
    } catch (error) {
      if (!link.hasBegun || !isServerUnavailable(error) || signal.aborted) throw error;
      if (link.lostAt === undefined) screen.note(`${error.message}; trying again`);
      link.lostAt ??= performance.now();
      const disconnectedMs = performance.now() - link.lostAt;
      if (disconnectedMs > RECONNECT_MS_MAX) throw error;
      await sleep(Math.min(POLL_MS + disconnectedMs / 2, PAUSE_MS_MAX), undefined, { signal });
    }
  }
}

/** Waits for a command that runs indefinitely, and treats Ctrl-C as its normal end. */
export async function waitUntilDoneOrCtrlC(
  run: CommandContext,
  following: Promise<void>,
): Promise<void> {
  try {
    await following;
  } catch (error) {
    if (!run.signal.aborted) throw error;
  }
}
