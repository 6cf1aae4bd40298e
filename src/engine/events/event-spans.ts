/**
 * Creates trace spans for publishing and handling events, following OpenTelemetry's messaging
 * conventions. The embedded database and the remote client both use them.
 */
import { SpanKind } from "@opentelemetry/api";
import type { Attributes } from "@opentelemetry/api";
import { TOPIC_CHARACTERS_MAX } from "../../models/events/messages/event-error.ts";
import {
  contextWithParentSpan,
  isInTracedServerRequest,
  parseTraceContext,
} from "../../ports/trace-context.ts";
import { runInSpan, isTracing } from "../../ports/tracing.ts";
import type { AnyEventInput, EventDelivery } from "./events-api.ts";

/** Runs a publish in a producer span, except on a server, where the request already has a span. */
export function runInPublishSpan<T>(
  given: AnyEventInput | readonly AnyEventInput[],
  publish: () => Promise<T>,
): Promise<T> {
  if (!isTracing() || isInTracedServerRequest()) return publish();
  const topic = topicOf([given].flat());
  const attributes = {
    ...messaging("send", topic),
    ...(Array.isArray(given) && { "messaging.batch.message_count": given.length }),
  };
  const name = topic === undefined ? "send" : `send ${topic}`;
  return runInSpan(name, { kind: SpanKind.PRODUCER, attributes }, publish);
}

/** Runs a handler in a span, which continues the trace of the event's publish if it has one. */
export function runInHandlerSpan(
  event: EventDelivery,
  group: string,
  handle: () => unknown,
): Promise<unknown> {
  const published = parseTraceContext(event.meta);
  const attributes = {
    ...messaging("process", event.topic),
    "messaging.consumer.group.name": group,
    "messaging.destination.partition.id": String(event.partition),
    "cronosdb.event.offset": event.offset,
    "cronosdb.event.attempt": event.attempt,
  };
  const links = published === undefined ? [] : [{ context: published }];
  const options = {
    kind: SpanKind.CONSUMER,
    parent: contextWithParentSpan(published),
    attributes,
    links,
  };
  return runInSpan(`process ${event.topic}`, options, handle);
}

function messaging(operation: "send" | "process", topic: string | undefined): Attributes {
  return {
    "messaging.system": "cronosdb",
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
    ...(topic !== undefined && { "messaging.destination.name": topic }),
  };
}

/** Returns the topic that all events share, if any. The events have not been validated yet. */
function topicOf(events: readonly (AnyEventInput | undefined)[]): string | undefined {
  const topic: unknown = events[0]?.topic;
  if (typeof topic !== "string" || topic.length > TOPIC_CHARACTERS_MAX) return undefined;
  return events.every((event) => event?.topic === topic) ? topic : undefined;
}
