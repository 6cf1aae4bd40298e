/**
 * Runs PromQL queries and other reads of metrics. They share the registry, the limits and the memory
 * budget of InfluxQL. The caller checks READ with SeriesAccessControl.authorizeMetrics().
 *
 * A query has two phases. It computes its result from a snapshot, and then encodes the result as
 * fast as its client reads. In the second phase it holds only memory, and can be evicted.
 */
import { must } from "../../../base/assert.ts";
import type { CancelSignal } from "../../../base/cancellation.ts";
import { ScopedMemoryAccount } from "../../../influxql/memory-account.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import { EventLoopPacer } from "../../../influxql/select/plan/pacer.ts";
import type { Clock } from "../../../ports/clock.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import { evaluatePromql } from "../../../promql/evaluate.ts";
import type { Evaluation } from "../../../promql/evaluate.ts";
import { parsePromql } from "../../../promql/parse.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { QueryLimits } from "../../common/settings.ts";
import type { MeasurementPattern } from "../access/series-keys.ts";
import { localQueryCaller } from "../results/query-caller.ts";
import type { QueryCaller } from "../results/query-caller.ts";
import { queryInterruptedError } from "../results/query-registry.ts";
import type { QueryRegistry } from "../results/query-registry.ts";
import { openSelectSnapshot } from "../state/select-snapshot.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { TagCache } from "../state/storage-data-source.ts";
import { promqlNames } from "./name-scheme.ts";
import type { NameSchemeChooser } from "./name-scheme.ts";
import { spelledLabelsOf } from "./spelled-labels.ts";
import { checkQueryLimit, StoredSampleSource } from "./stored-sample-source.ts";
import type { MetricReadingContext } from "./stored-sample-source.ts";

/** The number of samples that are evaluated between two readings of the clock. */
const PACED_SAMPLES = 256;

export interface PromqlServiceDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
  readonly tags: TagCache;
  readonly registry: QueryRegistry;
  readonly memory: MemoryAccount;
  readonly limits: QueryLimits;
}

export interface MetricReader {
  /** The caller. It defaults to this process. */
  readonly asker?: QueryCaller | undefined;
  /** If set, the caller sees only the metrics of these measurements. */
  readonly pattern?: MeasurementPattern | undefined;
}

export interface MetricRequest extends MetricReader {
  /** The query, as SHOW QUERIES displays it. */
  readonly text: string;
  readonly database: string;
  /** The retention policy. If it is omitted or "", the default policy is used. */
  readonly policy?: string | undefined;
  readonly signal?: CancelSignal | undefined;
  /** A time limit that applies in addition to the server's. */
  readonly timeoutMs?: number | undefined;
}

/** Times in Unix ms. An instant query has a step of 0, and ends at its start. */
export interface PromqlRange {
  readonly start: number;
  readonly end: number;
  readonly stepMs: number;
}

export interface PromqlRequest extends MetricRequest {
  /** If omitted, the query is an instant query at the current time. */
  readonly range?: PromqlRange | undefined;
  readonly lookbackMs?: number | undefined;
}

export interface MetricTask<Piece> {
  readonly names: NameSchemeChooser;
  /** The returned pieces are iterated after the snapshot has been released. */
  read(context: MetricReadingContext): Promise<Iterable<Piece>>;
}

export class PromqlService {
  /** The current limits. A change affects only queries that start later. */
  limits: QueryLimits;
  readonly #deps: PromqlServiceDependencies;

  constructor(deps: PromqlServiceDependencies) {
    this.#deps = deps;
    this.limits = deps.limits;
  }

  /** Returns the whole result, which then no longer counts as query memory. */
  async evaluate(request: PromqlRequest): Promise<Evaluation> {
    let result: Evaluation | undefined;
    for await (const each of this.query(request, (evaluation) => [evaluation])) result = each;
    return must(result);
  }

  /** Evaluates a query, and yields the pieces that `encode` makes of its result. */
  async *query<Piece>(
    request: PromqlRequest,
    encode: (result: Evaluation, range: PromqlRange) => Iterable<Piece>,
  ): AsyncGenerator<Piece, void, undefined> {
    const now = this.#deps.clock.now();
    const expression = parsePromql(request.text);
    const { lookbackMs, range = { start: now, end: now, stepMs: 0 } } = request;
    const { bucketsMax, rowsMax } = this.limits;
    const steps = range.stepMs === 0 ? 1 : Math.floor((range.end - range.start) / range.stepMs) + 1;
    checkQueryLimit("max-select-buckets", steps, bucketsMax);
    yield* this.run(request, {
      names: promqlNames(spelledLabelsOf(expression)),
      async read(context) {
        const { pacer, memory } = context;
        const result = await evaluatePromql(expression, range, {
          source: new StoredSampleSource({ ...context, refusesNativeHistograms: true }),
          memory,
          pace: createPace(pacer),
          ...(lookbackMs === undefined ? {} : { lookbackMs }),
        });
        const series = "series" in result ? result.series : [];
        const samples = series.reduce((sum, { times }) => sum + times.length, 0);
        checkQueryLimit("max-select-rows", samples, rowsMax);
        return encode(result, range);
      },
    });
  }

  /** Runs a task as a registered query. Throws NOT_FOUND for an unknown database or policy. */
  async *run<Piece>(
    request: MetricRequest,
    task: MetricTask<Piece>,
  ): AsyncGenerator<Piece, void, undefined> {
    const { clock, registry } = this.#deps;
    const { text, database, timeoutMs, asker = localQueryCaller } = request;
    if (request.signal?.aborted === true) throw queryInterruptedError();
    const caller = { sender: asker.id, user: asker.label, client: asker.client };
    const info = { text, database, databases: [database], timeoutMs, ...caller };
    const started = registry.start(info, request.signal);
    const { signal } = started.query;
    const memory = new ScopedMemoryAccount(this.#deps.memory);
    const pause = schedulerOf(clock).join();
    const pacer = new EventLoopPacer({ signal, pause, clock: () => clock.monotonic() });
    try {
      const pieces = await this.#read(request, task, { pacer, memory });
      const drop = (): void => {
        memory.end();
        pieces.return?.();
      };
      for (;;) {
        signal.throwIfAborted();
        const next = pieces.next();
        if (next.done === true) return;
        started.waits(drop);
        yield next.value;
        started.goesOn();
        if (pacer.isDue()) await pacer.pause();
      }
    } finally {
      started.end();
      memory.end();
    }
  }

  async #read<Piece>(
    { database: name, policy = "", pattern }: MetricRequest,
    task: MetricTask<Piece>,
    { pacer, memory }: Pick<MetricReadingContext, "pacer" | "memory">,
  ): Promise<Iterator<Piece>> {
    const { catalog } = this.#deps.models;
    const database = catalog.requireDatabase(name);
    const policyId = catalog.requirePolicy(database, policy).id;
    const snapshot = await openSelectSnapshot(this.#deps, pacer.context);
    try {
      const pieces = await task.read({
        snapshot,
        data: snapshot.data,
        policyId,
        measurements: () => catalog.measurements(database),
        mayRead: (measurement) => pattern?.matches(measurement) ?? true,
        names: task.names,
        limits: this.limits,
        pacer,
        memory,
      });
      return pieces[Symbol.iterator]();
    } finally {
      snapshot.release();
    }
  }
}

function createPace(pacer: MetricReadingContext["pacer"]) {
  let samples = 0;
  return (work: number): Promise<void> | undefined => {
    samples += work + 1;
    if (samples < PACED_SAMPLES) return undefined;
    samples = 0;
    return pacer.isDue() ? pacer.pause() : undefined;
  };
}
