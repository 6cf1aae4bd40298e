/**
 * Collects the statistics for INFO and LATENCY HISTOGRAM: how often each command ran, was rejected
 * or failed, and how long it took.
 *
 * Reading the clock takes as long as a fast command, so not every call is timed. A measured
 * duration applies to all calls of the command since the previous measurement.
 */

/**
 * The maximum number of error kinds that are counted separately. The kind is an error's first word.
 */
const ERROR_KINDS_MAX = 128;
const manyKinds = "ERRORSTATS_OVERFLOW";

/** The number of histogram buckets for each doubling of the duration. */
const PER_DOUBLING = 8;
/** Durations up to 1/8 µs are in the first bucket, those above 16 s in the last. */
const FIRST_DOUBLING = -3;
const BUCKETS = PER_DOUBLING * 27;

export class PerCommandCounters {
  /** The name of the command, or `command|word` for a subcommand. */
  readonly name: string;
  calls = 0;
  /**
   * The number of calls rejected before they ran, such as for wrong arity or missing permissions.
   */
  rejected = 0;
  /** The number of calls that ran and returned an error. */
  failed = 0;
  /** The total duration of all calls, in microseconds. */
  totalUs = 0;
  #untimed = 0;
  #timed = 0;
  /** The latency histogram. It is allocated lazily, because most commands are never called. */
  #buckets: Float64Array | undefined;

  constructor(name: string) {
    this.name = name;
  }

  /** Counts a call. If the call is timed, recordDuration() records its duration afterwards. */
  recordCall(): void {
    this.calls++;
    this.#untimed++;
  }

  /** Records the duration of the last call, and assumes it for the untimed calls before. */
  recordDuration(ms: number, keepsHistogram: boolean): void {
    const us = ms * 1_000;
    const times = Math.max(1, this.#untimed);
    this.#untimed = 0;
    this.totalUs += us * times;
    if (!keepsHistogram) return;
    this.#buckets ??= new Float64Array(BUCKETS);
    const bucket = bucketOf(us);
    this.#buckets[bucket] = (this.#buckets[bucket] ?? 0) + times;
    this.#timed += times;
  }

  /** Whether there is a histogram. */
  get hasTimes(): boolean {
    return this.#timed > 0;
  }

  /** Returns the given percentile of the latency, in microseconds. */
  percentile(percent: number): number {
    const wanted = Math.max(1, Math.ceil((percent / 100) * this.#timed));
    let count = 0;
    for (const [bucket, calls] of (this.#buckets ?? []).entries()) {
      count += calls;
      if (count >= wanted) return endOfBucket(bucket);
    }
    return 0;
  }

  /** The cumulative call counts by latency, for each power of two at which the count grows. */
  get histogram(): readonly (readonly [us: number, calls: number])[] {
    const steps: [number, number][] = [];
    let count = 0;
    let shown = 0;
    for (const [bucket, calls] of (this.#buckets ?? []).entries()) {
      count += calls;
      const end = endOfBucket(bucket);
      if ((bucket + 1) % PER_DOUBLING !== 0 || end < 1 || count === shown) continue;
      steps.push([Math.round(end), count]);
      shown = count;
    }
    return steps;
  }

  reset(): void {
    this.calls = this.rejected = this.failed = this.totalUs = 0;
    this.#untimed = this.#timed = 0;
    this.#buckets = undefined;
  }
}

export class CommandStats {
  /** Whether latency histograms are recorded. */
  keepsHistograms = true;
  percentiles: readonly number[] = [50, 99, 99.9];
  errorReplies = 0;
  readonly #commands = new Map<string, PerCommandCounters>();
  readonly #errors = new Map<string, number>();

  /** Returns the counters of a command. Callers may cache the object, even across reset(). */
  countsFor(name: string): PerCommandCounters {
    let counts = this.#commands.get(name);
    if (counts === undefined) this.#commands.set(name, (counts = new PerCommandCounters(name)));
    return counts;
  }

  /** The counters of all commands that were received since startup or the last reset. */
  get commands(): readonly PerCommandCounters[] {
    return [...this.#commands.values()].filter(({ calls, rejected }) => calls + rejected > 0);
  }

  /** Counts an error reply. */
  readonly error = (text: string): void => {
    this.errorReplies++;
    const word = /^\S*/.exec(text)?.[0] ?? "";
    const isFull = this.#errors.size >= ERROR_KINDS_MAX && !this.#errors.has(word);
    const kind = isFull ? manyKinds : word;
    this.#errors.set(kind, (this.#errors.get(kind) ?? 0) + 1);
  };

  /** The number of error replies for each error prefix. */
  get errors(): ReadonlyMap<string, number> {
    return this.#errors;
  }

  reset(): void {
    for (const counts of this.#commands.values()) counts.reset();
    this.#errors.clear();
    this.errorReplies = 0;
  }
}

function bucketOf(us: number): number {
  const doublings = Math.log2(Math.max(us, Number.MIN_VALUE)) - FIRST_DOUBLING;
  return Math.min(BUCKETS - 1, Math.max(0, Math.floor(doublings * PER_DOUBLING)));
}

function endOfBucket(bucket: number): number {
  return 2 ** ((bucket + 1) / PER_DOUBLING + FIRST_DOUBLING);
}
