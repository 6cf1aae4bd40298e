/**
 * Records slow RESP commands for SLOWLOG. A duration includes waiting for a pause or an exclusive
 * transaction. It excludes waiting for the disk, and the intended wait of a blocking command.
 */
import { unpooledCopy } from "../base/unpooled-copy.ts";
import type { Clock } from "../ports/clock.ts";
import { redactSecrets } from "./secret-words.ts";

/** Redis' limits on the number and size of the arguments in an entry. */
const ARGUMENTS_MAX = 32;
const ARGUMENT_BYTES_MAX = 128;
/** The maximum number of entries, regardless of the configured length. */
const ENTRIES_MAX = 10_000;

export interface SlowCommand {
  readonly id: number;
  /** The time at which the command finished, in Unix milliseconds. */
  readonly at: number;
  readonly durationMs: number;
  /** The command name and arguments, truncated to the limits. */
  readonly words: readonly Buffer[];
  readonly client: string;
  readonly clientName: string;
}

export class SlowLog {
  /** The logging threshold. A negative value disables the log, and 0 logs every command. */
  slowerThanMs = 10;
  readonly #clock: Clock;
  #lengthMax = 128;
  #lastId = 0;
  /** The entries, oldest first. */
  #entries: SlowCommand[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get lengthMax(): number {
    return this.#lengthMax;
  }

  set lengthMax(length: number) {
    this.#lengthMax = length;
    this.#cut();
  }

  /** The entries, newest first. */
  get entries(): readonly SlowCommand[] {
    return this.#entries.toReversed();
  }

  /** Whether a command with this duration is logged. */
  isSlow(durationMs: number): boolean {
    return this.slowerThanMs >= 0 && durationMs >= this.slowerThanMs;
  }

  /** Logs a command if its duration reaches the threshold. */
  add(
    durationMs: number,
    words: () => readonly Buffer[],
    client: { readonly remoteAddress: string; readonly name: string },
  ): void {
    if (!this.isSlow(durationMs)) return;
    this.#entries.push({
      id: this.#lastId++,
      at: this.#clock.now(),
      durationMs,
      words: shortened(redactSecrets(words())),
      client: client.remoteAddress,
      clientName: client.name,
    });
    this.#cut();
  }

  clear(): void {
    this.#entries = [];
  }

  #cut(): void {
    const excess = this.#entries.length - Math.min(this.#lengthMax, ENTRIES_MAX);
    if (excess > 0) this.#entries.splice(0, excess);
  }
}

/** Truncates the arguments, and copies them because they point into the input buffer. */
function shortened(words: readonly Buffer[]): readonly Buffer[] {
  const isLong = words.length > ARGUMENTS_MAX;
  const shown = (isLong ? words.slice(0, ARGUMENTS_MAX - 1) : words).map((word) => {
    const more = word.length - ARGUMENT_BYTES_MAX;
    if (more <= 0) return unpooledCopy(word);
    const rest = Buffer.from(`... (${more} more bytes)`);
    return unpooledCopy(Buffer.concat([word.subarray(0, ARGUMENT_BYTES_MAX), rest]));
  });
  const left = words.length - shown.length;
  return isLong ? [...shown, Buffer.from(`... (${left} more arguments)`)] : shown;
}
