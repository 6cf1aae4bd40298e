/** Logs the work that holds the thread for too long, and keeps it for the server's status. */
import type { Clock } from "../ports/clock.ts";
import { schedulerOf, STALL_MS } from "../ports/scheduler.ts";
import type { Stall } from "../ports/scheduler.ts";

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

/** Logs each stall of this process and passes it on, until the returned function is called. */
export function watchStalls(
  { clock, log }: { readonly clock: Clock; readonly log: StallLog },
  onStall: (stall: RecordedStall) => void,
): () => void {
  return schedulerOf(clock).onStall((stall) => {
    const isSystemDelay = stall.processorMs <= STALL_MS && stall.processorMs < stall.ms / 2;
    const cause = isSystemDelay
      ? "The process waited for a processor or a disk during an operation"
      : "An operation held the thread";
    log.info(stall, `${cause}, so due events had to wait`);
    onStall({ ...stall, at: clock.now(), isSystemDelay });
  });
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
