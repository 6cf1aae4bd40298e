/**
 * Runs the InfluxQL statements of a request in order, and streams their results in chunks.
 *
 *   text ─parse─▶ statements ─▶ SELECT: executor over a snapshot of the data ─▶ chunks
 *                           ─▶ SHOW: catalog and index ─▶ tables
 *                           ─▶ others: shard operations, durable before the statement ends
 *
 * A statement that fails returns its error, and the statements after it are not executed.
 */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError, toCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { must } from "../../../base/assert.ts";
import type { SelectStatement, Statement, StatementOf } from "../../../influxql/ast.ts";
import { printStatement, shownText } from "../../../influxql/print-statement.ts";
import { HeldPart } from "../../../influxql/held-memory.ts";
import type { HeldMemory } from "../../../influxql/held-memory.ts";
import type { SelectContext, SelectLimits, SeriesChunk } from "../../../influxql/result.ts";
import type { SelectData } from "../../../influxql/select-data.ts";
import type { Pace } from "../../../influxql/select/plan/pacer.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import { databasesOf } from "../access/series-privileges.ts";
import type { QueryLimits } from "../../common/settings.ts";
import { define, isDefining, waitsForChanges } from "./define.ts";
import type { Defining, DefiningKind } from "./define.ts";
import { deletePoints, deletesPoints } from "./delete-points.ts";
import { explainLines } from "../show/explain.ts";
import { writeInto, writtenTable } from "../results/into.ts";
import type { WriteLines } from "../results/into.ts";
import type { ManagedAccess } from "./user-statements.ts";
import { isManaging, manageAccess, noteManaged } from "./user-statements.ts";
import { ReadCounters } from "../results/read-counters.ts";
import { localAsker } from "../results/query-asker.ts";
import type { QueryAsker } from "../results/query-asker.ts";
import type { QueryMemory } from "../results/query-memory.ts";
import { QueryRegistry } from "../results/query-registry.ts";
import type { RunningQuery } from "../results/query-registry.ts";
import { QueryTurns } from "../results/query-turns.ts";
import type { Message, QueryEvent, ResultSeries } from "../results/query-result.ts";
import { table } from "../results/query-result.ts";
import { dropShard } from "./drop-window.ts";
import { isRemoving, remove } from "./remove.ts";
import { concernsNames, warnOfNames } from "./warn-of-names.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type { SeriesState, ShowState } from "../state/series-state.ts";
import { retentionNotes } from "../show/retention-notes.ts";
import { show } from "../show/show.ts";
import type { StandingWork, StatsModule } from "../show/show-server.ts";
import { openToSelect, storedData } from "../state/open-to-select.ts";
import type { PointViews } from "../points/point-views.ts";
import type { Steps } from "../state/steps.ts";
import { StepWaits } from "../state/steps.ts";
import { TagCache } from "../state/stored-select-data.ts";
import type { StoredSelectData } from "../state/stored-select-data.ts";
import { finishChange } from "./pending-changes.ts";
import { unlessAborted } from "../points/shard-views.ts";

/** The estimated memory of one value in a buffered response, both in its row and as text. */
const GATHERED_CELL_BYTES = 64;

/** How long a SHOW or DROP statement runs before it yields to the event loop. */
const TURN_MS = 5;

export type SelectExecutor = (
  statement: SelectStatement,
  context: SelectContext,
) => AsyncIterable<SeriesChunk>;

export interface QueryServiceOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly models: SeriesModels;
  readonly select: SelectExecutor;
  readonly write: WriteLines;
  readonly access: ManagedAccess;
  readonly limits: QueryLimits;
  /** The memory budget that all queries share. */
  readonly memory: QueryMemory;
  /** These two functions supply the results of SHOW STATS and SHOW DIAGNOSTICS. */
  readonly stats: () => readonly StatsModule[];
  readonly diagnostics: () => readonly StatsModule[];
  /** Executes RUN CONTINUOUS QUERY. */
  readonly runContinuous?: (statement: StatementOf<"run continuous query">) => Promise<void>;
  /** Supplies the owners and the status of background tasks for SHOW statements. */
  readonly work?: StandingWork;
  /** Called with the statement's kind after a definition was created, changed or dropped. */
  readonly onDefined?: (kind: DefiningKind) => void;
}

export interface QueryRequest {
  readonly statements: readonly Statement[];
  /** The text as it was sent, for SHOW QUERIES. */
  readonly text: string;
  /** The default database, or "" if none was given. */
  readonly database: string;
  /** The retention policy of sources that name none, or "" for the default policy. */
  readonly policy: string;
  /** Whether the request was sent with GET. Statements that change data then add a warning. */
  readonly isReadOnly: boolean;
  /** The number of rows in one chunk of the result. */
  readonly chunkRows: number;
  /**
   * Whether the whole response is buffered before it is sent. Its rows then count as query memory.
   */
  readonly isGathered?: boolean;
  /** A signal that is aborted when the client disconnects. */
  readonly signal?: CancelSignal;
  /** The caller. It defaults to this process, which has all permissions. */
  readonly asker?: QueryAsker;
}

export class QueryService {
  readonly registry: QueryRegistry;
  readonly #options: QueryServiceOptions;
  readonly #tags: TagCache;
  readonly #turns: QueryTurns;
  #limits: QueryLimits;

  constructor(options: QueryServiceOptions) {
    this.#options = options;
    this.#limits = options.limits;
    this.#tags = new TagCache(options.models.index);
    this.registry = new QueryRegistry(options.clock, options.limits);
    this.#turns = new QueryTurns(options.clock);
    options.memory.onFull(() => this.registry.endUnread());
  }

  /** Changes the limits for statements that start later. */
  changeLimits(limits: QueryLimits): void {
    this.#limits = limits;
    this.registry.limits = limits;
  }

  /**
   * Runs the statements. Throws only if too many queries are running; all other errors are reported
   * as events.
   */
  async *run(request: QueryRequest): AsyncGenerator<QueryEvent, void, undefined> {
    const { statements, database, signal, asker = localAsker } = request;
    const info = {
      text: shownText(request.text, statements),
      database,
      sender: asker.id,
      user: asker.label,
      client: asker.client,
      databases: databasesOf(statements, database),
    };
    const started = this.registry.start(info, signal);
    const memory = new HeldPart(this.#options.memory);
    const events = this.#runStatements(request, started.query, memory);
    const drop = (): void => {
      memory.end();
      // The generator is paused at its last event, and ends there.
      void events.return();
    };
    try {
      for (let next = await events.next(); next.done !== true; next = await events.next()) {
        started.waits(drop);
        yield next.value;
        started.goesOn();
        if (!started.query.signal.aborted) continue;
        // The query was aborted while it waited for its client.
        const { kind, statementId } = next.value;
        const failed = kind === "end" ? statementId + 1 : statementId;
        yield* droppedEnds(request, failed, toldError(started.query.signal.reason));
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
    memory: HeldMemory,
  ): AsyncGenerator<QueryEvent, void, undefined> {
    const pause = this.#turns.join();
    let hasFailed = false;
    for (const [statementId, statement] of request.statements.entries()) {
      if (hasFailed) {
        yield { kind: "end", statementId, messages: [], error: "not executed" };
        continue;
      }
      const messages: Message[] = [];
      const run = { request, query, memory, pause, statementId, messages };
      let error: ReturnType<typeof toldError> | undefined;
      let isEmpty = true;
      try {
        if (request.isReadOnly && changesSomething(statement)) {
          messages.push({ level: "warning", text: deprecation(statement) });
        }
        for await (const series of this.#answer(statement, run)) {
          query.signal.throwIfAborted();
          if (request.isGathered === true) {
            memory.hold(series.rows.length * series.columns.length * GATHERED_CELL_BYTES);
          }
          isEmpty = false;
          yield { kind: "series", statementId, series };
        }
        messages.push(...retentionNotes(statement, this.#stateOf(request)));
      } catch (thrown) {
        error = toldError(thrown);
        hasFailed = true;
      }
      // Hints are sent only if the result is empty, and warnings only if the statement succeeded.
      const told = messages.filter(({ level }) => (level === "info" ? isEmpty : !error));
      yield { kind: "end", statementId, messages: told, error: undefined, ...error };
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
  #answer(statement: Statement, run: StatementRun): AsyncIterable<ResultSeries> {
    run.query.signal.throwIfAborted();
    if (statement.kind !== "select") return this.#command(statement, run);
    if (statement.into !== undefined) return this.#selectInto(statement, run);
    return this.#chunks(statement, run, { rowsMax: this.#limits.rowsMax });
  }

  async *#command(statement: Statement, run: StatementRun): AsyncGenerator<ResultSeries> {
    const { request, query } = run;
    if (statement.kind === "explain") return yield* this.#explain(statement, run);
    if (statement.kind === "kill query") return this.registry.kill(statement.id);
    const { shard, models, access, runContinuous } = this.#options;
    if (isManaging(statement)) {
      const answer = await manageAccess(statement, { ...access, database: request.database });
      await noteManaged(statement, access, request.asker);
      if (answer !== undefined) yield answer;
      return;
    }
    if (statement.kind === "run continuous query" && runContinuous !== undefined) {
      return runContinuous(statement);
    }
    if (isDefining(statement)) {
      const { database, asker } = request;
      if (waitsForChanges(statement)) await this.#finishChange(statement, run);
      await shard.execute((tx) => {
        if (statement.kind.startsWith("drop ")) tx.useReserve();
        const { now } = this.#stateOf(request);
        const place = { models, database, user: asker?.user, now, record: shard.nextIndex };
        define(tx, statement, place);
      });
      this.#options.onDefined?.(statement.kind);
      if (waitsForChanges(statement)) await this.#finishChange(statement, run);
      if (concernsNames(statement)) this.#warnOfNames(statement, run);
      return;
    }
    if (statement.kind === "delete" && deletesPoints(statement, this.#stateOf(request))) {
      return await deletePoints(statement, this.#stateOf(request));
    }
    if (statement.kind === "drop shard") {
      return await dropShard(statement.id, this.#options);
    }
    if (isRemoving(statement)) {
      const { signal } = query;
      return await remove(statement, this.#stateOf(request), {
        shard,
        signal,
        run: (steps) => this.#inTurns(steps, run),
      });
    }
    yield* this.#show(statement, run);
  }

  /**
   * Waits for the measurement's pending change. If the query is aborted, the change continues in
   * the background.
   */
  async #finishChange(statement: Defining, { request, query }: StatementRun): Promise<void> {
    if (statement.kind !== "alter measurement") return;
    const { catalog } = this.#options.models;
    const database = catalog.database(statement.database || request.database);
    const measurement = database && catalog.measurement(database, statement.name);
    if (measurement?.pending === undefined) return;
    await unlessAborted(finishChange(measurement, this.#options), query.signal);
  }

  /** Runs steps to completion, yielding after each time slice. Throws if the query is aborted. */
  async #inTurns<T>(steps: Steps<T>, { query, pause }: StatementRun): Promise<T> {
    const { clock } = this.#options;
    for (let since = clock.monotonic(); ;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (clock.monotonic() - since < TURN_MS) continue;
      await pause();
      query.signal.throwIfAborted();
      since = clock.monotonic();
    }
  }

  async *#show(
    statement: Statement,
    { request, query, pause }: StatementRun,
  ): AsyncGenerator<ResultSeries, void, undefined> {
    const { clock, shard, models } = this.#options;
    const snapshot = shard.snapshot();
    const waits = new StepWaits();
    let views: Promise<PointViews> | undefined;
    try {
      const state: ShowState = {
        ...this.#stateOf(request),
        view: snapshot,
        views: () => (views ??= models.points.views(this.#paceOf({ query, pause }))),
        wait: (answer) => waits.wait(answer),
      };
      const steps = show(statement, {
        ...this.#options,
        state,
        registry: this.registry,
        asker: request.asker ?? localAsker,
      });
      let since = clock.monotonic();
      for (const step of steps) {
        if (step !== undefined) yield step;
        if (waits.pending !== undefined) await waits.pending;
        if (clock.monotonic() - since < TURN_MS) continue;
        await pause();
        query.signal.throwIfAborted();
        since = clock.monotonic();
      }
    } finally {
      views?.then((each) => each.release()).catch(() => {});
      snapshot.release();
    }
  }

  #stateOf({ database }: QueryRequest): SeriesState {
    const { models, shard, clock } = this.#options;
    return { models, view: shard.tip, database, now: BigInt(clock.now()) * 1_000_000n };
  }

  async *#selectInto(
    statement: SelectStatement,
    run: StatementRun,
  ): AsyncGenerator<ResultSeries, void, undefined> {
    const into = must(statement.into);
    const database = into.database === "" ? run.request.database : into.database;
    this.#options.models.catalog.needDatabase(database);
    const chunks = this.#chunks(statement, run);
    const target = { ...statement, into: { ...into, database } };
    const { count, message } = await writeInto(chunks, target, this.#options.write);
    if (message !== undefined) throw new CronosError("INVALID_ARGUMENT", message);
    yield writtenTable(count);
  }

  /** Yields the result of a SELECT. Fails after more than `rowsMax` rows, unless that is 0. */
  async *#chunks(
    statement: SelectStatement,
    run: StatementRun,
    { counters, rowsMax = 0 }: { readonly counters?: ReadCounters; readonly rowsMax?: number } = {},
  ): AsyncGenerator<SeriesChunk, void, undefined> {
    const { shard, models } = this.#options;
    const opening = openToSelect({ shard, models, tags: this.#tags }, this.#paceOf(run));
    const { data, shards, release } = opening instanceof Promise ? await opening : opening;
    try {
      const context = this.#contextOf(
        run,
        counters?.over(data) ?? data,
        shards && (counters?.overShards(shards) ?? shards),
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

  #paceOf({ query, pause }: Pick<StatementRun, "query" | "pause">): Pace {
    return { signal: query.signal, pause, clock: () => this.#options.clock.monotonic() };
  }

  #contextOf(run: StatementRun, data: SelectData, shards?: SelectContext["shards"]): SelectContext {
    const { request, memory, messages } = run;
    const { clock, random } = this.#options;
    return {
      signal: run.query.signal,
      pause: run.pause,
      clock: () => clock.monotonic(),
      data,
      shards,
      database: request.database,
      policy: request.policy,
      now: BigInt(clock.now()) * 1_000_000n,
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

  /**
   * Warns about unknown names in continuous queries. They are not errors, because their data may be
   * written later.
   */
  #warnOfNames(statement: Defining, run: StatementRun): void {
    const { shard, models } = this.#options;
    const data = storedData({ shard, models, tags: this.#tags });
    try {
      for (const text of warnOfNames(statement, models, this.#contextOf(run, data))) {
        run.messages.push({ level: "warning", text });
      }
    } finally {
      data.release();
    }
  }

  async #plan(select: SelectStatement, run: StatementRun): Promise<readonly string[]> {
    const { shard, models } = this.#options;
    const views = await models.points.views(this.#paceOf(run));
    let data: StoredSelectData | undefined;
    try {
      data = storedData({ shard, models, tags: this.#tags });
      const policies = models.catalog.databases.flatMap((database) => database.policies);
      const windowHours = (policyId: number): number =>
        must(policies.find(({ id }) => id === policyId)).windowHours;
      const context = this.#contextOf(run, data);
      return await explainLines(select, { select: context, views, windowHours });
    } finally {
      data?.release();
      views.release();
    }
  }

  /**
   * EXPLAIN reports what is known without running the query; ANALYZE runs it and reports the
   * result.
   */
  async *#explain(
    { select, isAnalyze }: Extract<Statement, { kind: "explain" }>,
    run: StatementRun,
  ): AsyncGenerator<ResultSeries, void, undefined> {
    if (!isAnalyze) {
      const lines = await this.#plan(select, run);
      yield table(
        ["QUERY PLAN"],
        lines.map((line) => [line]),
      );
      return;
    }
    const { clock } = this.#options;
    const started = clock.monotonic();
    await this.#plan(select, run);
    const planned = clock.monotonic();
    const counters = new ReadCounters();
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
    yield table(
      ["EXPLAIN ANALYZE"],
      lines.map((line) => [line]),
    );
  }
}

interface StatementRun {
  readonly request: QueryRequest;
  readonly query: RunningQuery;
  readonly memory: HeldMemory;
  /** Yields to the event loop until the query's next time slice. */
  readonly pause: () => Promise<void>;
  readonly statementId: number;
  readonly messages: Message[];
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
function* droppedEnds(
  { statements }: QueryRequest,
  failed: number,
  told: ReturnType<typeof toldError>,
): Generator<QueryEvent> {
  for (let statementId = failed; statementId < statements.length; statementId++) {
    const error = statementId === failed ? told : { error: "not executed" };
    yield { kind: "end", statementId, messages: [], ...error };
  }
}

/**
 * Returns the message and code to show to the client. The details of internal errors are hidden.
 */
function toldError(thrown: unknown): { readonly error: string; readonly code: ErrorCode } {
  const { kind, code, message } = toCronosError(thrown);
  return { error: kind === "internal" ? "internal error" : message, code };
}
