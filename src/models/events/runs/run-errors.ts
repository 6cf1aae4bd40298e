/** The errors about workflow runs that the server and the library share. */
import { CronosError } from "../../../base/errors.ts";
import type { RunAddress } from "../run-data/run-requests.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../run-data/run-types.ts";

export function workflowOfTopic(topic: string): string {
  return topic.slice(WORKFLOW_TOPIC_PREFIX.length);
}

export function formatRunLabel({ topic, id }: RunAddress): string {
  return `Run ${id} of workflow ${workflowOfTopic(topic)}`;
}

export function unknownRunError(run: RunAddress): CronosError {
  return new CronosError("NOT_FOUND", `${formatRunLabel(run)} does not exist, or has expired`);
}

export function unknownStepError(run: RunAddress, step: string): CronosError {
  return new CronosError("NOT_FOUND", `${formatRunLabel(run)} has no step "${step}"`);
}

export function runTakenError(run: RunAddress): CronosError {
  const text = `${formatRunLabel(run)} has a newer revision: it has moved on, was cancelled, or another worker has it`;
  return new CronosError("NOT_FOUND", text);
}

export function needsForceError(run: RunAddress): CronosError {
  const cause = "it ran steps after its failure, which may have reversed earlier steps";
  const advice = "Start a new run, or retry it with force";
  const text = `${formatRunLabel(run)} is not retried: ${cause}. ${advice}`;
  return new CronosError("INVALID_ARGUMENT", text);
}

export function forkDuringUndoError(run: RunAddress): CronosError {
  const text = `${formatRunLabel(run)} is being undone: fork it from a step after it has ended`;
  return new CronosError("INVALID_ARGUMENT", text);
}

export function disownedChildError(run: RunAddress): CronosError {
  const cause = "its parent was undone or cancelled. Retry the parent, or this run with force";
  return new CronosError("INVALID_ARGUMENT", `${formatRunLabel(run)} is not retried: ${cause}`);
}
