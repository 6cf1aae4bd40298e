/** Serves ScheduleService, which manages recurring schedules. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import {
  scheduleInputFromRequest,
  scheduleToMessage,
  fieldIfSet,
} from "../messages/convert-messages.ts";
import type {
  CreateScheduleRequest,
  DeleteScheduleRequest,
  ListSchedulesRequest,
  PauseScheduleRequest,
  PreviewScheduleRequest,
  RunScheduleRequest,
  RunScheduleResponse,
} from "../messages/messages.ts";
import { paginateSchedules } from "./schedule-pages.ts";
import { unaryHandler } from "./unary.ts";
import { listResponse } from "./long-list.ts";
import type { Clock } from "../../../ports/clock.ts";

export function scheduleServiceHandlers(
  events: EventsApi,
  clock: Clock,
): UntypedServiceImplementation {
  return {
    CreateSchedule: unaryHandler(async (request: CreateScheduleRequest) =>
      scheduleToMessage(await events.schedule(scheduleInputFromRequest(request))),
    ),
    ListSchedules: unaryHandler(async (request: ListSchedulesRequest) => {
      const schedules = await events.listSchedules(fieldIfSet("topic", request.topic).topic);
      if (request.limit !== 0 || request.page_token !== "")
        return paginateSchedules(schedules, request);
      return listResponse({ clock, type: "ListSchedulesResponse" }, schedules, (some) => {
        return paginateSchedules(some, request);
      });
    }),
    PauseSchedule: unaryHandler(async (request: PauseScheduleRequest) => {
      const { topic, name, resume } = request;
      return scheduleToMessage(await events.pauseSchedule(topic, name, !resume));
    }),
    RunSchedule: unaryHandler(async (request: RunScheduleRequest): Promise<RunScheduleResponse> => {
      const run = await events.runSchedule(request.topic, request.name);
      const { id: message_id, offset, partition: partition_id, at: schedule_ts } = run;
      return { message_id, offset, partition_id, schedule_ts };
    }),
    DeleteSchedule: unaryHandler(async (request: DeleteScheduleRequest) => ({
      deleted: await events.deleteSchedule(request.topic, request.name),
    })),
    PreviewSchedule: unaryHandler(async (request: PreviewScheduleRequest) => ({
      run_ts: await events.previewSchedule(
        {
          cron: request.cron,
          ...fieldIfSet("timeZone", request.time_zone),
          ...fieldIfSet("startAt", request.start_ts),
          ...fieldIfSet("endAt", request.end_ts),
        },
        { ...fieldIfSet("count", request.count), ...fieldIfSet("from", request.from_ts) },
      ),
    })),
  };
}
