/**
 * What event commands need beside their arguments: the topic of a delivery, and the right to side
 * effects such as replacing an event.
 */
import type { AccessRequest } from "../../engine/auth/access-request.ts";
import { ruleOf } from "../../engine/operations/event-operations.ts";
import { answerRequest } from "../../engine/operations/guarded-events.ts";
import type { EncodedEventsApi } from "../../engine/events/encoded-events.ts";

export function eventRequest(
  request: AccessRequest,
  args: readonly Buffer[],
  events: Pick<EncodedEventsApi, "topicOfDelivery">,
): AccessRequest {
  switch (request.command) {
    case "event.ack":
    case "event.nack":
    case "event.postpone":
    case "event.extend": {
      const ids = request.command === "event.ack" ? args : args.slice(0, 1);
      const known = ids.flatMap((id) => events.topicOfDelivery?.(id.toString("latin1")) ?? []);
      return answerRequest(request, known);
    }
    case "event.publish":
      return isReplacing(args) ? { ...request, includes: [ruleOf("cancel", [])] } : request;
    default:
      return request;
  }
}

/** Topic, id, AT or IN, ms, payload: then REPLACE, or PRIORITY n REPLACE. */
function isReplacing(args: readonly Buffer[]): boolean {
  const [first, , third] = args.slice(5).map((word) => word.toString("latin1").toUpperCase());
  return first === "REPLACE" || (first === "PRIORITY" && third === "REPLACE");
}
