/**
 * Decides which calls are retried after a lost connection, and for how long. A call that certainly
 * did not run can always be retried. A call whose outcome is unknown is retried only if it is
 * idempotent.
 */
import { status } from "@grpc/grpc-js";
import { isError } from "../base/any-realm.ts";
import type { CronosError, ErrorCode } from "../base/errors.ts";
import { wasNotRun } from "../base/outcome.ts";
import { readUnvalidatedField } from "../engine/operations/operation.ts";
import type { Clock } from "../ports/clock.ts";
import { operationOfRpc } from "../protocols/grpc/messages/rpc-operations.ts";
import type { FailoverChannel } from "./failover-channel.ts";
import { runWriteOperations } from "../engine/operations/run-operations.ts";
import { sleep } from "../ports/sleep.ts";

/**
 * Returns whether the call only reads. Watches are excluded, because a retry could miss changes.
 */
export function isReadOnlyCall(rpc: string, request: object): boolean {
  const { writes, rule } = operationOfRpc(rpc, request);
  return !writes([]) && rule?.categories.includes("blocking") !== true;
}

/**
 * Returns whether the server was unavailable, so that a later call or another server may succeed.
 */
export function isUnavailableError({ code, cause }: CronosError): boolean {
  if (code === "UNAVAILABLE") return true;
  return isError(cause) && "code" in cause && cause.code === status.UNAVAILABLE;
}

/** The error codes which guarantee that a write was not started, as errors.md documents. */
const refusals: ReadonlySet<ErrorCode> = new Set(["READ_ONLY", "FENCED", "CLOSED", "LOCKED"]);

/** The rpcs that change one schedule, or only set values, so that a refused call can be sent again. */
const singleStepRpcs: ReadonlySet<string> = new Set([
  "CreateSchedule",
  "PauseSchedule",
  "RunSchedule",
  "DeleteSchedule",
  "ConfigureTopic",
  "PauseTopic",
  "PauseGroup",
  "LimitGroup",
]);

/**
 * Returns whether the error proves that the call had no effect. Only those rpcs qualify, and the
 * DataService.Call operations that run as a single transaction. Other calls may have committed some
 * transactions before one was rejected, which release 0.2.0 does not report.
 */
export function wasRejectedWithoutEffect(
  error: CronosError,
  rpc: string,
  request: object,
): boolean {
  const wasRejected = wasNotRun(error) || refusals.has(error.code);
  const [api, name = ""] = String(readUnvalidatedField(request, "operation")).split(".");
  const isAtomic = api !== "events" || Object.hasOwn(runWriteOperations, name);
  return wasRejected && (rpc === "Call" ? isAtomic : singleStepRpcs.has(rpc));
}

/** Returns whether the error suggests that the server is no longer the leader. */
export function isNotLeaderError({ code }: CronosError): boolean {
  return code === "UNAVAILABLE" || code === "FENCED";
}

const RETRY_GAP_MS = 100;

export interface CallRetryOptions {
  readonly channel: FailoverChannel;
  readonly clock: Clock;
  /** How long after its first failure a call is still retried. */
  readonly retryMs: number;
}

/** The retry state of one call. */
export class CallRetryState {
  readonly #options: CallRetryOptions;
  #failedAt: number | undefined;
  #retriedAt = -Infinity;

  constructor(options: CallRetryOptions) {
    this.#options = options;
  }

  /**
   * Waits until the call may be retried, or returns false if the error is final. `unsentSince` is
   * the monotonic time since which the call has waited for a connection; that wait counts against
   * `retryMs`.
   */
  async waitForRetry(error: CronosError, unsentSince?: number): Promise<boolean> {
    const { channel, clock, retryMs } = this.#options;
    const now = clock.monotonic();
    this.#failedAt ??= unsentSince ?? now;
    const isInTime = now - this.#failedAt < retryMs;
    if (!isInTime || !isUnavailableError(error)) return false;
    const alive = clock.keepAlive();
    // A failure on a direct connection starts no failover, and must not be retried in a tight loop.
    const isRepeated = now - this.#retriedAt < RETRY_GAP_MS && !channel.isFailingOver;
    await (isRepeated ? sleep(clock, RETRY_GAP_MS) : channel.waitForFailover());
    this.#retriedAt = clock.monotonic();
    alive.cancel();
    return true;
  }

  /** Records that the server has responded, so that a later failure starts a new retry period. */
  reset(): void {
    this.#failedAt = undefined;
  }
}
