/** Collects the outcome of a write of points, and formats errors as InfluxDB 1.x does. */

/** The maximum total size of the reported parse errors. Further errors are only counted. */
const FAULT_BYTES_MAX = 1024 * 1024;
/** The maximum number of characters of a line that an error message quotes. */
const LINE_SHOWN_MAX = 10_000;

/** The maximum number of rejected lines whose positions are recorded. */
const LINES_RECORDED_MAX = 1000;

export const beyondRetentionMessage = "points beyond retention policy";

/**
 * A rejected line. Its positions refer to the request body after normalizeEncodingAndNewlines().
 */
export interface RefusedLine {
  readonly start: number;
  readonly end: number;
  readonly reason: string;
}

export interface NewShardGroupTypeConflict {
  /** A message that names the field, its measurement and the conflicting types. */
  readonly detail: string;
  /**
   * The start times, in seconds, of the shard groups created by the operation in which the conflict
   * occurred.
   */
  readonly newGroups: ReadonlySet<number>;
}

/**
 * The result of a write. A process that forwards writes to the meta shard gets only the message.
 */
export type WriteOutcome = Pick<WriteReport, "message"> &
  Partial<Pick<WriteReport, "stored" | "dropped" | "unreadable" | "refusedLines">>;

export class WriteReport {
  /** The number of points stored. */
  stored = 0;
  /** The number of lines that the full parser read. It reads all lines if any is invalid UTF-8. */
  linesSeen = 0;
  /** The number of previously unknown series, whether they were created or rejected. */
  newSeries = 0;
  /** The number of points parsed successfully. */
  read = 0;
  /**
   * The first field with conflicting types in a newly created shard group. The first type wins and
   * the other points are dropped, unless the caller chooses to reject them all.
   */
  torn: NewShardGroupTypeConflict | undefined;
  /** The first rejected lines, in input order. */
  readonly refusedLines: RefusedLine[] = [];
  /** If set, this array collects the lines that add a field to a shard group. */
  definingLines: Buffer[] | undefined;
  readonly #faults: string[] = [];
  #faultBytes = 0;
  #omittedErrors = 0;
  #reason: string | undefined;
  #dropped = 0;
  #beyondRetention = 0;

  /**
   * Records the position of a rejected line. The line is counted separately, by fault() or drop().
   */
  noteLine({ start, end }: Omit<RefusedLine, "reason">, reason: string): void {
    if (this.refusedLines.length < LINES_RECORDED_MAX)
      this.refusedLines.push({ start, end, reason });
  }

  /** Records a line that cannot be parsed. */
  fault(line: string, reason: string): void {
    const shown = line.length <= LINE_SHOWN_MAX ? line : `${line.slice(0, LINE_SHOWN_MAX)}…`;
    const text = `unable to parse '${shown}': ${reason}`;
    this.#faultBytes += text.length;
    if (this.#faultBytes > FAULT_BYTES_MAX && this.#faults.length > 0) this.#omittedErrors++;
    else this.#faults.push(text);
  }

  /** Records a point that was parsed but not stored. */
  drop(reason: string): void {
    this.#reason ??= reason;
    this.#dropped++;
  }

  /** Records points that are older than the retention policy allows. */
  dropBeyondRetention(count = 1): void {
    this.#beyondRetention += count;
  }

  /** The number of points that were parsed but not stored. */
  get dropped(): number {
    return this.#dropped + this.#beyondRetention;
  }

  /** The number of lines that could not be parsed. */
  get unreadable(): number {
    return this.#faults.length + this.#omittedErrors;
  }

  /** The error message for the client, or undefined if all points were stored. */
  get message(): string | undefined {
    if (this.#reason !== undefined) return partial(this.#reason, this.#dropped);
    if (this.#beyondRetention > 0) {
      return partial(beyondRetentionMessage, this.#beyondRetention);
    }
    if (this.#faults.length === 0) return undefined;
    const more = this.#omittedErrors === 0 ? [] : [`and ${this.#omittedErrors} more lines`];
    const faults = [...this.#faults, ...more].join("\n");
    return this.read === 0 ? faults : partial(faults, 0);
  }
}

function partial(reason: string, dropped: number): string {
  return `partial write: ${reason} dropped=${dropped}`;
}
