/**
 * Implements the events API over gRPC, with the same types, results and errors as an embedded
 * database. Unary operations other than publishing are defined in event-calls.ts.
 */
import { throwPartlyApplied } from "../base/outcome.ts";
import type {
  AnyEventInput,
  BatchError,
  EventsApi,
  EventState,
  GroupInfo,
  PublishOptions,
} from "../engine/events/events-api.ts";
import { checkPublishOptions, hasReplaceOption } from "../engine/events/publish-options.ts";
import { runInPublishSpan } from "../engine/events/event-spans.ts";
import type { Clock } from "../ports/clock.ts";
import { groupInfoFromMessage } from "../protocols/grpc/messages/convert-groups.ts";
import type {
  BatchErrorMessage,
  ConsumerGroupMetadataMessage,
  CreateConsumerGroupResponse,
  PublishBatchResponse,
  PublishResponse,
} from "../protocols/grpc/messages/messages.ts";
import { encodePublish, eventValidationError } from "./encode-publish.ts";
import { createEventRpcOperations, errorFromResponse, throwIfFailed } from "./event-calls.ts";
import { PublishCallBatcher } from "./publish-call-batcher.ts";
import type { CallOptions, RpcClient } from "./rpc-client.ts";
import { replayRemoteEvents } from "./remote-replay.ts";
import { createResultPoller, createOutputPoller } from "./remote-result.ts";
import { createRemoteRunsApi } from "./remote-runs.ts";
import { encodeDataValue } from "../protocols/grpc/messages/data-values.ts";

/** The functions that create long-lived consumers, which the connection has to track. */
export interface RemoteConsumerOperations extends Pick<EventsApi, "subscribe" | "work"> {
  readonly markSettled: (deliveryIds: readonly string[]) => void;
  readonly topicOf: (deliveryId: string) => string | undefined;
}

/** Returns the events API of a server. */
export function createRemoteEventsApi(
  calls: RpcClient,
  consumers: RemoteConsumerOperations,
  clock: Clock,
): EventsApi {
  const others = createEventRpcOperations(calls);
  const { publish, publishBatch } = publishing(calls, clock);
  const readOutput = createOutputPoller(calls, clock);
  return {
    ...others,
    ...createRemoteRunsApi({ ...others, readOutput }, consumers.markSettled),
    publish: (event, options) => runInPublishSpan(event, () => publish(event, options)),
    publishBatch: (events, options) =>
      runInPublishSpan(events, () => publishBatch(events, options)),
    subscribe: (options) => consumers.subscribe(options),
    work: (options, handler) => consumers.work(options, handler),
    result: createResultPoller(calls, clock),
    reportProgress: async (deliveryId, progress) => {
      const args = [deliveryId, progress].map(encodeDataValue);
      const { namespace } = calls;
      const request = { operation: "events.reportProgress", namespace, arguments: args };
      await calls.call("DataService", "Call", request, {
        topic: consumers.topicOf(deliveryId) ?? "",
      });
    },
    replay: (options) => replayRemoteEvents(calls, options),
    createGroup: (group, topic) => createGroup(calls, group, topic),
    // Return nothing for an empty name, which the server would take as a request for all groups.
    getGroup: async (group) => (group === "" ? [] : others.getGroup(group)),
  };
}

type Publishing = PublishOptions & Pick<CallOptions, "topic">;

function publishing(calls: RpcClient, clock: Clock): Pick<EventsApi, "publish" | "publishBatch"> {
  const call = <Answer>(rpc: string, request: object, how: Publishing): Promise<Answer> => {
    const options = { isRepeatable: isRepeatable(how), topic: how.topic };
    return calls.call("EventService", rpc, request, options);
  };
  const merger = new PublishCallBatcher(calls, clock);
  return {
    publish: async (event, options = {}) => {
      checkPublishOptions(options);
      const now = clock.now();
      const request = encodePublish([event], { ...options, now });
      const answer = await (isRepeatable(options)
        ? merger.publish(event?.topic, request)
        : call<PublishResponse>("Publish", request, { ...options, topic: event?.topic }));
      const duplicate = answer.error_code === "ALREADY_EXISTS";
      if (!duplicate && !answer.success)
        throw eventValidationError(event, now) ?? errorFromResponse(answer);
      const { partition_id: partition, offset, schedule_ts: at } = answer;
      const { replaced_state: replaced } = answer;
      const receipt = { partition, offset, at, duplicate };
      return replaced === "" ? receipt : { ...receipt, replaced: replaced as EventState };
    },
    publishBatch: async (events, options = {}) => {
      checkPublishOptions(options);
      const now = clock.now();
      const request = encodePublish(events, { ...options, now });
      const how = { ...options, topic: events[0]?.topic };
      const answer = await call<PublishBatchResponse>("PublishBatch", request, how);
      if (answer.errors.length === 0) throwIfFailed(answer);
      return {
        published: answer.published_count,
        duplicates: answer.duplicate_count,
        errors: answer.errors.map((error) => batchError(error, events[error.index], now)),
        firstOffset: answer.first_offset,
        lastOffset: answer.last_offset,
        ...(hasReplaceOption(options.replace) ? { replaced: answer.replaced_count } : {}),
      };
    },
  };
}

/**
 * Returns whether a publish is idempotent. It is, unless the options bypass deduplication by id.
 */
function isRepeatable({ allowDuplicate, replace }: PublishOptions): boolean {
  return allowDuplicate !== true && !hasReplaceOption(replace);
}

async function createGroup(calls: RpcClient, group: string, topic: string): Promise<GroupInfo> {
  const call = <Answer>(rpc: string): Promise<Answer> => {
    return calls.call("ConsumerGroupService", rpc, { group_id: group, topic });
  };
  const created = await call<CreateConsumerGroupResponse>("CreateConsumerGroup");
  throwIfFailed(created);
  // A server of version 0.2.0 does not return the group.
  return groupInfoFromMessage(
    created.group ??
      (await call<ConsumerGroupMetadataMessage>("GetConsumerGroup").catch(throwPartlyApplied)),
  );
}

function batchError(
  { index, message: error, error_code }: BatchErrorMessage,
  event: AnyEventInput | undefined,
  now: number,
): BatchError {
  const localError = event === undefined ? undefined : eventValidationError(event, now);
  const { code, message } = localError ?? errorFromResponse({ error, error_code });
  return { index, code, message };
}
