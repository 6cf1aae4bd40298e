/**
 * A generic gRPC client that uses only the method definitions, like grpcurl. Messages are plain
 * objects with the field names of the proto file.
 */
import { once } from "node:events";
import { Client, Metadata, credentials } from "@grpc/grpc-js";
import type { ClientDuplexStream, ClientReadableStream } from "@grpc/grpc-js";
import type { ServiceName } from "../../src/protocols/grpc/messages/proto-file.ts";
import { serviceDefinition } from "../../src/protocols/grpc/messages/proto-file.ts";

type Message = Readonly<Record<string, unknown>>;

/** The part of a method definition that is needed to call it. */
interface Method {
  readonly path: string;
  readonly requestSerialize: (message: object) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => object;
}

export class GrpcCaller {
  readonly #client: Client;

  readonly #metadata = new Metadata();

  /** `metadata` is sent with every call. */
  constructor(address: string, metadata: Readonly<Record<string, string>> = {}) {
    for (const [name, value] of Object.entries(metadata)) this.#metadata.set(name, value);
    this.#client = new Client(address, credentials.createInsecure());
  }

  /** Calls a unary method. Rejects with a ServiceError if the status is not OK. */
  call(service: ServiceName, name: string, request: object = {}): Promise<Message> {
    const method = methodOf(service, name);
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        this.#metadata,
        (error, answer) => (error === null ? resolve({ ...answer }) : reject(error)),
      );
    });
  }

  /**
   * Resolves when both sides have read everything that the other side had sent. This takes two
   * calls, because HTTP/2 may reorder the frames of one write.
   */
  async roundTrip(): Promise<void> {
    for (let trip = 0; trip < 2; trip++) await this.call("TopicService", "ListTopics");
  }

  /** Opens a bidirectional stream. */
  stream(service: ServiceName, name: string): ClientDuplexStream<object, object> {
    return this.streamOf(methodOf(service, name));
  }

  /** Opens a bidirectional stream for a method from another proto package. */
  streamOf(method: Method): ClientDuplexStream<object, object> {
    return this.#client.makeBidiStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      this.#metadata,
    );
  }

  /** Calls a server-streaming method. */
  read(service: ServiceName, name: string, request: object): ClientReadableStream<object> {
    const method = methodOf(service, name);
    return this.#client.makeServerStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      this.#metadata,
    );
  }

  close(): void {
    this.#client.close();
  }
}

/** Returns the next message of a stream as a plain object. */
export async function nextStreamMessage(stream: ClientReadableStream<object>): Promise<Message> {
  const [message] = await once(stream, "data");
  return { ...(message as Message) };
}

function methodOf(service: ServiceName, name: string): Method {
  const method = serviceDefinition(service)[name];
  if (method === undefined) throw new Error(`No method ${name}`);
  return method;
}
