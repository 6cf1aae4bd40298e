/**
 * Lists the permissions that each action on a workflow run requires, based on the calls that the
 * library makes for it.
 */
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { ruleSetsOf } from "../../../engine/auth/access.ts";
import type { UserPermissions } from "../../../engine/auth/access.ts";
import { sampleNameForPattern } from "../../../engine/auth/example-names.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { WORKFLOW_STORAGE_NAME_PREFIX } from "../../../jobs/workflows/run-record.ts";

const EXAMPLES_MAX = 64;

export type WorkflowAction = "read" | "start" | "signal" | "cancel" | "retry";

/** `topic` is the name of the workflow's topic and bucket. */
export function workflowAccessRequests(
  action: WorkflowAction,
  topic: string,
  namespace: string,
): readonly AccessRequest[] {
  const scope = { namespace, bucket: topic };
  const read = documentOperations.findOne.needs([], scope);
  const update = documentOperations.updateOne.needs([], scope);
  const publish = eventOperations.publish.needs([{ topic }, { replace: true }], scope);
  switch (action) {
    case "read":
      return read;
    case "start":
      return [...update, ...publish];
    case "signal":
      return [...read, ...update, ...publish];
    case "cancel":
      return [...read, ...update, ...eventOperations.cancel.needs([{ topic }], scope)];
    case "retry": {
      const result = eventOperations.result.needs([topic], scope);
      const redrive = eventOperations.redriveDeadLetters.needs([{ topic }], scope);
      return [...read, ...update, ...publish, ...result, ...redrive];
    }
  }
}

/** Topics to try in order to learn whether a user may act on any workflow. */
export function topicsForPermissionProbe({ state }: UserPermissions): readonly string[] {
  const patterns = ruleSetsOf(state).flatMap(({ keys }) => keys.map(({ pattern }) => pattern));
  const names = patterns
    .map((pattern) =>
      sampleNameForPattern(
        pattern.startsWith("*") ? WORKFLOW_STORAGE_NAME_PREFIX + pattern : pattern,
      ),
    )
    .filter((name) => name.startsWith(WORKFLOW_STORAGE_NAME_PREFIX))
    .slice(0, EXAMPLES_MAX);
  return [`${WORKFLOW_STORAGE_NAME_PREFIX}x`, ...names].map((name) =>
    Buffer.from(name, "latin1").toString(),
  );
}
