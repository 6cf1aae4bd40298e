/** Passes the caller's trace context to the first event of a run, as a publish does. */
import type { RunCommand, StartRunRequest } from "../../models/events/run-data/run-requests.ts";
import { activeTraceFields } from "../../ports/trace-context.ts";
import { checkRunRequest } from "./run-request-shapes.ts";
import type { RunsApi } from "./runs-api.ts";

/** Adds the active trace context to the runs and jobs that a valid command starts. */
export function withCallerTrace(command: RunCommand): RunCommand {
  const trace = activeTraceFields();
  if (trace === undefined) return command;
  const traced = (start: StartRunRequest) => ({ ...start, trace: start.trace ?? trace });
  if (command.operation === "startRun") return { ...command, request: traced(command.request) };
  if (command.operation !== "saveRun") return command;
  const steps = command.request.steps?.map((step) => {
    return step.start === undefined ? step : { ...step, start: traced(step.start) };
  });
  return { ...command, request: { ...command.request, steps } };
}

/** Like withCallerTrace(), for a request that leaves this process and may not be valid. */
export function requestWithCallerTrace<Request>(
  operation: keyof RunsApi,
  request: Request,
): Request {
  if (activeTraceFields() === undefined) return request;
  checkRunRequest(operation, request);
  return withCallerTrace({ operation, request } as RunCommand).request as Request;
}
