/** The selector with which a job's handle calls cancel(). It is not part of the public interface. */
import type { EventChange } from "../../models/events/changes/pending-event-editor.ts";
import type { EventSelector } from "./events-api.ts";

export interface JobSelector extends EventSelector {
  /** Leaves an event that the group "workers" has finished, even if other groups have not. */
  readonly unlessEnded?: boolean;
}

export function createCancelChange({ unlessEnded }: Omit<JobSelector, "topic">): EventChange {
  return { kind: "cancel", unlessEnded: unlessEnded === true };
}
