/** The outcome of a write of points, in the words of 1.x. */

/** Bytes of reported faults; the lines after that are only counted. */
const FAULT_BYTES_MAX = 1024 * 1024;
/** Characters of a line in a fault. */
const LINE_SHOWN_MAX = 10_000;

/** Refused lines whose places are kept. */
const LINES_NOTED_MAX = 1000;

export const beyondRetention = "points beyond retention policy";

/** Positions in the bytes of a write, after plainLines(). */
export interface RefusedLine {
  readonly start: number;
  readonly end: number;
  readonly reason: string;
}

export interface TornField {
  /** Names the field, its measurement and the types. */
  readonly detail: string;
  /** First seconds of the shard groups that were made together with the field's. */
  readonly newGroups: ReadonlySet<number>;
}

/** A process that passes writes on to the meta shard learns only the message. */
export type WriteOutcome = Pick<WriteReport, "message"> &
  Partial<Pick<WriteReport, "stored" | "dropped" | "unreadable" | "refusedLines">>;

export class WriteReport {
  /** Points that were stored. */
  stored = 0;
  /** Lines that were not read the fast way: all of them, if some are not UTF-8. */
  linesSeen = 0;
  /** Series that were not there before, whether they were made or refused. */
  newSeries = 0;
  /** Points that could be read. */
  read = 0;
  /**
   * The first field that has several types in a shard group that is new. The first type counts and
   * the other points are dropped, unless who writes wants none of them then.
   */
  torn: TornField | undefined;
  /** The first lines that were not stored, in their order. */
  readonly refusedLines: RefusedLine[] = [];
  /** If set, it receives the lines that give a shard group a new field. */
  definingLines: Buffer[] | undefined;
  readonly #faults: string[] = [];
  #faultBytes = 0;
  #untold = 0;
  #reason: string | undefined;
  #dropped = 0;
  #beyondRetention = 0;

  /** Remembers where a line is that fault() or a drop has counted. */
  noteLine({ start, end }: Omit<RefusedLine, "reason">, reason: string): void {
    if (this.refusedLines.length < LINES_NOTED_MAX) this.refusedLines.push({ start, end, reason });
  }

  /** A line that cannot be read. */
  fault(line: string, reason: string): void {
    const shown = line.length <= LINE_SHOWN_MAX ? line : `${line.slice(0, LINE_SHOWN_MAX)}…`;
    const text = `unable to parse '${shown}': ${reason}`;
    this.#faultBytes += text.length;
    if (this.#faultBytes > FAULT_BYTES_MAX && this.#faults.length > 0) this.#untold++;
    else this.#faults.push(text);
  }

  /** A point that was read and not stored. */
  drop(reason: string): void {
    this.#reason ??= reason;
    this.#dropped++;
  }

  /** Points that are older than the policy keeps. */
  dropBeyondRetention(count = 1): void {
    this.#beyondRetention += count;
  }

  /** Points that were read and not stored. */
  get dropped(): number {
    return this.#dropped + this.#beyondRetention;
  }

  /** Lines that could not be read. */
  get unreadable(): number {
    return this.#faults.length + this.#untold;
  }

  /** The error for the client; undefined: all is stored. */
  get message(): string | undefined {
    if (this.#reason !== undefined) return partial(this.#reason, this.#dropped);
    if (this.#beyondRetention > 0) {
      return partial(beyondRetention, this.#beyondRetention);
    }
    if (this.#faults.length === 0) return undefined;
    const more = this.#untold === 0 ? [] : [`and ${this.#untold} more lines`];
    const faults = [...this.#faults, ...more].join("\n");
    return this.read === 0 ? faults : partial(faults, 0);
  }
}

function partial(reason: string, dropped: number): string {
  return `partial write: ${reason} dropped=${dropped}`;
}
