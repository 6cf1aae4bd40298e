/** Extends FakeEvents with the API for encoded events, to test the gRPC listener and client. */
import { CronosError } from "../../src/base/errors.ts";
import type {
  EncodedDelivery,
  EncodedEvent,
  EncodedEventsApi,
} from "../../src/engine/events/encoded-events.ts";
import type {
  BatchReceipt,
  EventInput,
  PublishReceipt,
  ReplayOptions,
} from "../../src/engine/events/events-api.ts";
import { eventToMessage } from "../../src/protocols/grpc/messages/convert-messages.ts";
import type { EventMessage } from "../../src/protocols/grpc/messages/messages.ts";
import { messageCodecByName } from "../../src/protocols/grpc/messages/proto-file.ts";
import { FakeEvents } from "./fake-events.ts";

export class FakeEncodedEvents extends FakeEvents implements EncodedEventsApi {
  /** If set, the next publish fails with this error. */
  failure: CronosError | undefined;

  async publishEncoded(event: Uint8Array): Promise<PublishReceipt> {
    this.#fail();
    const message = messageCodecByName("Event").deserialize(Buffer.from(event)) as EventMessage;
    if (message.message_id === "") {
      throw new CronosError("INVALID_ARGUMENT", "message_id is required");
    }
    return this.publish(eventInput(message));
  }

  async publishBatchEncoded(batch: Uint8Array): Promise<BatchReceipt> {
    this.#fail();
    const definition = messageCodecByName("PublishBatchRequest");
    const { events } = definition.deserialize(Buffer.from(batch)) as {
      readonly events: readonly EventMessage[];
    };
    const wrong = events.flatMap((event, index) => (event.message_id === "" ? [index] : []));
    const right = events.filter((event) => event.message_id !== "");
    const receipt = await this.publishBatch(right.map(eventInput));
    return {
      ...receipt,
      errors: wrong.map((index) => {
        return { index, code: "INVALID_ARGUMENT", message: "message_id is required" };
      }),
    };
  }

  async *replayEncoded(options: ReplayOptions): AsyncGenerator<EncodedEvent> {
    const { serialize } = messageCodecByName("Event");
    for await (const event of this.replay(options)) {
      const { partition, offset, createdAt } = event;
      yield { bytes: serialize(eventToMessage(event)), partition, offset, createdAt };
    }
  }

  #fail(): void {
    const { failure } = this;
    this.failure = undefined;
    if (failure !== undefined) throw failure;
  }
}

/** Builds a delivery of events with the given ids, at offsets 0, 1, 2 ... of partition 3. */
export function fakeDelivery(deliveryId: string, ids: readonly string[]): EncodedDelivery {
  const codec = messageCodecByName("Event");
  const events = ids.map((id, offset) => ({
    bytes: codec.serialize({ message_id: id, topic: "t", payload: Buffer.from(id) }),
    partition: 3,
    offset,
    createdAt: 1_700_000_000_000,
  }));
  return { deliveryId, attempt: 1, ackTimeoutMs: 30_000, events };
}

function eventInput(message: EventMessage): EventInput {
  return {
    topic: message.topic,
    id: message.message_id,
    at: message.schedule_ts,
    payload: message.payload,
    meta: message.meta,
  };
}
