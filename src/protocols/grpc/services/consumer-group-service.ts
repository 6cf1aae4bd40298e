/** Serves ConsumerGroupService, which manages groups and their positions. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import type { EventsApi, GroupInfo, SeekPosition } from "../../../engine/events/events-api.ts";
import { groupLimitsFromMessage, groupInfoToMessage } from "../messages/convert-groups.ts";
import { fieldIfSet } from "../messages/convert-messages.ts";
import type {
  CommitOffsetRequest,
  ConsumerGroupMetadataMessage,
  CreateConsumerGroupRequest,
  DeleteGroupRequest,
  GetConsumerGroupRequest,
  LimitGroupRequest,
  ListBlockedKeysRequest,
  ListConsumerGroupsRequest,
  PauseGroupRequest,
  RebalanceConsumerGroupRequest,
  SeekGroupRequest,
} from "../messages/messages.ts";
import { unaryHandlerWithSuccessFlag, unaryHandler } from "./unary.ts";
import { listResponse } from "./long-list.ts";
import type { Clock } from "../../../ports/clock.ts";

export function consumerGroupServiceHandlers(
  events: EventsApi,
  clock: Clock,
): UntypedServiceImplementation {
  return {
    CreateConsumerGroup: unaryHandlerWithSuccessFlag(
      async (request: CreateConsumerGroupRequest) => {
        const group = await events.createGroup(request.group_id, request.topic);
        return { group: groupInfoToMessage(group) };
      },
    ),
    GetConsumerGroup: unaryHandler((request: GetConsumerGroupRequest) => getGroup(events, request)),
    ListConsumerGroups: unaryHandler(async (request: ListConsumerGroupsRequest) => {
      const all = await listGroups(events, request);
      return listResponse({ clock, type: "ListConsumerGroupsResponse" }, all, (groups) => {
        return { groups: groups.map(groupInfoToMessage) };
      });
    }),
    RebalanceConsumerGroup: unaryHandlerWithSuccessFlag(
      async (request: RebalanceConsumerGroupRequest) => {
        await requireGroup(events, request.group_id);
        return {
          partition_assignments: Object.fromEntries(request.member_ids.map((id) => [id, -1])),
        };
      },
    ),
    CommitOffset: unaryHandler(async (request: CommitOffsetRequest) => {
      const to = { partition: request.partition_id, position: { offset: request.offset } };
      return groupInfoToMessage(await events.seekGroup(request.group_id, request.topic, to));
    }),
    SeekGroup: unaryHandler((request: SeekGroupRequest) => seekGroup(events, request)),
    PauseGroup: unaryHandler(async ({ group_id, topic, resume }: PauseGroupRequest) =>
      groupInfoToMessage(await events.pauseGroup(group_id, topic, !resume)),
    ),
    LimitGroup: unaryHandler(async ({ group_id, topic, limits }: LimitGroupRequest) =>
      groupInfoToMessage(await events.limitGroup(group_id, topic, groupLimitsFromMessage(limits))),
    ),
    ListBlockedKeys: unaryHandler(async (request: ListBlockedKeysRequest) => {
      const { items, next = "" } = await events.listBlockedKeys({
        topic: request.topic,
        group: request.group_id,
        limit: request.limit || undefined,
        after: request.page_token || undefined,
      });
      const keys = items.map(({ key, id, waiting }) => ({ key, message_id: id, waiting }));
      return { keys, next_page_token: next };
    }),
    DeleteGroup: unaryHandler(async (request: DeleteGroupRequest) => ({
      deleted: await events.deleteGroup(request.group_id, request.topic),
    })),
  };
}

async function getGroup(
  events: EventsApi,
  request: GetConsumerGroupRequest,
): Promise<ConsumerGroupMetadataMessage> {
  const groups = await requireGroup(events, request.group_id);
  const first = [...groups]
    .sort((a, b) => (a.topic < b.topic ? -1 : 1))
    .find((group) => request.topic === "" || group.topic === request.topic);
  if (first !== undefined) return groupInfoToMessage(first);
  const what = `Get group ${request.group_id} of topic ${request.topic}`;
  throw new CronosError("NOT_FOUND", `${what}: it has no position there`);
}

async function requireGroup(events: EventsApi, group: string): Promise<readonly GroupInfo[]> {
  const groups = await events.getGroup(group);
  if (groups.length > 0) return groups;
  throw new CronosError("NOT_FOUND", `Get group ${group}: there is none`);
}

async function listGroups(
  events: EventsApi,
  request: ListConsumerGroupsRequest,
): Promise<readonly GroupInfo[]> {
  if (request.group_id === "") return events.listGroups(fieldIfSet("topic", request.topic).topic);
  const groups = await events.getGroup(request.group_id);
  return groups.filter((group) => request.topic === "" || group.topic === request.topic);
}

async function seekGroup(
  events: EventsApi,
  request: SeekGroupRequest,
): Promise<ConsumerGroupMetadataMessage> {
  const partition = request.partition_id ?? -1;
  const info = await events.seekGroup(request.group_id, request.topic, {
    position: seekPosition(request),
    ...(partition === -1 ? {} : { partition }),
  });
  return groupInfoToMessage(info);
}

function seekPosition({ offset, due_ts: time }: SeekGroupRequest): SeekPosition {
  if (offset !== undefined && time === undefined) return offset === -1 ? "latest" : { offset };
  if (offset === undefined && time !== undefined) return { time };
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Seek group with offset ${offset} and due_ts ${time}: exactly one of them must be set`,
  );
}
