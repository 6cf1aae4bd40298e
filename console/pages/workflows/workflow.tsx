/** The page that lists the runs of one workflow. */
import { callApi } from "../../api/call.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { PageHeading } from "../../parts/layout.tsx";
import { navigate, pageUrl, urlParam } from "../../state/address.ts";
import { hasPermission } from "../../state/session.ts";
import { WORKFLOW_PREFIX } from "../../text/job-names.ts";
import { StartDialog } from "./run-actions.tsx";
import { RunList } from "./run-list.tsx";

export function WorkflowPage() {
  const workflow = urlParam("workflow") ?? "";
  return (
    <>
      <p class="crumbs">
        <a href={pageUrl("workflows")}>Workflows</a> / workflow
      </p>
      <PageHeading title={workflow}>
        <a href={pageUrl("topic", { topic: WORKFLOW_PREFIX + workflow })}>Topic and workers</a>
        <Button
          shortcut={["f", "find a run"]}
          onClick={() => openDialog(<Find workflow={workflow} />)}
        >
          Find a run…
        </Button>
        {hasPermission("startWorkflowRun") && (
          <Button kind="primary" onClick={() => openDialog(<StartDialog workflow={workflow} />)}>
            Start a run…
          </Button>
        )}
      </PageHeading>
      <RunList workflow={workflow} />
    </>
  );
}

function Find({ workflow }: { readonly workflow: string }) {
  const find = async (form: FormValueGetter): Promise<string> => {
    const { id } = await callApi("getWorkflowRun", { workflow, id: form("id"), history: false });
    navigate(pageUrl("run", { workflow, id }));
    return "";
  };
  return (
    <Dialog title={`Find a run of ${workflow}`} action="Open" onSubmit={find}>
      <Field label="Id" name="id" isRequired />
    </Dialog>
  );
}
