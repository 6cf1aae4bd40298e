/**
 * Executes SELECT, SELECT INTO and EXPLAIN for clients' queries. It opens the snapshots that they
 * read, and applies the query limits.
 */
import { CronosError } from "../../../base/errors.ts";
import { must } from "../../../base/assert.ts";
import type { SelectStatement, Statement } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import type { SelectContext, SelectLimits, SeriesChunk } from "../../../influxql/result.ts";
import { EventLoopPacer } from "../../../influxql/select/plan/pacer.ts";
import type { SelectDataSource } from "../../../influxql/select-data-source.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { QueryLimits } from "../../common/settings.ts";
import type { DdlStatement } from "./define.ts";
import { explainSelect } from "../show/explain.ts";
import { writeSelectInto, selectIntoResult } from "../results/into.ts";
import type { LineProtocolWriter } from "../results/into.ts";
import { QueryReadCounters } from "../results/read-counters.ts";
import type { ResultSeries } from "../results/query-result.ts";
import { createResultTable } from "../results/query-result.ts";
import { continuousQueryWarnings } from "./continuous-query-warnings.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { openSelectSnapshot, openLocalDataSource } from "../state/select-snapshot.ts";
import type { StorageDataSource, TagCache } from "../state/storage-data-source.ts";
import type { ReadSpooler } from "../../common/read-spooler.ts";
import { spoolResultsWhenIdle } from "./spooled-results.ts";
import { statementPacingContext } from "./statement-run.ts";
import type { QueryRequest, RunningStatement } from "./statement-run.ts";

export type SelectExecutor = (
  statement: SelectStatement,
  context: SelectContext,
) => AsyncIterable<SeriesChunk>;

export interface SelectStatementDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly models: SeriesModels;
  readonly select: SelectExecutor;
  readonly write: LineProtocolWriter;
  readonly limits: QueryLimits;
  readonly spooler?: ReadSpooler | undefined;
}

export class SelectStatementRunner {
  readonly #options: SelectStatementDependencies;
  readonly #tags: TagCache;
  #limits: QueryLimits;

  constructor(options: SelectStatementDependencies, tags: TagCache) {
    this.#options = options;
    this.#limits = options.limits;
    this.#tags = tags;
  }

  changeLimits(limits: QueryLimits): void {
    this.#limits = limits;
  }

  select(statement: SelectStatement, run: RunningStatement): AsyncIterable<ResultSeries> {
    if (statement.into !== undefined) return this.#selectInto(statement, run);
    const chunks = this.#chunks(statement, run, { rowsMax: this.#limits.rowsMax });
    return spoolResultsWhenIdle(this.#options.spooler, chunks);
  }

  /**
   * EXPLAIN reports what is known without running the query; ANALYZE runs it and reports the
   * result.
   */
  async *explain(
    { select, isAnalyze }: Extract<Statement, { kind: "explain" }>,
    run: RunningStatement,
  ): AsyncGenerator<ResultSeries, void, undefined> {
    if (!isAnalyze) {
      const lines = await this.#plan(select, run);
      yield createResultTable(
        ["QUERY PLAN"],
        lines.map((line) => [line]),
      );
      return;
    }
    const { clock } = this.#options;
    const started = clock.monotonic();
    await this.#plan(select, run);
    const planned = clock.monotonic();
    const counters = new QueryReadCounters();
    let rows = 0;
    let series = 0;
    for await (const chunk of this.#chunks(select, run, { counters })) {
      rows += chunk.rows.length;
      if (!chunk.isPartial) series++;
    }
    const ended = clock.monotonic();
    const lines = [
      ".",
      "└── select",
      `    ├── execution_time: ${(ended - planned).toFixed(3)}ms`,
      `    ├── planning_time: ${(planned - started).toFixed(3)}ms`,
      `    ├── total_time: ${(ended - started).toFixed(3)}ms`,
      "    ├── read",
      `    │   ├── statement: ${printStatement(select)}`,
      `    │   ├── series: ${counters.series}`,
      `    │   ├── batches: ${counters.batches}`,
      `    │   └── points: ${counters.points}`,
      "    └── answer",
      `        ├── series: ${series}`,
      `        └── rows: ${rows}`,
    ];
    yield createResultTable(
      ["EXPLAIN ANALYZE"],
      lines.map((line) => [line]),
    );
  }

  /**
   * Warns about unknown names in continuous queries. They are not errors, because their data may be
   * written later.
   */
  async addDefinitionWarnings(statement: DdlStatement, run: RunningStatement): Promise<void> {
    const { shard, models } = this.#options;
    const data = openLocalDataSource({ shard, models, tags: this.#tags });
    try {
      const context = this.#contextOf(run, data);
      const warnings = continuousQueryWarnings(statement, models, context);
      for (const text of await new EventLoopPacer(context).run(warnings)) {
        run.messages.push({ level: "warning", text });
      }
    } catch (error) {
      // The definition is already stored, so a kill or a timeout ends only the search for warnings.
      if (!run.query.signal.aborted) throw error;
    } finally {
      data.release();
    }
  }

  async *#selectInto(
    statement: SelectStatement,
    run: RunningStatement,
  ): AsyncGenerator<ResultSeries, void, undefined> {
    const into = must(statement.into);
    const database = into.database === "" ? run.request.database : into.database;
    this.#options.models.catalog.requireDatabase(database);
    const chunks = this.#chunks(statement, run);
    const target = { ...statement, into: { ...into, database } };
    const { count, message } = await writeSelectInto(chunks, target, this.#options.write);
    if (message !== undefined) throw new CronosError("INVALID_ARGUMENT", message);
    yield selectIntoResult(count);
  }

  /** Yields the result of a SELECT. Fails after more than `rowsMax` rows, unless that is 0. */
  async *#chunks(
    statement: SelectStatement,
    run: RunningStatement,
    {
      counters,
      rowsMax = 0,
    }: { readonly counters?: QueryReadCounters; readonly rowsMax?: number } = {},
  ): AsyncGenerator<SeriesChunk, void, undefined> {
    const { shard, models } = this.#options;
    const opening = openSelectSnapshot(
      { shard, models, tags: this.#tags },
      statementPacingContext(run, this.#options.clock),
    );
    const { data, shards, release } = opening instanceof Promise ? await opening : opening;
    try {
      const context = this.#contextOf(
        run,
        counters?.wrap(data) ?? data,
        shards && (counters?.wrapShards(shards) ?? shards),
      );
      let rows = 0;
      for await (const chunk of this.#options.select(statement, context)) {
        rows += chunk.rows.length;
        if (rowsMax > 0 && rows > rowsMax) {
          const message = `max-select-rows limit exceeded: (${rows}/${rowsMax})`;
          throw new CronosError("TOO_LARGE", message);
        }
        yield chunk;
      }
    } finally {
      release();
    }
  }

  async #plan(select: SelectStatement, run: RunningStatement): Promise<readonly string[]> {
    const { shard, models } = this.#options;
    const views = await models.points.views(statementPacingContext(run, this.#options.clock));
    let data: StorageDataSource | undefined;
    try {
      data = openLocalDataSource({ shard, models, tags: this.#tags });
      const policies = models.catalog.databases.flatMap((database) => database.policies);
      const windowHours = (policyId: number): number =>
        must(policies.find(({ id }) => id === policyId)).windowHours;
      const context = this.#contextOf(run, data);
      return await explainSelect(select, { select: context, views, windowHours });
    } finally {
      data?.release();
      views.release();
    }
  }

  #contextOf(
    run: RunningStatement,
    data: SelectDataSource,
    shards?: SelectContext["shards"],
  ): SelectContext {
    const { request, memory, messages } = run;
    const { clock, models, random } = this.#options;
    return {
      signal: run.query.signal,
      pause: run.pause,
      clock: () => clock.monotonic(),
      data,
      shards,
      database: request.database,
      policy: request.policy,
      now: request.time === undefined ? models.pointClock.now() : BigInt(request.time) * 1_000_000n,
      limits: this.#limitsOf(request),
      memory,
      random: () => random.next(),
      warn: (text) => messages.push({ level: "info", text }),
    };
  }

  #limitsOf({ chunkRows }: QueryRequest): SelectLimits {
    const { seriesMax, pointsMax, bucketsMax, heldMax } = this.#limits;
    return { seriesMax, pointsMax, bucketsMax, heldMax, chunkRows };
  }
}
