/** Serves TopicService, which configures, lists, pauses and deletes topics. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import { topicInfoToMessage, topicSettingsFromRequest } from "../messages/convert-messages.ts";
import type {
  ConfigureTopicRequest,
  DeleteTopicRequest,
  PauseTopicRequest,
} from "../messages/messages.ts";
import { unaryHandler } from "./unary.ts";
import { listResponse } from "./long-list.ts";
import type { Clock } from "../../../ports/clock.ts";

export function topicServiceHandlers(
  events: EventsApi,
  clock: Clock,
): UntypedServiceImplementation {
  return {
    ConfigureTopic: unaryHandler(async (request: ConfigureTopicRequest) =>
      topicInfoToMessage(
        await events.configureTopic(request.topic, topicSettingsFromRequest(request)),
      ),
    ),
    ListTopics: unaryHandler(async () => {
      return listResponse(
        { clock, type: "ListTopicsResponse" },
        await events.listTopics(),
        (topics) => {
          return { topics: topics.map(topicInfoToMessage) };
        },
      );
    }),
    PauseTopic: unaryHandler(async (request: PauseTopicRequest) =>
      topicInfoToMessage(await events.pauseTopic(request.topic, !request.resume)),
    ),
    DeleteTopic: unaryHandler(async (request: DeleteTopicRequest) => ({
      deleted: await events.deleteTopic(request.topic),
    })),
  };
}
