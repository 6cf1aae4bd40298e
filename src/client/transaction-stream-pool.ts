/**
 * Passes the stream of a committed transaction on to the next one, because opening a stream costs
 * both sides more than a request does. TransactionLimiter bounds the number of streams.
 *
 * With several shards, a stream goes to the home of the namespace of its transaction's first call.
 */
import { getOrCreate, pushToMapList } from "../base/maps.ts";
import type { Timer } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { activeTraceFields } from "../ports/trace-context.ts";
import { sharedLaneOfCaller } from "./call-metadata.ts";
import type { CallRoutingKey } from "./call-routing-key.ts";
import type { RpcClient } from "./rpc-client.ts";
import { TransactionStream } from "./transaction-stream.ts";

/** An open stream keeps the process alive, and the server lists it as a client. */
const IDLE_MS_MAX = 50;
/** A stream stays on its connection, which the client or the server may want to leave. */
const AGE_MS_MAX = 1_000;
/** The server keeps memory and a place in its queue for a stream that has had large requests. */
const REQUEST_BYTES_MAX = 16 * 1024;

/** A simulated clock would leave idle streams open. */
const clock = new RealClock();

interface Pooled {
  readonly stream: TransactionStream;
  readonly usableUntil: number;
  /** The direct connection that the stream uses, if any. */
  readonly route: object | undefined;
  readonly lane: number | undefined;
}

/** Supplies the stream for all attempts of one transaction. */
export interface StreamLease {
  /** The namespace that the transaction uses first, once that is known. */
  namespace: string | undefined;
  /** Returns the same stream as long as it works, because its retries get priority. */
  current(): TransactionStream;
  release(hasCommitted: boolean): void;
}

export class TransactionStreamPool {
  readonly #calls: RpcClient;
  readonly #idle = new Map<Pooled["lane"], Map<Pooled["route"], Pooled[]>>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(calls: RpcClient) {
    this.#calls = calls;
  }

  /** Whether a request is likely to reach a server at once. */
  get isConnected(): boolean {
    return !this.#isClosed && (this.#calls.isConnected || this.#calls.hasDirectConnections);
  }

  get isSharded(): boolean {
    return this.#calls.isSharded;
  }

  lease(): StreamLease {
    let own: Pooled | undefined;
    let needsMetaShard = false;
    const lease: StreamLease = {
      namespace: undefined,
      current: () => {
        if (own?.stream.needsMetaShard === true) {
          needsMetaShard = true;
          own.stream.close();
        } else if (own?.stream.isLost === false) return own.stream;
        const { namespace } = lease;
        const isAimed = namespace !== undefined && !needsMetaShard;
        // Idle streams may have lost their connection too, without having noticed it yet.
        const mayReuse = own?.stream.isLost !== true;
        const pins = own?.stream.pins;
        own = this.#take(isAimed ? ["namespace", namespace, ""] : undefined, mayReuse);
        if (pins !== undefined) own.stream.pin(pins);
        return own.stream;
      },
      release: (hasCommitted) => {
        if (own !== undefined && hasCommitted && this.#isUsable(own)) this.#keep(own);
        else own?.stream.close();
      },
    };
    return lease;
  }

  close(): void {
    this.#isClosed = true;
    this.#closeIdle();
  }

  #take(target: CallRoutingKey | undefined, mayReuse: boolean): Pooled {
    const route = target === undefined ? undefined : this.#calls.routeOf(target);
    // A stream belongs to the trace in which it was opened.
    const isTraced = activeTraceFields() !== undefined;
    const lane = sharedLaneOfCaller();
    const isShared = !isTraced && lane !== undefined;
    const idle = mayReuse && isShared ? this.#idle.get(lane)?.get(route) : undefined;
    // A new transaction must not overtake calls that are waiting to be merged.
    this.#calls.releaseHeld();
    for (let next = idle?.pop(); next !== undefined; next = idle?.pop()) {
      if (this.#isUsable(next)) return next;
      next.stream.close();
    }
    const stream = new TransactionStream(this.#calls, { target: route && target, lane });
    return { stream, route, lane, usableUntil: isShared ? clock.monotonic() + AGE_MS_MAX : 0 };
  }

  #isUsable({ stream, usableUntil }: Pooled): boolean {
    if (this.#isClosed || stream.isLost || stream.requestBytesMax > REQUEST_BYTES_MAX) return false;
    return clock.monotonic() < usableUntil;
  }

  #keep(pooled: Pooled): void {
    pooled.stream.pins = undefined;
    const ofLane = getOrCreate(this.#idle, pooled.lane, () => new Map());
    pushToMapList(ofLane, pooled.route, pooled);
    this.#timer ??= clock.after(IDLE_MS_MAX, () => this.#closeIdle());
  }

  #closeIdle(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const ofLane of this.#idle.values())
      for (const { stream } of [...ofLane.values()].flat()) stream.close();
    this.#idle.clear();
  }
}
