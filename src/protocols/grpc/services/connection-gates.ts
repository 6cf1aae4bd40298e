/**
 * Keeps the calls of a connection in order while one of them runs in time slices
 * (engine/common/call-gate.ts). Acknowledgements, health checks, running subscriptions and open
 * transactions never wait.
 */
import { ServerInterceptingCall } from "@grpc/grpc-js";
import type { Metadata, ServerInterceptor } from "@grpc/grpc-js";
import { CallGate } from "../../../engine/common/call-gate.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import type { GrpcEngine } from "./grpc-engine.ts";

type Listener = Parameters<ServerInterceptingCall["start"]>[0];
type InnerCall = Parameters<ServerInterceptor>[1];
type GatedEngine = Pick<GrpcEngine, "lastStorageWait" | "shardParts">;

interface PeerCall extends Pick<InnerCall, "getPeer"> {
  readonly metadata?: Metadata | undefined;
}

/** Marks a call that takes CallGate.priorityLane. */
export const priorityLaneHeader = "cronos-priority-lane";
/** Names the gate of a call among those of its connection (engine/common/handler-lane.ts). */
export const laneHeader = "cronos-lane";

export class ConnectionGates {
  readonly #clock: SchedulerClock;
  readonly #engine: GatedEngine;
  /** The gates that are not idle, by keyOf(). */
  readonly #held = new Map<string, CallGate>();

  constructor(clock: SchedulerClock, engine: GatedEngine) {
    this.#clock = clock;
    this.#engine = engine;
  }

  /** Passes an event of a call to its handler. If that waits for storage, later calls wait too. */
  start<T>(call: PeerCall, pass: () => T): T {
    const before = this.#engine.lastStorageWait;
    const result = pass();
    const room = this.#engine.lastStorageWait;
    if (room !== undefined && room !== before) this.of(call).holdUntilWritten(room);
    return result;
  }

  /** Starts a large write. While storage is behind, only other clients' small writes overtake it. */
  startBulk<T>(call: PeerCall, write: () => Promise<T>): Promise<T> {
    const room = this.#engine.shardParts?.shard.backpressure("bulk");
    const start = () => this.start(call, write);
    // The write waits for a transaction by itself. Closing the gate for that would also stop reads.
    const isForStorage = room !== undefined && room === this.#engine.lastStorageWait;
    return isForStorage ? this.of(call).after(room, start) : start();
  }

  /** Returns the gate of a call's connection. It must be held in this tick, or not at all. */
  of(call: PeerCall): CallGate {
    // A call no longer knows its peer once the connection is closed.
    const key = keyOf(call);
    const onChange = (gate: CallGate, isIdle: boolean): void => {
      if (isIdle) this.#held.delete(key);
      else this.#held.set(key, gate);
    };
    return laneOf(this.#held.get(key) ?? new CallGate(this.#clock, onChange), call);
  }

  find(call: PeerCall): CallGate | undefined {
    const gate = this.#held.size === 0 ? undefined : this.#held.get(keyOf(call));
    return gate && laneOf(gate, call);
  }

  /** This must be the interceptor next to the handler, so that nothing delays a call after it. */
  readonly interceptor: ServerInterceptor = ({ path }, call) => new GatedCall(call, path, this);
}

function keyOf(call: PeerCall): string {
  const [lane] = call.metadata?.get(laneHeader) ?? [];
  return lane === undefined ? call.getPeer() : `${call.getPeer()} ${String(lane)}`;
}

function laneOf(gate: CallGate, { metadata }: PeerCall): CallGate {
  return metadata?.get(priorityLaneHeader)[0] === undefined ? gate : gate.priorityLane;
}

/** It calls the inner call directly, because the base class allocates closures for each message. */
class GatedCall extends ServerInterceptingCall {
  metadata: Metadata | undefined;
  readonly #inner: InnerCall;
  readonly #path: string;
  readonly #gates: ConnectionGates;
  /** The gate at which events of this call are waiting. Its later events follow them. */
  #waitingAt: CallGate | undefined;
  #waiting = 0;
  #hasMessage = false;

  constructor(call: InnerCall, path: string, gates: ConnectionGates) {
    super(call);
    this.#inner = call;
    this.#path = path;
    this.#gates = gates;
  }

  override start(handler: Listener): void {
    this.#inner.start({
      onReceiveMetadata: (metadata) => {
        this.metadata = metadata;
        handler.onReceiveMetadata(metadata);
      },
      onReceiveMessage: (message: unknown) => {
        const gate = this.#gateFor(message);
        this.#hasMessage = true;
        this.#enter(gate, () => handler.onReceiveMessage(message));
      },
      onReceiveHalfClose: () => this.#enter(this.#gateFor(), () => handler.onReceiveHalfClose()),
      onCancel: () => this.#enter(this.#waitingAt, () => handler.onCancel()),
    });
  }

  override sendMessage(message: unknown, callback: () => void): void {
    this.#inner.sendMessage(message, callback);
  }

  override sendStatus(sent: Parameters<InnerCall["sendStatus"]>[0]): void {
    this.#inner.sendStatus(sent);
  }

  #gateFor(message?: unknown): CallGate | undefined {
    const gate = this.#gates.find(this);
    return this.#waitingAt ?? (gate !== undefined && this.#isOrdered(message) ? gate : undefined);
  }

  #isOrdered(message: unknown): boolean {
    const path = this.#path;
    if (path.startsWith("/grpc.") || path.endsWith("/Ack")) return false;
    if (path.endsWith("/Subscribe")) return !this.#hasMessage;
    if (!path.endsWith("/Transact")) return true;
    // A request that is relayed to the meta shard is not decoded, and may begin a transaction.
    const operation = readUnvalidatedField(message, "operation");
    return Buffer.isBuffer(message) || operation === "begin" || operation === "atomic";
  }

  #enter(gate: CallGate | undefined, pass: () => void): void {
    if (gate === undefined) return this.#gates.start(this, pass);
    this.#waiting++;
    this.#waitingAt = gate;
    gate.enter(() => {
      if (--this.#waiting === 0) this.#waitingAt = undefined;
      this.#gates.start(this, pass);
    });
  }
}
