/**
 * Serves EventService: publishing, delivery, replay, pending events and dead letters. The most
 * frequent rpcs accept and return raw bytes, so `eventServiceDefinition` disables their codecs.
 */
import type { ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import type { DeadLetterSelector, EventsApi } from "../../../engine/events/events-api.ts";
import type { JobSelector } from "../../../engine/events/job-selector.ts";
import { ackHandler } from "./ack.ts";
import {
  changedEventsToCounts,
  deadLetterToMessage,
  eventToMessage,
  fieldIfSet,
} from "../messages/convert-messages.ts";
import { encodeReplayEvent } from "../messages/encode-delivery.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import type {
  CancelRequest,
  CancelResponse,
  GetEventRequest,
  ListDeadLettersRequest,
  ListDeadLettersResponse,
  ListPendingRequest,
  ListPendingResponse,
  PurgeDeadLettersRequest,
  RedriveDeadLettersRequest,
  RescheduleRequest,
  RescheduleResponse,
} from "../messages/messages.ts";
import { serviceDefinition } from "../messages/proto-file.ts";
import type { RpcMethod } from "../messages/proto-file.ts";
import { publishBatchHandler, publishEachHandler, publishHandler } from "./publish.ts";
import { publishStreamHandler } from "./publish-stream.ts";
import { replayHandler } from "./replay.ts";
import type { StreamPacer } from "./stream-pacer.ts";
import { subscribeHandler } from "./subscribe.ts";
import { unaryHandler } from "./unary.ts";

/** Returns the service definition, with the messages of the most frequent rpcs left encoded. */
export function eventServiceDefinition(): ServiceDefinition {
  const definition = serviceDefinition("EventService");
  const served: Record<string, RpcMethod> = { ...definition };
  for (const name of ["Publish", "PublishBatch", "PublishEach", "PublishStream", "Ack"]) {
    const method = definition[name];
    if (method === undefined) continue;
    served[name] = { ...method, requestDeserialize: asIs, responseSerialize: bytesAsIs };
  }
  const { Subscribe, Replay } = definition;
  if (Subscribe !== undefined) {
    served["Subscribe"] = { ...Subscribe, responseSerialize: bytesAsIs };
  }
  if (Replay !== undefined) {
    served["Replay"] = { ...Replay, responseSerialize: encodeReplayEvent as typeof bytesAsIs };
  }
  return served;
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

function bytesAsIs(message: object): Buffer {
  return message as Buffer;
}

export function eventServiceHandlers(
  engine: GrpcEngine,
  live: LongLivedCallRegistry,
  pacer: StreamPacer,
): UntypedServiceImplementation {
  const { events, encoded } = engine;
  return {
    Publish: publishHandler(encoded),
    PublishBatch: publishBatchHandler(encoded),
    PublishEach: publishEachHandler(encoded),
    PublishStream: publishStreamHandler(encoded, live),
    Subscribe: subscribeHandler(encoded, live, pacer),
    Ack: ackHandler(encoded, live, pacer),
    Replay: replayHandler(encoded, live),
    ...pendingHandlers(events),
    ...deadLetterHandlers(events),
  };
}

function pendingHandlers(events: EventsApi): UntypedServiceImplementation {
  return {
    Cancel: unaryHandler(async (request: CancelRequest): Promise<CancelResponse> => {
      const cancelled = await events.cancelEvents(eventSelector(request));
      return { cancelled_count: cancelled.changed, ...changedEventsToCounts(cancelled) };
    }),
    Reschedule: unaryHandler(async (request: RescheduleRequest): Promise<RescheduleResponse> => {
      const moved = await events.rescheduleEvents(eventSelector(request), request.schedule_ts);
      return { rescheduled_count: moved.changed, ...changedEventsToCounts(moved) };
    }),
    ListPending: unaryHandler(async (request: ListPendingRequest): Promise<ListPendingResponse> => {
      const page = await events.listPending({
        topic: request.topic,
        ...fieldIfSet("from", request.from_ts),
        ...fieldIfSet("to", request.to_ts),
        ...fieldIfSet("limit", request.limit),
        ...fieldIfSet("after", request.page_token),
      });
      return { events: page.items.map(eventToMessage), next_page_token: page.next ?? "" };
    }),
    GetEvent: unaryHandler(async (request: GetEventRequest) => {
      const event = await events.get(request.topic, request.message_id);
      return event === undefined ? noEvent(request) : eventToMessage(event);
    }),
    GetEventState: unaryHandler(async (request: GetEventRequest) => {
      const state = await events.eventState(request.topic, request.message_id);
      return state === undefined ? noEvent(request) : { state };
    }),
  };
}

function noEvent(request: GetEventRequest): never {
  const what = `Get event ${request.message_id} of topic ${request.topic}`;
  throw new CronosError("NOT_FOUND", `${what}: there is none`);
}

function deadLetterHandlers(events: EventsApi): UntypedServiceImplementation {
  return {
    ListDeadLetters: unaryHandler(
      async (request: ListDeadLettersRequest): Promise<ListDeadLettersResponse> => {
        const page = await events.listDeadLetters({
          topic: request.topic,
          ...fieldIfSet("group", request.consumer_group),
          ...fieldIfSet("limit", request.limit),
          ...fieldIfSet("after", request.page_token),
        });
        const letters = page.items.map(deadLetterToMessage);
        return { dead_letters: letters, next_page_token: page.next ?? "" };
      },
    ),
    RedriveDeadLetters: unaryHandler(async (request: RedriveDeadLettersRequest) => ({
      redriven_count: await events.redriveDeadLetters(deadLetterSelector(request)),
    })),
    PurgeDeadLetters: unaryHandler(async (request: PurgeDeadLettersRequest) => ({
      purged_count: await events.purgeDeadLetters(deadLetterSelector(request)),
    })),
  };
}

/** Returns a request's event selector, without the fields that are not set. */
function eventSelector(request: CancelRequest): JobSelector {
  const { topic, message_ids: ids, prefix, meta } = request;
  return {
    topic,
    ...(ids.length === 0 ? {} : { ids }),
    ...(prefix === undefined ? {} : { prefix }),
    ...(Object.keys(meta).length === 0 ? {} : { meta }),
    ...(request.unless_ended === true ? { unlessEnded: true } : {}),
  };
}

function deadLetterSelector(request: PurgeDeadLettersRequest): DeadLetterSelector {
  const { topic, message_ids: ids } = request;
  return {
    topic,
    ...fieldIfSet("group", request.consumer_group),
    ...(ids.length === 0 ? {} : { ids }),
  };
}
