/** An InfluxQL request, and the state of one of its statements while that statement runs. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { Statement } from "../../../influxql/ast.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import type { PacingContext } from "../../../influxql/select/plan/pacer.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { QueryCaller } from "../results/query-caller.ts";
import type { RunningQuery } from "../results/query-registry.ts";
import type { StatementMessage } from "../results/query-result.ts";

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
  /** The value of now() in a SELECT, in Unix ms. It defaults to the current time. */
  readonly time?: number;
  /** A signal that is aborted when the client disconnects. */
  readonly signal?: CancelSignal;
  /** The caller. It defaults to this process, which has all permissions. */
  readonly asker?: QueryCaller;
}

export interface RunningStatement {
  readonly request: QueryRequest;
  readonly query: RunningQuery;
  readonly memory: MemoryAccount;
  /** Yields to the event loop until the query's next time slice. */
  readonly pause: () => Promise<void>;
  readonly statementId: number;
  readonly messages: StatementMessage[];
}

/**
 * Returns the hooks through which long work yields to the event loop and notices that its query was
 * aborted.
 */
export function statementPacingContext(
  { query, pause }: Pick<RunningStatement, "query" | "pause">,
  clock: Clock,
): PacingContext {
  return { signal: query.signal, pause, clock: () => clock.monotonic() };
}
