/** Cancels or retries the selected runs one by one, and reports each run that was not changed. */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { WorkflowRunSummary } from "../../api/schemas.ts";
import { toApiError } from "../../api/request.ts";
import { Button } from "../../parts/button.tsx";
import { currentDialog, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { hasPermission } from "../../state/session.ts";
import { formatCount, plural } from "../../text/numbers.ts";
import { cancelRun, CancelFields, retryRun } from "./run-actions.tsx";
import { RunLink } from "./step-lanes.tsx";

interface Props {
  readonly runs: readonly WorkflowRunSummary[];
}

export function BulkRunActions({ runs }: Props) {
  const cancel = (
    <BulkDialog runs={runs} verb="Cancel" done="Cancelled" change={cancelRun}>
      <CancelFields />
    </BulkDialog>
  );
  const retry = (
    <BulkDialog runs={runs} verb="Retry" done="Retried" change={(run) => retryRun(run)}>
      <p>Each run continues at its failed step. Runs that need force stay failed.</p>
    </BulkDialog>
  );
  return (
    <div class="selection">
      <b>{formatCount(runs.length)} selected</b>
      <div class="actions">
        {hasPermission("cancelWorkflowRun") && (
          <Button kind="danger" onClick={() => openDialog(cancel)}>
            Cancel…
          </Button>
        )}
        {hasPermission("retryWorkflowRun") && (
          <Button onClick={() => openDialog(retry)}>Retry…</Button>
        )}
      </div>
    </div>
  );
}

interface BulkProps extends Props {
  readonly verb: "Cancel" | "Retry";
  readonly done: string;
  readonly change: (run: WorkflowRunSummary, form: FormValueGetter) => Promise<unknown>;
  readonly children: ComponentChildren;
}

function BulkDialog({ runs, verb, done, change, children }: BulkProps) {
  const changed = useSignal(0);
  const all = plural(runs.length, "run");
  const summary = (): string => `${done} ${formatCount(changed.value)} of ${all}`;
  const submit = async (form: FormValueGetter): Promise<string> => {
    const dialog = currentDialog.peek();
    const problems = [];
    for (const run of runs) {
      if (currentDialog.peek() !== dialog) break;
      try {
        await change(run, form);
        changed.value++;
      } catch (error) {
        problems.push(
          <p>
            <RunLink workflow={run.workflow} id={run.id} />
            <br />
            {toApiError(error).message}
          </p>,
        );
      }
    }
    if (problems.length === 0) return summary();
    openDialog(<Dialog title={summary()}>{problems}</Dialog>);
    return "";
  };
  return (
    <Dialog
      title={`${verb} ${all}`}
      action={`${verb} ${all}`}
      isDanger={verb === "Cancel"}
      confirm={runs.length}
      onSubmit={submit}
    >
      {children}
      {changed.value > 0 && <p>{summary()}. Closing this dialog stops the rest.</p>}
    </Dialog>
  );
}
