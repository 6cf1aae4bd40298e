/** Serves ScheduleService, which manages recurring schedules. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import { scheduleInput, scheduleMessage, whenSet } from "../messages/convert-messages.ts";
import type {
  CreateScheduleRequest,
  DeleteScheduleRequest,
  ListSchedulesRequest,
  PauseScheduleRequest,
  PreviewScheduleRequest,
  RunScheduleRequest,
  RunScheduleResponse,
} from "../messages/messages.ts";
import { schedulePage } from "./schedule-pages.ts";
import { unary } from "./unary.ts";

export function scheduleServiceHandlers(events: EventsApi): UntypedServiceImplementation {
  return {
    CreateSchedule: unary(async (request: CreateScheduleRequest) =>
      scheduleMessage(await events.schedule(scheduleInput(request))),
    ),
    ListSchedules: unary(async (request: ListSchedulesRequest) => {
      const schedules = await events.listSchedules(whenSet("topic", request.topic).topic);
      return schedulePage(schedules, request);
    }),
    PauseSchedule: unary(async (request: PauseScheduleRequest) => {
      const { topic, name, resume } = request;
      return scheduleMessage(await events.pauseSchedule(topic, name, !resume));
    }),
    RunSchedule: unary(async (request: RunScheduleRequest): Promise<RunScheduleResponse> => {
      const run = await events.runSchedule(request.topic, request.name);
      const { id: message_id, offset, partition: partition_id, at: schedule_ts } = run;
      return { message_id, offset, partition_id, schedule_ts };
    }),
    DeleteSchedule: unary(async (request: DeleteScheduleRequest) => ({
      deleted: await events.deleteSchedule(request.topic, request.name),
    })),
    PreviewSchedule: unary(async (request: PreviewScheduleRequest) => ({
      run_ts: await events.previewSchedule(
        {
          cron: request.cron,
          ...whenSet("timeZone", request.time_zone),
          ...whenSet("startAt", request.start_ts),
          ...whenSet("endAt", request.end_ts),
        },
        { ...whenSet("count", request.count), ...whenSet("from", request.from_ts) },
      ),
    })),
  };
}
