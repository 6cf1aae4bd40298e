/** Logs the work that holds the thread for too long, and keeps it for the server's status. */
import type { Clock } from "../ports/clock.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import { STALL_MS } from "../ports/stall-detector.ts";
import type { Stall } from "../ports/stall-detector.ts";

const KEPT_MS = 10 * 60_000;
const KEPT_MAX = 10;

export interface RecordedStall extends Stall {
  readonly at: number;
  /** Whether the cause was a busy machine, swapping or a slow disk, rather than the operation. */
  readonly isSystemDelay: boolean;
}

interface StallLog {
  info(fields: object, message: string): void;
}

interface StallWatchDependencies {
  readonly clock: Clock;
  readonly log: StallLog;
  /** Whether the process runs an application, whose code must not be blamed on requests. */
  readonly isEmbedded?: boolean;
}

/** Logs each stall of this process and passes it on, until the returned function is called. */
export function watchStalls(
  { clock, log, isEmbedded = false }: StallWatchDependencies,
  onStall: (stall: RecordedStall) => void,
): () => void {
  const ignoreStalls = schedulerOf(clock).stalls.onStall((stall) => {
    const isSystemDelay = stall.processorMs <= STALL_MS && stall.processorMs < stall.ms / 2;
    const cause = isSystemDelay
      ? "The process waited for a processor or a disk during an operation"
      : "An operation held the thread";
    const doubt = stall.alternatives === undefined ? "" : ". The cause given is only a likely one";
    log.info(stall, `${cause}, so due events had to wait${doubt}`);
    onStall({ ...stall, at: clock.now(), isSystemDelay });
  });
  const ignoreGaps = isEmbedded || clock.idleMs === undefined ? undefined : watchGaps(clock);
  return () => {
    ignoreStalls();
    ignoreGaps?.();
  };
}

function watchGaps(clock: Clock): () => void {
  const { stalls } = schedulerOf(clock);
  let ignore: (() => void) | undefined;
  // The rest of the server's start is not reported.
  let timer = clock.after(0, check);
  function check(): void {
    ignore ??= stalls.watchGaps();
    timer = clock.after(stalls.checkTurn(), check);
  }
  return () => {
    timer.cancel();
    ignore?.();
  };
}

export class RecentStalls {
  readonly #clock: Clock;
  #stalls: RecordedStall[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The longest stalls of the last ten minutes, longest first. */
  get longest(): RecordedStall[] {
    return this.#stalls.filter(({ at }) => this.#clock.now() - at < KEPT_MS);
  }

  readonly add = (stall: RecordedStall): void => {
    const all = [...this.longest, stall].toSorted((a, b) => b.ms - a.ms);
    // A busy machine delays any operation. One example is kept, so that it hides no other cause.
    const example = all.find(({ isSystemDelay }) => isSystemDelay);
    this.#stalls = all.filter((each) => !each.isSystemDelay || each === example).slice(0, KEPT_MAX);
  };
}
