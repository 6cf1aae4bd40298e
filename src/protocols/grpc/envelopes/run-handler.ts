/**
 * Runs an rpc's handler for a call that arrived in envelopes. The gRPC library does this for
 * ordinary calls, but does not export that code. The call objects here have only the members that
 * our handlers use.
 */
import { EventEmitter } from "node:events";
import { Duplex } from "node:stream";
import { status } from "@grpc/grpc-js";
import type { Metadata } from "@grpc/grpc-js";
import type { AnyMethodDefinition, InterceptedCall, SentStatus } from "./served-call.ts";

type Respond = (failure: Partial<SentStatus> | null, answer?: unknown) => void;

export interface RegisteredRpc extends AnyMethodDefinition {
  readonly handler: (call: UnaryCall | StreamCall, respond: Respond) => void;
}

const ok: SentStatus = { code: status.OK, details: "OK" };

export function runHandler(call: InterceptedCall, rpc: RegisteredRpc): void {
  const run = new HandlerRun(call, rpc);
  call.start(run);
}

/**
 * Connects a call to its handler. A single-request handler starts when the client has half-closed.
 */
class HandlerRun {
  readonly #call: InterceptedCall;
  readonly #rpc: RegisteredRpc;
  #metadata: Metadata | undefined;
  readonly #requests: unknown[] = [];
  #given: UnaryCall | StreamCall | undefined;

  constructor(call: InterceptedCall, rpc: RegisteredRpc) {
    this.#call = call;
    this.#rpc = rpc;
  }

  onReceiveMetadata(metadata: Metadata): void {
    this.#metadata = metadata;
    if (this.#rpc.requestStream) this.#run();
    else this.#call.startRead();
  }

  onReceiveMessage(request: unknown): void {
    if (this.#given instanceof StreamCall) this.#given.push(request);
    else if (this.#requests.push(request) === 1) this.#call.startRead();
    else this.#refuse();
  }

  onReceiveHalfClose(): void {
    if (this.#given instanceof StreamCall) this.#given.push(null);
    else if (this.#requests.length === 1) this.#run();
    else this.#refuse();
  }

  onCancel(): void {
    const given = this.#given;
    if (given === undefined) return;
    given.cancelled = true;
    given.emit("cancelled", "cancelled");
    if (given instanceof StreamCall) given.destroy();
  }

  #refuse(): void {
    const details = `${this.#rpc.path} takes one request, not ${this.#requests.length}`;
    this.#call.sendStatus({ code: status.UNIMPLEMENTED, details });
  }

  #run(): void {
    const call = this.#call;
    const Given = this.#rpc.responseStream ? StreamCall : UnaryCall;
    this.#given = new Given(call, this.#metadata as Metadata, this.#requests[0]);
    try {
      this.#rpc.handler(this.#given, (failure, answer) => {
        // The status does not wait for the call's window, which would cost a round trip.
        if (failure === null) call.sendMessage(answer, () => {});
        call.sendStatus(failure === null ? ok : statusOfFailure(failure));
      });
    } catch {
      call.sendStatus(statusOfFailure({}));
    }
  }
}

function statusOfFailure({ code, details, metadata }: Partial<SentStatus>): SentStatus {
  if (typeof code !== "number") return { code: status.UNKNOWN, details: "Unknown error" };
  return { code, details: details ?? "", metadata: metadata ?? null };
}

class UnaryCall extends EventEmitter {
  readonly metadata: Metadata;
  readonly request: unknown;
  cancelled = false;
  readonly #call: InterceptedCall;

  constructor(call: InterceptedCall, metadata: Metadata, request: unknown) {
    super();
    this.#call = call;
    this.metadata = metadata;
    this.request = request;
  }

  getPeer(): string {
    return this.#call.getPeer();
  }
}

/**
 * A streaming handler's call. Emitting "error" ends it with that status, after the written
 * messages.
 */
class StreamCall extends Duplex {
  readonly metadata: Metadata;
  readonly request: unknown;
  cancelled = false;
  readonly #call: InterceptedCall;
  #status = ok;

  constructor(call: InterceptedCall, metadata: Metadata, request: unknown) {
    super({ objectMode: true });
    this.#call = call;
    this.metadata = metadata;
    this.request = request;
    this.on("error", (failure) => {
      this.#status = statusOfFailure(failure as Partial<SentStatus>);
      this.end();
    });
  }

  getPeer(): string {
    return this.#call.getPeer();
  }

  sendMetadata(metadata: Metadata): void {
    this.#call.sendMetadata(metadata);
  }

  /** Ends the call, with `metadata` as its trailers. */
  override end(metadata?: unknown): this {
    if (metadata !== undefined) this.#status = { ...this.#status, metadata: metadata as Metadata };
    return super.end();
  }

  override _read(): void {
    this.#call.startRead();
  }

  override _write(message: unknown, _encoding: string, done: () => void): void {
    this.#call.sendMessage(message, done);
  }

  override _final(done: () => void): void {
    done();
    this.#call.sendStatus(this.#status);
  }
}
