/**
 * The operations and types of bulk tasks. The console calls the routes by their former name,
 * /api/v1/jobs, because during a rolling upgrade its requests may be forwarded to a leader that
 * runs 0.2.0 and has no /api/v1/tasks.
 */
import type { Job, JobFilter } from "./schemas.ts";

export type Task = Job;
export type TaskFilter = JobFilter;

export const taskOperations = {
  start: "startJob",
  list: "listJobs",
  get: "getJob",
  pause: "pauseJob",
  resume: "resumeJob",
  stop: "stopJob",
} as const;

/** Returns the permission that is needed to start or control a task with this action. */
export function taskPermission(action: Task["action"]): `startJob:${string}` {
  return `startJob:${action}`;
}
