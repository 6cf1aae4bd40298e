/** Connects a protocol's subscription to a group member of the events model. */
import type { GroupMember } from "../../models/events/groups/group.ts";
import type { SubscribeRequest } from "../../models/events/deliveries/consumers.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { EncodedSubscribeOptions, EncodedEventSubscription } from "./encoded-events.ts";
import type { WithTopicRef } from "../../models/events/messages/topic-ref.ts";
import { noResponseErrorMessages } from "../../models/events/groups/unanswered.ts";
import { ResumePositionTracker, resumeIdToSeekTarget } from "./resume-position-tracker.ts";
import { toSubscribeRequest } from "./subscribe-request.ts";

/** Validates the options and converts them for the model, resolving a resume id if there is one. */
export function toEncodedSubscribeRequest(
  model: EventsModel,
  options: WithTopicRef<EncodedSubscribeOptions>,
  handlers: number,
): SubscribeRequest {
  const { heldIds, moved, privateGroup, resumeId } = options;
  const request = toSubscribeRequest(options);
  const isResumed = request.group === undefined && resumeId !== undefined;
  const from = isResumed ? resumeIdToSeekTarget(model, resumeId, request) : request.from;
  const takesByPriority = options.takesByPriority === true;
  return { ...request, from, handlers, heldIds, moved, privateGroup, takesByPriority };
}

/** Returns the handle through which a protocol controls a member that has just joined. */
export function createEncodedSubscription(
  model: EventsModel,
  member: GroupMember,
  warning: string | undefined,
): EncodedEventSubscription {
  const { consumers, responses, dispatcher } = model;
  const sent = member.group.ephemeral ? new ResumePositionTracker(model, member) : undefined;
  return {
    subscriptionId: member.id,
    heldIds: Array.from(member.deliveries, ({ deliveryId }) => deliveryId),
    ...(warning === undefined ? {} : { warning }),
    ack: (deliveryId) => responses.settle(deliveryId, { ok: true }),
    nack: (deliveryId, error) => responses.settle(deliveryId, { ok: false, error }),
    resume: () => consumers.resume(member),
    allow: (credits) => consumers.allow(member, credits),
    occupied: (count) => dispatcher.occupy(member, count),
    close: async (error: string = noResponseErrorMessages.gone, held?: readonly string[]) => {
      const frozen = dispatcher.whenRemovable(member);
      if (frozen !== undefined) await frozen;
      if (held !== undefined) dispatcher.keepOnly(member, new Set(held));
      return consumers.leave(member, { kind: "gone", error });
    },
    brokeOn: (deliveryId, error) => {
      const brokeOn = dispatcher.open.find(deliveryId);
      const isKnown = brokeOn?.member === member;
      const ending = isKnown ? { error, brokeOn } : { error: noResponseErrorMessages.gone };
      return consumers.leave(member, { kind: "gone", ...ending });
    },
    release: (unsent) => {
      if (unsent !== undefined) dispatcher.requeueUnsent(member, unsent);
      return consumers.leave(member, { kind: "closed" });
    },
    giveBack: (deliveryIds) => dispatcher.requeueUnsent(member, deliveryIds),
    resumeId: (deliveryId) => sent?.resumeIdAfter(deliveryId),
  };
}
