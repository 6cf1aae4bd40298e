/**
 * Sends permission test requests over gRPC. The first message of a stream counts as its response.
 */
import { Client, Metadata, credentials, status } from "@grpc/grpc-js";
import type { ClientReadableStream, ServiceError } from "@grpc/grpc-js";
import { serviceByFullName } from "../../src/protocols/grpc/messages/proto-file.ts";
import type { RpcMethod } from "../../src/protocols/grpc/messages/proto-file.ts";
import type { AccessResult, AccessAttempt } from "./access-result.ts";

export interface GrpcRequest {
  /** The rpc, such as "EventService.Publish". Third-party services include their package. */
  readonly name: string;
  readonly message: object;
  readonly metadata: Readonly<Record<string, string>>;
}

/** Streams that count as accepted once their headers arrive, as they may send no message. */
const standing: ReadonlySet<string> = new Set([
  "EventService.Subscribe",
  "DataService.StreamSeries",
]);

/** This rpc only responds when another client changes a value. */
const waiting = "DataService.WatchMap";

export class GrpcRequester {
  readonly #client: Client;

  constructor(address: string) {
    this.#client = new Client(address, credentials.createInsecure());
  }

  async ask({ name, message, metadata }: GrpcRequest): Promise<AccessAttempt> {
    const sent = new Metadata();
    for (const [key, value] of Object.entries(metadata)) sent.set(key, value);
    const method = methodOf(name);
    const isUnary = !method.requestStream && !method.responseStream;
    const answer = isUnary
      ? await this.#call(method, message, sent, name === waiting)
      : await this.#open(method, message, { sent, isStanding: standing.has(name) });
    return { ...answer, request: `${name} ${shown(message)}` };
  }

  close(): void {
    this.#client.close();
  }

  #call(
    method: RpcMethod,
    message: object,
    sent: Metadata,
    isWaiting = false,
  ): Promise<AccessResult> {
    const { path, requestSerialize: encode, responseDeserialize: decode } = method;
    return new Promise((resolve) => {
      const answered = (error: ServiceError | null, answer?: object): void => {
        resolve(error === null ? answerOf(answer ?? {}) : failed(error));
      };
      const call = this.#client.makeUnaryRequest(path, encode, decode, message, sent, answered);
      if (!isWaiting) return;
      // A rejection would arrive before the response to a later request, so cancel after that.
      const later = methodOf("DataService.Call");
      void this.#call(later, { operation: "keys.scan" }, sent).then(() => call.cancel());
    });
  }

  #open(
    method: RpcMethod,
    message: object,
    { sent, isStanding }: { readonly sent: Metadata; readonly isStanding: boolean },
  ): Promise<AccessResult> {
    // A transaction step must follow a "begin", whose response is skipped.
    const isStep = "operation" in message && message.operation !== "begin";
    const before = isStep ? [{ operation: "begin" }] : [];
    let toSkip = before.length;
    const { path, requestSerialize: encode, responseDeserialize: decode } = method;
    const open = (): ClientReadableStream<object> => {
      if (!method.requestStream) {
        return this.#client.makeServerStreamRequest(path, encode, decode, message, sent);
      }
      const call = this.#client.makeBidiStreamRequest(path, encode, decode, sent);
      for (const each of before) call.write(each);
      call.write(message);
      return call;
    };
    return new Promise((resolve) => {
      const call = open();
      const answered = (answer: object): void => {
        resolve(answerOf(answer));
        call.cancel();
      };
      call.on("error", (error: ServiceError) => resolve(failed(error)));
      call.on("end", () => answered({}));
      call.on("data", (answer: object) => {
        if (toSkip-- === 0) answered(answer);
      });
      call.on("metadata", () => {
        if (isStanding) answered({});
      });
    });
  }
}

function methodOf(name: string): RpcMethod {
  const dot = name.lastIndexOf(".");
  const service = name.slice(0, dot);
  const fullName = service.includes(".") ? service : `cronos_db.${service}`;
  const method = serviceByFullName(fullName)[name.slice(dot + 1)];
  if (method === undefined) throw new Error(`No rpc ${name}`);
  return method;
}

/** Classifies a response with status OK, which can still contain an error code. */
function answerOf(answer: object): AccessResult {
  const text = shown(answer);
  const [, code = ""] = /"(?:error_)?code":(?:\{"text":)?"([A-Z_]+)"/.exec(text) ?? [];
  return { outcome: outcomes[code] ?? "allowed", text };
}

function failed({ code, details }: ServiceError): AccessResult {
  const name = status[code];
  return { outcome: outcomes[name] ?? "allowed", text: `${name} ${details}` };
}

const outcomes: Readonly<Record<string, AccessResult["outcome"]>> = {
  UNAUTHENTICATED: "unknown user",
  PERMISSION_DENIED: "refused",
  INVALID_ARGUMENT: "malformed",
  UNIMPLEMENTED: "malformed",
};

function shown(message: object): string {
  return JSON.stringify(message, (_name, value: unknown) => {
    if (typeof value === "bigint") return String(value);
    const isBuffer = typeof value === "object" && value !== null && "data" in value;
    return isBuffer && Array.isArray(value.data) ? String(Buffer.from(value.data)) : value;
  });
}
