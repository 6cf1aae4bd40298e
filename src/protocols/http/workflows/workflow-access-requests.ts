/** Lists the permissions that each action on a workflow run requires. */
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { ruleSetsOf } from "../../../engine/auth/access.ts";
import type { UserPermissions } from "../../../engine/auth/access.ts";
import { sampleNameForPattern } from "../../../engine/auth/example-names.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../../models/events/run-data/run-types.ts";

const EXAMPLES_MAX = 64;

const operationOfAction = {
  list: eventOperations.listRuns,
  read: eventOperations.getRun,
  watch: eventOperations.readOutput,
  start: eventOperations.startRun,
  signal: eventOperations.signalRun,
  cancel: eventOperations.cancelRun,
  retry: eventOperations.retryRun,
  fork: eventOperations.forkRun,
  claim: eventOperations.claimRun,
  save: eventOperations.saveRun,
};

export type WorkflowAction = keyof typeof operationOfAction;

export function workflowAccessRequests(
  action: WorkflowAction,
  topic: string,
  namespace: string,
): readonly AccessRequest[] {
  const requests = operationOfAction[action].needs([{ topic }], { namespace });
  if (action !== "claim" && action !== "save") return requests;
  // A worker cannot do without the values, so it is refused where they would be hidden.
  return requests.map((each) => ({ ...each, rules: [...(each.rules ?? []), "-@payloads"] }));
}

/** Returns the additional permissions for retrying a run that has a document of 0.2.0. */
export function documentRetryAccessRequests(
  topic: string,
  namespace: string,
): readonly AccessRequest[] {
  const scope = { namespace, bucket: topic };
  return [
    ...documentOperations.findOne.needs([], scope),
    ...documentOperations.updateOne.needs([], scope),
    ...eventOperations.publish.needs([{ topic }, { replace: true }], scope),
    ...eventOperations.result.needs([topic], scope),
    ...eventOperations.redriveDeadLetters.needs([{ topic }], scope),
  ];
}

/** Topics to try in order to learn whether a user may act on any workflow. */
export function topicsForPermissionProbe({ state }: UserPermissions): readonly string[] {
  const patterns = ruleSetsOf(state).flatMap(({ keys }) => keys.map(({ pattern }) => pattern));
  const names = patterns
    .map((pattern) =>
      sampleNameForPattern(pattern.startsWith("*") ? WORKFLOW_TOPIC_PREFIX + pattern : pattern),
    )
    .filter((name) => name.startsWith(WORKFLOW_TOPIC_PREFIX))
    .slice(0, EXAMPLES_MAX);
  return [`${WORKFLOW_TOPIC_PREFIX}x`, ...names].map((name) =>
    Buffer.from(name, "latin1").toString(),
  );
}
