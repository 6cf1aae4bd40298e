/** Waiting for the server: until it has counted, or until it is back. */
import { setTimeout as sleep } from "node:timers/promises";
import { NoConnection } from "../no-connection.ts";
import { Refusal } from "./failures.ts";
import type { Run } from "./session.ts";

const POLL_MS = 100;
const PAUSE_MS_MAX = 2000;
/** Long enough for a restart, or for another node to lead. */
const AWAY_MS_MAX = 60_000;

/** Asks until the answer is final; `progressOf` says what goes on, or undefined if it is. */
export async function polled<Answer>(
  { screen, signal }: Run,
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

export function whileCounting({ complete }: { readonly complete: boolean }): string | undefined {
  return complete ? undefined : "The server is still counting";
}

/** The server is not there, or is starting or stopping. */
export function isAway(error: unknown): error is Error {
  return error instanceof NoConnection || (error instanceof Refusal && error.status > 501);
}

/**
 * Runs what follows a stream, and again whenever the server is lost. `follow` calls `begun` once it
 * is connected: what fails before the first time is an ordinary failure.
 */
export async function reconnecting(
  { screen, signal }: Run,
  follow: (begun: () => void) => Promise<void>,
): Promise<void> {
  const link: { hasBegun: boolean; lostAt?: number | undefined } = { hasBegun: false };
  const begun = (): void => {
    if (link.lostAt !== undefined) screen.note("Connected again");
    else screen.tell("Waiting for messages; press Ctrl-C to stop");
    Object.assign(link, { hasBegun: true, lostAt: undefined });
  };
  screen.stopPaging();
  for (;;) {
    try {
      return await follow(begun);
    } catch (error) {
      if (!link.hasBegun || !isAway(error) || signal.aborted) throw error;
      if (link.lostAt === undefined) screen.note(`${error.message}; trying again`);
      link.lostAt ??= performance.now();
      const awayMs = performance.now() - link.lostAt;
      if (awayMs > AWAY_MS_MAX) throw error;
      await sleep(Math.min(POLL_MS + awayMs / 2, PAUSE_MS_MAX), undefined, { signal });
    }
  }
}

/** For what has no end of its own, Ctrl-C is the ordinary one. */
export async function untilInterrupted(run: Run, following: Promise<void>): Promise<void> {
  try {
    await following;
  } catch (error) {
    if (!run.signal.aborted) throw error;
  }
}
