/**
 * CLIENT PAUSE: suspends all commands, or those that write, for some time.
 *
 *   running ── start() ──> paused ── end(), or its time is over ──> running
 *
 * CLIENT itself never waits, so that the pause can be ended.
 * The removal of expired keys does.
 */
import type { Clock, Timer } from "../../ports/clock.ts";

/** Longest pause, in ms: a timer's limit. */
const PAUSE_MS_MAX = 0x7fffffff;
/** Commands that write or publish without having the flag. */
const writing = new Set(["COMMIT", "publish", "spublish"]);

/** The properties of a command that a pause depends on. */
interface PausedCommand {
  readonly name: string;
  readonly flags: readonly string[];
}

/** Whether a pause of writes is about the command. */
export function mayWrite({ flags, name }: PausedCommand): boolean {
  return flags.includes("write") || writing.has(name);
}

interface Pause {
  readonly until: number;
  readonly writesOnly: boolean;
  readonly timer: Timer;
}

export class ClientPause {
  readonly #clock: Clock;
  #pause: Pause | undefined;
  #over: Promise<void> | undefined;
  #resume: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Pauses for `ms` from now. An active pause is never shortened or weakened. */
  start(ms: number, writesOnly: boolean): void {
    const before = this.#pause;
    before?.timer.cancel();
    const wanted = this.#clock.monotonic() + Math.min(ms, PAUSE_MS_MAX);
    const until = Math.max(before?.until ?? 0, wanted);
    this.#pause = {
      until,
      writesOnly: writesOnly && before?.writesOnly !== false,
      timer: this.#clock.after(until - this.#clock.monotonic(), () => this.end()),
    };
    this.#over ??= new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  /** Ends the pause, if there is one. */
  end(): void {
    this.#pause?.timer.cancel();
    this.#pause = undefined;
    this.#over = undefined;
    this.#resume();
  }

  get isOn(): boolean {
    return this.#pause !== undefined;
  }

  /** Resolves when the pause ends; undefined: there is none. */
  get over(): Promise<void> | undefined {
    return this.#over;
  }

  /** What the command must wait for now; EXEC, for the sake of the commands in its `queue`. */
  holds(
    spec: PausedCommand | undefined,
    queue?: { readonly mayWrite: boolean },
  ): Promise<void> | undefined {
    if (this.#pause === undefined || spec === undefined || spec.name === "client") return undefined;
    const writes = spec.name === "exec" ? queue?.mayWrite === true : mayWrite(spec);
    return writes || !this.#pause.writesOnly ? this.#over : undefined;
  }
}
