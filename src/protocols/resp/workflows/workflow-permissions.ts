/** Derives the permissions of the workflow and batch commands from the table of operations. */
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";
import type { OperationScope } from "../../../engine/operations/operation.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../../models/events/run-data/run-types.ts";
import { jobArgumentsOfBatch } from "./batch-command.ts";
import { runCommands, runWorkerCommands } from "./workflow-command-names.ts";

type Needs = (args: readonly Buffer[], scope: OperationScope) => readonly AccessRequest[];

const onRuns = Array.from(runCommands, ([name, operationName]): [string, Needs] => {
  const operation = eventOperations[operationName];
  const command = name.toLowerCase();
  const needs: Needs = (args, scope) => {
    const { topic, namespace = scope.namespace } = targetOf(name, String(args[0]), scope);
    const steps = name === "WORKFLOW.SAVE" ? jsonField(args[2], "steps") : undefined;
    // The first request is the operation's own. Any others are for the children that it starts.
    return operation.needs([{ topic, steps }], scope).map((request, at) => {
      const namespaces = [...request.namespaces, toBinaryString(namespace)];
      return at === 0 ? { ...asCommand(command, request), namespaces } : request;
    });
  };
  return [command, needs];
});

const onBatch: Needs = (args, scope) => {
  const topics = new Set(jobArgumentsOfBatch(args).map((job) => jsonField(job, "topic")));
  return [...topics]
    .flatMap((topic) => eventOperations.publish.needs([{ topic }], scope))
    .map((request) => asCommand("event.batch", request));
};

export const workflowPermissions: readonly [string, Needs][] = [
  ...onRuns,
  ["event.batch", onBatch],
];

function targetOf(
  name: string,
  first: string,
  scope: OperationScope,
): { topic?: string; namespace?: string } {
  if (runWorkerCommands.has(name)) return scope.topicOfDelivery?.(first) ?? {};
  return { topic: name === "WORKFLOW.READ" ? first : WORKFLOW_TOPIC_PREFIX + first };
}

/** Lets ACL rules name either the command or the operation that it is a form of. */
export function asCommand(command: string, request: AccessRequest): AccessRequest {
  if (command === request.command) return request;
  const rules = [...(request.rules ?? []), `+${request.command}`, `-${request.command}`];
  return { ...request, command, rules };
}

/** The handler refuses an argument that is not JSON. */
export function jsonField(json: Buffer | undefined, field: string): unknown {
  return readUnvalidatedField(
    tryOrUndefined((): unknown => JSON.parse(String(json))),
    field,
  );
}
