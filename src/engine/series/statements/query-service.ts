/**
 * Runs the InfluxQL statements of a request in order, and streams their results in chunks.
 *
 *   text ─parse─▶ statements ─▶ SELECT: executor over a snapshot of the data ─▶ chunks
 *                           ─▶ SHOW: catalog and index ─▶ tables
 *                           ─▶ others: shard operations, durable before the statement ends
 *
 * A statement that fails returns its error, and the statements after it are not executed.
 */
import { rejectOnAbort } from "../../../base/cancellation.ts";
import { toCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import type { Statement, StatementOf } from "../../../influxql/ast.ts";
import { printStatement, redactedQueryText } from "../../../influxql/print-statement.ts";
import { ScopedMemoryAccount } from "../../../influxql/memory-account.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import { databasesAccessedBy } from "../access/series-privileges.ts";
import type { QueryLimits } from "../../common/settings.ts";
import { executeDdl, isDdlStatement, mustAwaitMeasurementRewrite } from "./define.ts";
import type { DdlStatement } from "./define.ts";
import { deletePoints, isPartialSeriesDelete } from "./delete-points.ts";
import type { AccessControlDependencies } from "./user-statements.ts";
import {
  isAccessControlStatement,
  executeAccessControlStatement,
  auditAccessControlStatement,
} from "./user-statements.ts";
import { PromqlService } from "../promql/promql-service.ts";
import { TagCache } from "../state/storage-data-source.ts";
import { localQueryCaller } from "../results/query-caller.ts";
import type { QueryMemoryBudget } from "../results/query-memory-budget.ts";
import { QueryRegistry } from "../results/query-registry.ts";
import type { RunningQuery } from "../results/query-registry.ts";
import type { StatementMessage, QueryResultItem, ResultSeries } from "../results/query-result.ts";
import { executeDropShard } from "./drop-window.ts";
import { isSeriesRemoval, executeSeriesRemoval } from "./remove.ts";
import { mayBreakContinuousQueries } from "./continuous-query-warnings.ts";
import type { SeriesStatementContext, ShowContext } from "../state/statement-context.ts";
import { shortenedRetentionWarnings } from "../show/retention-warnings.ts";
import { executeShow } from "../show/show.ts";
import type { SeriesTaskStatusSource, ModuleStatistics } from "../show/show-server.ts";
import type { ShardPointSnapshots } from "../points/point-views.ts";
import type { PausableSteps } from "../state/steps.ts";
import { GeneratorPromiseAwaiter } from "../state/steps.ts";
import { finishMeasurementRewrite } from "./measurement-rewrites.ts";
import { SelectStatementRunner } from "./select-statements.ts";
import type { SelectStatementDependencies } from "./select-statements.ts";
import { spoolResultsWhenIdle } from "./spooled-results.ts";
import { statementPacingContext } from "./statement-run.ts";
import type { QueryRequest, RunningStatement } from "./statement-run.ts";
import type { Scheduler } from "../../../ports/scheduler.ts";
import { schedulerOf, TIME_SLICE_MS } from "../../../ports/scheduler.ts";
import { isRuleStatement } from "../rules/rule-service.ts";
import type { RuleService } from "../rules/rule-service.ts";

/** The estimated memory of one value in a buffered response, both in its row and as text. */
const BUFFERED_CELL_BYTES = 64;

export interface QueryServiceOptions extends SelectStatementDependencies {
  readonly access: AccessControlDependencies;
  /** The memory budget that all queries share. */
  readonly memory: QueryMemoryBudget;
  /** These two functions supply the results of SHOW STATS and SHOW DIAGNOSTICS. */
  readonly stats: () => readonly ModuleStatistics[];
  readonly diagnostics: () => readonly ModuleStatistics[];
  readonly rules?: Pick<RuleService, "execute">;
  /** Executes RUN CONTINUOUS QUERY. */
  readonly runContinuous?: (statement: StatementOf<"run continuous query">) => Promise<void>;
  /** Supplies the owners and the status of background tasks for SHOW statements. */
  readonly work?: SeriesTaskStatusSource;
  /** Called after a definition was created, changed or dropped. */
  readonly onDefined?: (statement: DdlStatement) => void;
}

export class QueryService {
  readonly registry: QueryRegistry;
  readonly promql: PromqlService;
  readonly #options: QueryServiceOptions;
  readonly #selects: SelectStatementRunner;
  readonly #scheduler: Scheduler;

  constructor(options: QueryServiceOptions) {
    this.#options = options;
    const tags = new TagCache(options.models.index);
    this.#selects = new SelectStatementRunner(options, tags);
    this.registry = new QueryRegistry(options.clock, options.limits);
    this.promql = new PromqlService({ ...options, tags, registry: this.registry });
    this.#scheduler = schedulerOf(options.clock);
    options.memory.onFull(() => this.registry.evictIdle());
  }

  /** Changes the limits for statements that start later. */
  changeLimits(limits: QueryLimits): void {
    this.#selects.changeLimits(limits);
    this.registry.limits = limits;
    this.promql.limits = limits;
  }

  /**
   * Runs the statements. Throws only if too many queries are running; all other errors are reported
   * as events.
   */
  async *run(request: QueryRequest): AsyncGenerator<QueryResultItem, void, undefined> {
    const { statements, database, signal, asker = localQueryCaller } = request;
    const info = {
      text: redactedQueryText(request.text, statements),
      database,
      sender: asker.id,
      user: asker.label,
      client: asker.client,
      databases: databasesAccessedBy(statements, database),
    };
    const started = this.registry.start(info, signal);
    const memory = new ScopedMemoryAccount(this.#options.memory);
    const events = this.#runStatements(request, started.query, memory);
    const drop = (): void => {
      memory.end();
      // End the generator, which is suspended at the last event that it yielded.
      void events.return();
    };
    try {
      for (let next = await events.next(); next.done !== true; next = await events.next()) {
        started.waits(drop);
        yield next.value;
        started.goesOn();
        if (!started.query.signal.aborted) continue;
        // The query was aborted while it waited for its client, so report its unfinished statements
        // as failed.
        const { kind, statementId } = next.value;
        const failed = kind === "end" ? statementId + 1 : statementId;
        yield* abortedEndEvents(request, failed, clientErrorOf(started.query.signal.reason));
        return;
      }
    } finally {
      started.end();
      memory.end();
      await events.return();
    }
  }

  async *#runStatements(
    request: QueryRequest,
    query: RunningQuery,
    memory: MemoryAccount,
  ): AsyncGenerator<QueryResultItem, void, undefined> {
    const pause = this.#scheduler.join();
    let hasFailed = false;
    for (const [statementId, statement] of request.statements.entries()) {
      if (hasFailed) {
        yield { kind: "end", statementId, messages: [], error: "not executed" };
        continue;
      }
      const messages: StatementMessage[] = [];
      const run = { request, query, memory, pause, statementId, messages };
      let error: ReturnType<typeof clientErrorOf> | undefined;
      let isEmpty = true;
      try {
        if (request.isReadOnly && changesSomething(statement)) {
          messages.push({ level: "warning", text: deprecation(statement) });
        }
        for await (const series of this.#execute(statement, run)) {
          query.signal.throwIfAborted();
          if (request.isGathered === true) {
            memory.hold(series.rows.length * series.columns.length * BUFFERED_CELL_BYTES);
          }
          isEmpty = false;
          yield { kind: "series", statementId, series };
        }
        messages.push(...shortenedRetentionWarnings(statement, this.#stateOf(request)));
      } catch (thrown) {
        error = clientErrorOf(thrown);
        hasFailed = true;
      }
      // Hints are sent only if the result is empty, and warnings only if the statement succeeded.
      const reported = messages.filter(({ level }) => (level === "info" ? isEmpty : !error));
      yield { kind: "end", statementId, messages: reported, error: undefined, ...error };
    }
  }

  /** Ends all queries. */
  close(): void {
    this.registry.killAll();
  }

  /**
   * Dispatches a statement. This is not itself a generator, because each level of generators costs
   * several promises per chunk.
   */
  #execute(statement: Statement, run: RunningStatement): AsyncIterable<ResultSeries> {
    run.query.signal.throwIfAborted();
    if (statement.kind !== "select") return this.#command(statement, run);
    return this.#selects.select(statement, run);
  }

  async *#command(statement: Statement, run: RunningStatement): AsyncGenerator<ResultSeries> {
    const { request, query } = run;
    if (statement.kind === "explain") return yield* this.#selects.explain(statement, run);
    if (statement.kind === "kill query") return this.registry.kill(statement.id);
    const { shard, models, access, runContinuous, rules } = this.#options;
    if (isRuleStatement(statement) && rules !== undefined) {
      const { database, asker } = request;
      return yield* rules.execute(statement, { database, user: asker?.user, signal: query.signal });
    }
    if (isAccessControlStatement(statement)) {
      const answer = await executeAccessControlStatement(statement, {
        ...access,
        database: request.database,
      });
      await auditAccessControlStatement(statement, access, request.asker);
      if (answer !== undefined) yield answer;
      return;
    }
    if (statement.kind === "run continuous query" && runContinuous !== undefined) {
      return runContinuous(statement);
    }
    if (isDdlStatement(statement)) {
      const { database, asker } = request;
      if (mustAwaitMeasurementRewrite(statement)) await this.#finishRewrite(statement, run);
      await shard.execute((tx) => {
        if (statement.kind.startsWith("drop ")) tx.useReserve();
        const { now } = this.#stateOf(request);
        const ddlContext = { models, database, user: asker?.user, now, record: shard.nextIndex };
        executeDdl(tx, statement, ddlContext);
      });
      this.#options.onDefined?.(statement);
      if (mustAwaitMeasurementRewrite(statement)) await this.#finishRewrite(statement, run);
      if (mayBreakContinuousQueries(statement))
        await this.#selects.addDefinitionWarnings(statement, run);
      return;
    }
    if (statement.kind === "delete" && isPartialSeriesDelete(statement, this.#stateOf(request))) {
      return await deletePoints(statement, this.#stateOf(request), shard);
    }
    if (statement.kind === "drop shard") {
      return await executeDropShard(statement.id, this.#options);
    }
    if (isSeriesRemoval(statement)) {
      const { signal } = query;
      return await executeSeriesRemoval(statement, this.#stateOf(request), {
        shard,
        signal,
        run: (steps) => this.#inTimeSlices(steps, run),
      });
    }
    yield* spoolResultsWhenIdle(this.#options.spooler, this.#show(statement, run));
  }

  /**
   * Waits for the measurement's pending change. If the query is aborted, the change continues in
   * the background.
   */
  async #finishRewrite(
    statement: DdlStatement,
    { request, query }: RunningStatement,
  ): Promise<void> {
    if (statement.kind !== "alter measurement") return;
    const { catalog } = this.#options.models;
    const database = catalog.database(statement.database || request.database);
    const measurement = database && catalog.measurement(database, statement.name);
    if (measurement?.pending === undefined) return;
    await rejectOnAbort(finishMeasurementRewrite(measurement, this.#options), query.signal);
  }

  /** Runs steps to completion, yielding after each time slice. Throws if the query is aborted. */
  async #inTimeSlices<T>(steps: PausableSteps<T>, { query, pause }: RunningStatement): Promise<T> {
    const { clock } = this.#options;
    for (let since = clock.monotonic(); ;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (clock.monotonic() - since < TIME_SLICE_MS) continue;
      await pause();
      query.signal.throwIfAborted();
      since = clock.monotonic();
    }
  }

  async *#show(
    statement: Statement,
    { request, query, pause }: RunningStatement,
  ): AsyncGenerator<ResultSeries, void, undefined> {
    const { clock, shard, models } = this.#options;
    const snapshot = shard.snapshot();
    const waits = new GeneratorPromiseAwaiter();
    let views: Promise<ShardPointSnapshots> | undefined;
    try {
      const state: ShowContext = {
        ...this.#stateOf(request),
        view: snapshot,
        views: () =>
          (views ??= models.points.views(statementPacingContext({ query, pause }, clock))),
        wait: (answer) => waits.wait(answer),
      };
      const steps = executeShow(statement, {
        ...this.#options,
        state,
        registry: this.registry,
        asker: request.asker ?? localQueryCaller,
      });
      let since = clock.monotonic();
      for (const step of steps) {
        if (step !== undefined) yield step;
        if (waits.pending !== undefined) await waits.pending;
        if (clock.monotonic() - since < TIME_SLICE_MS) continue;
        await pause();
        query.signal.throwIfAborted();
        since = clock.monotonic();
      }
    } finally {
      views?.then((each) => each.release()).catch(() => {});
      snapshot.release();
    }
  }

  #stateOf({ database }: QueryRequest): SeriesStatementContext {
    const { models, shard } = this.#options;
    return { models, view: shard.tip, database, now: models.pointClock.now() };
  }
}

/**
 * Returns true if InfluxDB 1.x warns about the statement in a read-only request. It does not warn
 * about DELETE.
 */
function changesSomething(statement: Statement): boolean {
  if (statement.kind === "select") return statement.into !== undefined;
  return /^(?:create|alter|drop|grant|revoke|set|run) ?/.test(statement.kind);
}

function deprecation(statement: Statement): string {
  const text = printStatement(statement);
  const advice = "in a read only context, please use a POST request instead";
  return `deprecated use of '${text}' ${advice}`;
}

/**
 * Yields the end events of an aborted query: the error for statement `failed`, and "not executed"
 * for later statements.
 */
function* abortedEndEvents(
  { statements }: QueryRequest,
  failed: number,
  failure: ReturnType<typeof clientErrorOf>,
): Generator<QueryResultItem> {
  for (let statementId = failed; statementId < statements.length; statementId++) {
    const error = statementId === failed ? failure : { error: "not executed" };
    yield { kind: "end", statementId, messages: [], ...error };
  }
}

/**
 * Returns the message and code to show to the client. The details of internal errors are hidden.
 */
function clientErrorOf(thrown: unknown): { readonly error: string; readonly code: ErrorCode } {
  const { kind, code, message } = toCronosError(thrown);
  return { error: kind === "internal" ? "internal error" : message, code };
}
