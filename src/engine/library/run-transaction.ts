/**
 * Runs an async transaction with retries, and applies it exactly once even if the connection is
 * lost.
 *
 *   begin ── function ── commit(token) ──> done
 *     ▲         │             ├── CONFLICT ───────────────────────┐
 *     │         │             └── no reply ─── commit(token) again, over another connection
 *     │         └── connection lost: nothing was applied ─────────┤        ├──> done
 *     └────────────────────── pause ◀─────────────────────────────┴────────┘ CONFLICT
 *
 * If the function throws, the transaction is rolled back and the error is rethrown. The wire
 * protocols are in redis-connection.ts and remote-transaction.ts.
 */
import { isError } from "../../base/any-realm.ts";
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { SINGLE_USE_TOKEN_SUFFIX } from "../../models/commits/commit-tokens.ts";
import { backoffMs } from "../../ports/backoff.ts";
import type { Clock } from "../../ports/clock.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { sleep } from "../../ports/sleep.ts";
import { PRIORITY_MS_MAX } from "../../shard/retry-priorities.ts";

const TRIES_DEFAULT = 20;
/** The last of these reserves its rows (shard/row-reservations.ts). */
const OPEN_TRIES_MAX = 4;
/**
 * The minimum time spent querying a commit's outcome. The limit is a duration rather than a count,
 * because each query to a frozen server lasts until its connection times out.
 */
const QUERY_MS_MIN = 30_000;
/** How long to wait by default for an unreachable server, which may be restarting. */
const RETRY_MS_DEFAULT = 30_000;
/** The upper bound of the random pause between tries. */
const BACKOFF = { firstMs: 4, maxMs: 1_000 };

const realClock = new RealClock();
const random = new RealRandom();

/** Options for the retries of transact(). */
export interface TransactOptions {
  /**
   * Maximum number of attempts, including retries after conflicts or lost connections. Default 20.
   */
  readonly tries?: number;
  /**
   * Blocks all other writes while the function runs, for at most 1 s between calls and 10 s in
   * total. Use it for a transaction that keeps conflicting with others. Default false.
   */
  readonly exclusive?: boolean;
  /**
   * How long to keep retrying while no server responds or a shard is down. If the reply to a commit
   * is lost, its outcome is queried for at least 30 s regardless. Default 30,000.
   */
  readonly retryMs?: number;
}

export interface ScopedTransactOptions extends TransactOptions {
  /** The namespace on whose object the transaction was started. */
  readonly namespace?: string | undefined;
  /** Whether the call has waited behind a long write, and so starts together with other calls. */
  readonly hasWaited?: boolean;
}

/** Options of transact() with a Redis client. */
export interface RedisTransactOptions extends TransactOptions {
  /**
   * The Redis protocol addresses ("host:port") of all nodes of a cluster. The transaction runs on
   * the leader, whichever node the client is connected to. Default: the client's server.
   */
  readonly addresses?: readonly string[];
}

/** The `tx` object for one attempt of a transaction, with the hooks that control its lifetime. */
export interface TransactionAttempt<Tx> {
  readonly lent: Tx;
  /** Waits for calls that were not awaited, and throws if one of them failed. */
  allDone(): Promise<void>;
  /** Makes every later call on the `tx` object throw. */
  end(): void;
  /** Called after the transaction has committed. */
  onCommitted?(): void;
}

/**
 * Whether others may write while an attempt pauses, or must wait (shard/protected-pauses.ts). A
 * single shard also protects an open attempt if it is a long retry.
 */
export type AttemptPauses = "open" | "protected";

/** A connection that runs one transaction at a time. It does not reconnect once it is lost. */
export interface TransactionConnection<Tx> {
  /** True once the connection has closed or stopped responding. */
  readonly isLost: boolean;
  /**
   * Whether the commit should leave out the meta shard if it can. In return, the lookup of a lost
   * reply needs all shards.
   */
  readonly avoidsMetaShard?: boolean;
  /**
   * A caller that awaits each call needs no tracking for allDone(). With `pauses`, an embedded
   * database lets other work run between the calls.
   */
  lend(tracksCalls?: boolean, pauses?: AttemptPauses): TransactionAttempt<Tx>;
  /** `pauses` announces what lend() will get. */
  begin(isExclusive: boolean, pauses?: AttemptPauses): Promise<void>;
  /**
   * Commits the open transaction. If none is open, queries the outcome for `token` instead. If the
   * transaction was not applied and never will be, the error matches isNotCommitted().
   */
  commit(token: string): Promise<void>;
  /** Rolls back the transaction. Resolves to false if the connection has been lost. */
  rollback(): Promise<boolean>;
}

/** Supplies the connection for one transaction, and a new connection if that one is lost. */
export interface ConnectionProvider<Tx> {
  /** Returns a live connection. Rejects if the server is unreachable. */
  connected(): Promise<TransactionConnection<Tx>>;
  /**
   * Returns a connection on which calls may follow begin() before its reply, if a server is likely
   * to respond. That saves a round trip.
   */
  pipelining?(): TransactionConnection<Tx> | undefined;
  /** The clock for backoff and timeouts. Defaults to the system clock. */
  readonly clock?: Clock;
}

/** The function's result, or the error that calls for a retry. See markOutage() for `isOutage`. */
type Try<Result> =
  | { readonly result: Result }
  | { readonly failure: unknown; readonly isOutage?: boolean };

export async function runTransaction<Tx, Result>(
  provider: ConnectionProvider<Tx>,
  run: (tx: Tx) => Promise<Result>,
  { tries = TRIES_DEFAULT, exclusive = false, retryMs = RETRY_MS_DEFAULT }: TransactOptions,
): Promise<Result> {
  if (!Number.isSafeInteger(tries) || tries < 1) {
    throw new CronosError("INVALID_ARGUMENT", `Tries must be an integer, 1 or more: ${tries}`);
  }
  if (!(retryMs >= 0)) {
    throw new CronosError("INVALID_ARGUMENT", `Option retryMs must be 0 or more: ${retryMs}`);
  }
  // An open pause lets others conflict with the transaction, which must not make it run out of tries.
  let openTries = exclusive ? 0 : Math.min(tries - 1, OPEN_TRIES_MAX);
  const nextPauses = (): AttemptPauses => (openTries > 0 ? "open" : "protected");
  // A function may rely on running only once, or on other writers being blocked when it starts.
  const eager = exclusive || tries === 1 ? undefined : provider.pipelining?.();
  let done = eager && (await tryOnce(eager, eager.begin(false)));
  const { clock = realClock } = provider;
  let outages = 0;
  let outageEnd: number | undefined;
  for (let count = 1; ; count++) {
    const startedAt = clock.monotonic();
    done ??= must(await tryOnce(await beginOn(provider, { exclusive, retryMs }, nextPauses())));
    if ("result" in done) return done.result;
    // No priority or reservation would last for another such attempt.
    if (clock.monotonic() - startedAt > PRIORITY_MS_MAX) openTries = 0;
    if (done.isOutage === true) {
      outages++;
      outageEnd ??= clock.monotonic() + retryMs;
      if (tries === 1 || clock.monotonic() >= outageEnd) throw done.failure;
    } else if (tries > 1 && isAbortedByShardDown(done.failure)) {
      // These attempts can fail at once, so the tries alone would not outlast a restart.
      outages++;
      outageEnd ??= clock.monotonic() + retryMs;
      if (count >= tries && clock.monotonic() >= outageEnd) throw done.failure;
    } else if (count - outages >= tries && !isUncounted(done.failure))
      throw exhaustedTriesError(tries, done.failure);
    done = undefined;
    await pause(provider, count);
  }

  /** Returns undefined if `beginning` fails. Nothing that the function has done counts then. */
  async function tryOnce(
    connection: TransactionConnection<Tx>,
    beginning?: Promise<void>,
  ): Promise<Try<Result> | undefined> {
    const hasBegun = beginning?.then(
      () => true,
      () => false,
    );
    const transactionAttempt = connection.lend(true, nextPauses());
    openTries--;
    let result: Result;
    try {
      result = await run(transactionAttempt.lent);
      await transactionAttempt.allDone();
    } catch (error) {
      transactionAttempt.end();
      if ((await hasBegun) === false) return undefined;
      // Use the rollback to detect a lost connection, because a client library may reject calls
      // before it reports the loss.
      const wasLost = !(await connection.rollback());
      if (wasLost || isNotCommitted(error) || isNotLeaderReply(error)) return { failure: error };
      if (isOutage(error)) return { failure: error, isOutage: true };
      throw error;
    }
    transactionAttempt.end();
    if (hasBegun !== undefined && !(await hasBegun)) return undefined;
    const failure = await commit(provider, connection, retryMs);
    if (failure !== undefined) return { failure };
    transactionAttempt.onCommitted?.();
    return { result };
  }
}

/**
 * Begins a transaction and returns its connection. Retries while the server is unreachable or
 * overloaded, since it may be restarting.
 */
async function beginOn<Tx>(
  provider: ConnectionProvider<Tx>,
  { exclusive, retryMs }: { readonly exclusive: boolean; readonly retryMs: number },
  pauses: AttemptPauses,
): Promise<TransactionConnection<Tx>> {
  const { clock = realClock } = provider;
  const start = clock.monotonic();
  for (let count = 1; ; count++) {
    let connection: TransactionConnection<Tx> | undefined;
    try {
      // An open connection is reused, because the server gives it priority after a conflict.
      connection = await provider.connected();
      await connection.begin(exclusive, pauses);
      return connection;
    } catch (error) {
      // Retry after a conflict too, which begin() reports if a shard's process exits during the
      // call.
      const isRefused = isOverloaded(error) || isNotCommitted(error);
      const isPassing = connection === undefined || connection.isLost || isRefused;
      const isLate = clock.monotonic() - start >= retryMs;
      if (!isPassing || isLate || isFinal(error)) throw error;
    }
    await pause(provider, count);
  }
}

/**
 * Builds the error for a transaction that ran out of tries, adding the likely causes of conflicts.
 */
function exhaustedTriesError(tries: number, failure: unknown): unknown {
  if (tries === 1 || !isCronosError(failure, "CONFLICT")) return failure;
  const { message, details } = failure;
  return new CronosError(
    "CONFLICT",
    `${message}. The transaction was run ${tries} times; either other clients write that often, ` +
      "or its own function writes outside of its tx",
    { cause: failure, details: { ...details, tries } },
  );
}

/**
 * Commits the transaction. Resolves to undefined on success, or to the error if it can be retried.
 */
async function commit<Tx>(
  provider: ConnectionProvider<Tx>,
  connection: TransactionConnection<Tx>,
  retryMs: number,
): Promise<unknown> {
  const token = newToken() + (connection.avoidsMetaShard === true ? SINGLE_USE_TOKEN_SUFFIX : "");
  try {
    await connection.commit(token);
    return undefined;
  } catch (error) {
    if (isNotCommitted(error) || hasNotBegun(error)) return error;
    if (connection.isLost) return outcomeOf(token, provider, retryMs);
    throw error;
  }
}

/**
 * Tokens begin with the time, so that the server stores recent ones next to each other. Random keys
 * would make each flush rewrite pages all over the tree.
 */
function newToken(): string {
  const time = realClock.now().toString(16).padStart(12, "0");
  return time + Buffer.from(random.bytes(14)).toString("hex");
}

/** Polls for the outcome of a commit whose reply was lost. */
async function outcomeOf<Tx>(
  token: string,
  provider: ConnectionProvider<Tx>,
  retryMs: number,
): Promise<unknown> {
  const { clock = realClock } = provider;
  const end = clock.monotonic() + Math.max(retryMs, QUERY_MS_MIN);
  let cause: unknown;
  for (let count = 1; clock.monotonic() < end; count++) {
    await pause(provider, count);
    try {
      await (await provider.connected()).commit(token);
      return undefined;
    } catch (error) {
      if (isNotCommitted(error)) return error;
      if (isCronosError(error) && error.details["outcome"] === "applied") throw error;
      cause = error;
      if (isAccessDenied(error)) break;
    }
  }
  const reason = isError(cause) ? `: ${cause.message}` : "";
  throw new CronosError(
    "UNAVAILABLE",
    `Connection was lost during COMMIT, and its outcome is not known${reason}. ` +
      `COMMIT TOKEN ${token} reports within an hour whether it was applied`,
    { cause, details: { token, outcome: "unknown" } },
  );
}

/** Returns true if the error means that nothing was applied and the transaction can be retried. */
function isNotCommitted(error: unknown): boolean {
  if (isCronosError(error, "CONFLICT")) return true;
  return isError(error) && error.message.startsWith("NOT_COMMITTED ");
}

/** Marks the error of a commit() that also begins its transaction, and has failed to do so. */
export function notBegunError({ code, message, details, cause }: CronosError): CronosError {
  return new CronosError(code, message, { cause, details: { ...details, hasBegun: false } });
}

/** An attempt that only finds out that the calls must be sent in another form is not a try. */
function isUncounted(error: unknown): boolean {
  return isCronosError(error) && error.details["needsOtherForm"] === true;
}

export function needsOtherFormError(message = "Calls cannot be sent in one request"): CronosError {
  const details = { needsOtherForm: true };
  return new CronosError("CONFLICT", message, { details });
}

/**
 * Marks the error of a call on `tx` if a server was unreachable. Such a call may read outside of the
 * transaction, whose own connection then shows no failure. Like a failed begin(), it is retried for
 * `retryMs`, and does not count as a try.
 */
export function markOutage(error: unknown): unknown {
  if (!isCronosError(error, "UNAVAILABLE")) return error;
  const { code, message, details, cause } = error;
  return new CronosError(code, message, { cause, details: { ...details, isOutage: true } });
}

function isOutage(error: unknown): boolean {
  return isCronosError(error) && error.details["isOutage"] === true;
}

/** Tests the message, because RESP and a transaction's gRPC stream do not carry details. */
function isAbortedByShardDown(error: unknown): boolean {
  return (
    isError(error) && /Transaction not committed: shard \d+ was not running/.test(error.message)
  );
}

function hasNotBegun(error: unknown): boolean {
  return isCronosError(error) && error.details["hasBegun"] === false;
}

/** Returns true if retrying cannot fix the error. */
function isFinal(error: unknown): boolean {
  if (isCronosError(error)) return error.kind !== "retry" && !isNotCommitted(error);
  return isAccessDenied(error);
}

function isAccessDenied(error: unknown): boolean {
  if (isCronosError(error)) return ["UNAUTHENTICATED", "PERMISSION_DENIED"].includes(error.code);
  return isError(error) && /^(WRONGPASS|NOAUTH|NOPERM) /.test(error.message);
}

/**
 * Returns true for the RESP error of a server that is not the leader. Its open transactions cannot
 * commit.
 */
export function isNotLeaderReply(error: unknown): boolean {
  return isError(error) && error.message.startsWith("TRYAGAIN ");
}

function isOverloaded(error: unknown): boolean {
  if (isCronosError(error, "OVERLOADED")) return true;
  return isError(error) && error.message.startsWith("BUSY ");
}

async function pause<Tx>(
  { clock = realClock }: ConnectionProvider<Tx>,
  count: number,
): Promise<void> {
  const alive = clock.keepAlive();
  await sleep(clock, random.next() * backoffMs(BACKOFF, count - 1));
  alive.cancel();
}
