/** Loads a run with a few of its steps, so that a long run opens as quickly as a short one. */
import { callApi } from "../../api/call.ts";
import type { WorkflowRun, WorkflowStep } from "../../api/schemas.ts";

export const STEPS_PER_PAGE = 50;

/** `steps` has the last steps, which describe the run's state. `page` has the steps to show. */
export interface LoadedRun extends WorkflowRun {
  readonly page: readonly WorkflowStep[];
  readonly skipped: number;
}

/** Without `skip`, the page has the last steps. */
export async function loadRun(
  address: Pick<WorkflowRun, "workflow" | "id">,
  skip: string | undefined,
  signal: AbortSignal,
): Promise<LoadedRun> {
  const read = async (after: number, limit = STEPS_PER_PAGE): Promise<readonly WorkflowStep[]> => {
    const { items, next } = await callApi(
      "listWorkflowSteps",
      { ...address, after, limit },
      signal,
    );
    // Large results make a response shorter than its limit.
    if (next === undefined || items.length === limit) return items;
    return [...items, ...(await read(Number(next), limit - items.length))];
  };
  // A poll slows down with the time that it takes, so send these requests together.
  const [run, steps] = await Promise.all([
    callApi("getWorkflowRun", { ...address, history: false }, signal),
    read(-STEPS_PER_PAGE),
  ]);
  const last = Math.max(0, (run.stepCount ?? 0) - STEPS_PER_PAGE);
  const skipped = /^\d+$/.test(skip ?? "") ? Math.min(Number(skip), last) : last;
  return { ...run, steps, skipped, page: skipped === last ? steps : await read(skipped) };
}
