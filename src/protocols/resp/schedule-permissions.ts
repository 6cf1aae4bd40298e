/** Maps the commands of commands/schedules.ts to their rows in the table of operations. */
import type { AccessRequest } from "../../engine/auth/access-request.ts";
import { eventOperations } from "../../engine/operations/event-operations.ts";
import type { OperationArguments, OperationScope } from "../../engine/operations/operation.ts";
import { asCommand, jsonField } from "./workflows/workflow-permissions.ts";

type Needs = (args: readonly Buffer[], scope: OperationScope) => readonly AccessRequest[];

/** The operation of each command, by the command's name. */
export const scheduleCommandOperations = new Map<string, keyof typeof eventOperations>([
  ["SCHEDULE.SET", "schedule"],
  ["SCHEDULE.LIST", "listSchedules"],
  ["SCHEDULE.PAUSE", "pauseSchedule"],
  ["SCHEDULE.RESUME", "pauseSchedule"],
  ["SCHEDULE.RUN", "runSchedule"],
  ["SCHEDULE.DELETE", "deleteSchedule"],
  ["EVENT.POLICY", "setFailurePolicy"],
]);

export const schedulePermissions = Array.from(
  scheduleCommandOperations,
  ([name, operation]): [string, Needs] => {
    const command = name.toLowerCase();
    const needs: Needs = (args, scope) => {
      // The first request is the operation's own. The others are for publishing and consuming.
      return eventOperations[operation]
        .needs(operationArguments(name, args), scope)
        .map((request, at) => (at === 0 ? asCommand(command, request) : request));
    };
    return [command, needs];
  },
);

function operationArguments(name: string, [first, second]: readonly Buffer[]): OperationArguments {
  const topic = first?.toString();
  if (name === "SCHEDULE.SET") return [{ topic }];
  if (name !== "EVENT.POLICY") return [topic];
  return [topic, { deadLetterTopic: jsonField(second, "deadLetterTopic") }];
}
