/**
 * Which calls are made again when the server is lost, and how long. A call that was certainly not
 * run may be made again in any case, one whose outcome is unknown only if it is repeatable: running
 * it twice does what running it once does.
 */
import { status } from "@grpc/grpc-js";
import { isError } from "../base/any-realm.ts";
import type { CronosError, ErrorCode } from "../base/errors.ts";
import { wasNotRun } from "../base/outcome.ts";
import { fieldOf } from "../engine/operations/operation.ts";
import type { Clock } from "../ports/clock.ts";
import { operationOfRpc } from "../protocols/grpc/messages/rpc-operations.ts";
import type { ServerChannel } from "./server-channel.ts";

/** Whether the call only reads. A watch does not count: it begins anew with each call. */
export function isReading(rpc: string, request: object): boolean {
  const { writes, rule } = operationOfRpc(rpc, request);
  return !writes([]) && rule?.categories.includes("blocking") !== true;
}

/** Whether the reason is the server, and not the call: another server, or a later call, may do. */
export function isServerLost({ code, cause }: CronosError): boolean {
  if (code === "UNAVAILABLE") return true;
  return isError(cause) && "code" in cause && cause.code === status.UNAVAILABLE;
}

/** The server lost what it needs for a write before it began: errors.md says so of each. */
const refusals: ReadonlySet<ErrorCode> = new Set(["READ_ONLY", "FENCED", "CLOSED", "LOCKED"]);

/**
 * Whether the server has done nothing of the call. Operations on data are one transaction; others
 * may have several, of which the last one was refused.
 */
export function isRefusal(error: CronosError, rpc: string, request: object): boolean {
  const isSaid = wasNotRun(error) || refusals.has(error.code);
  return isSaid && rpc === "Call" && !String(fieldOf(request, "operation")).startsWith("events.");
}

/** Whether a server that answered with this error may not lead any more. */
export function isNotLeading({ code }: CronosError): boolean {
  return code === "UNAVAILABLE" || code === "FENCED";
}

export interface RetriesOptions {
  readonly channel: ServerChannel;
  readonly clock: Clock;
  /** How long after the first failure a call is still made again. */
  readonly retryMs: number;
}

/** Those of one call. */
export class Retries {
  readonly #options: RetriesOptions;
  #failedAt: number | undefined;

  constructor(options: RetriesOptions) {
    this.#options = options;
  }

  /**
   * Waits until the call may be made again; false: it has failed with this error for good.
   * `unsentSince`: the try has waited for a connection since then, monotonic ms, which counts too.
   */
  async again(error: CronosError, unsentSince?: number): Promise<boolean> {
    const { channel, clock, retryMs } = this.#options;
    const now = clock.monotonic();
    this.#failedAt ??= unsentSince ?? now;
    const isInTime = now - this.#failedAt < retryMs;
    if (!isInTime || !isServerLost(error)) return false;
    const alive = clock.keepAlive();
    await channel.moved();
    alive.cancel();
    return true;
  }

  /** The server has answered: a later failure is another one. */
  answered(): void {
    this.#failedAt = undefined;
  }
}
