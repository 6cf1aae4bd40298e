/** Serves TopicService, which configures, lists, pauses and deletes topics. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import { topicMessage, topicSettings } from "../messages/convert-messages.ts";
import type {
  ConfigureTopicRequest,
  DeleteTopicRequest,
  PauseTopicRequest,
} from "../messages/messages.ts";
import { unary } from "./unary.ts";

export function topicServiceHandlers(events: EventsApi): UntypedServiceImplementation {
  return {
    ConfigureTopic: unary(async (request: ConfigureTopicRequest) =>
      topicMessage(await events.configureTopic(request.topic, topicSettings(request))),
    ),
    ListTopics: unary(async () => ({ topics: (await events.listTopics()).map(topicMessage) })),
    PauseTopic: unary(async (request: PauseTopicRequest) =>
      topicMessage(await events.pauseTopic(request.topic, !request.resume)),
    ),
    DeleteTopic: unary(async (request: DeleteTopicRequest) => ({
      deleted: await events.deleteTopic(request.topic),
    })),
  };
}
