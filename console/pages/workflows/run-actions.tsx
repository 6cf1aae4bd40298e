/** The controls that start, signal, cancel and retry a workflow run. */
import { callApi, JsonText } from "../../api/call.ts";
import type { WorkflowRun } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { runWithNotice } from "../../state/notices.ts";
import { hasPermission } from "../../state/session.ts";
import { isJson, buildJsonObject } from "../../text/json-text.ts";
import { isRunActive } from "./run-state.ts";

const jsonHint = 'JSON, such as {"plan": "pro"} or "text". Empty is null';

export function RunActions({ run }: { readonly run: WorkflowRun }) {
  const { workflow, id, state } = run;
  const retry = async (): Promise<void> => {
    const { retried } = await callApi("retryWorkflowRun", { workflow, id });
    if (!retried) throw new Error(`${id} is no longer failed`);
  };
  return (
    <>
      {(isRunActive(run) || state === "failed") && hasPermission("signalWorkflowRun") && (
        <Button onClick={() => openDialog(<SignalDialog run={run} />)}>Send a signal…</Button>
      )}
      {isRunActive(run) && hasPermission("cancelWorkflowRun") && (
        <Button kind="danger" shortcut={["Delete", "cancel"]} onClick={() => askToCancel(run)}>
          Cancel run…
        </Button>
      )}
      {state === "failed" && hasPermission("retryWorkflowRun") && (
        <Button
          kind="primary"
          shortcut={["r", "retry"]}
          onClick={() => runWithNotice(retry(), `Retrying ${id}`)}
        >
          Retry from the failed step
        </Button>
      )}
    </>
  );
}

function askToCancel({ workflow, id }: WorkflowRun): void {
  const text = "The run and its children stop for good. Finished steps are not undone.";
  confirmAction({ title: `Cancel ${id}`, action: "Cancel the run", text }, async () => {
    const { cancelled } = await callApi("cancelWorkflowRun", { workflow, id });
    return cancelled ? `Cancelled ${id}` : `${id} had ended already`;
  });
}

function SignalDialog({ run: { workflow, id, steps } }: { readonly run: WorkflowRun }) {
  const awaited = steps.flatMap(({ state, signal }) => (state === "waiting" ? (signal ?? []) : []));
  const send = async (form: FormValueGetter): Promise<string> => {
    const body = bodyOf({ name: JSON.stringify(form("name")), data: typedJson(form("data")) });
    const { signalled } = await callApi("signalWorkflowRun", { workflow, id, body });
    if (!signalled) throw new Error(`${id} has ended, so the signal was not sent`);
    return `Sent ${form("name")} to ${id}`;
  };
  return (
    <Dialog title={`Send a signal to ${id}`} action="Send" onSubmit={send}>
      <Field label="Signal" name="name" initial={awaited[0]} suggestions={awaited} isRequired />
      <Field label="Data" name="data" rows={5} hint={jsonHint} />
    </Dialog>
  );
}

export function StartDialog({ workflow }: { readonly workflow: string }) {
  const start = async (form: FormValueGetter): Promise<string> => {
    const id = form("id");
    const body = bodyOf({ id: JSON.stringify(id), input: typedJson(form("input")) });
    const { started } = await callApi("startWorkflowRun", { workflow, body });
    if (!started) throw new Error(`${workflow} already has a run ${id}`);
    navigate(pageUrl("run", { workflow, id }));
    return `Started ${id}`;
  };
  return (
    <Dialog title={`Start a run of ${workflow}`} action="Start" onSubmit={start}>
      <Field label="Id" name="id" isRequired />
      <Field label="Input" name="input" rows={5} hint={jsonHint} />
    </Dialog>
  );
}

function typedJson(text: string): string {
  if (text.trim() === "") return "null";
  if (isJson(text)) return text;
  throw new Error("The value is not valid JSON. Put text in double quotes");
}

/** Builds a request body from fields whose values are already JSON text. */
function bodyOf(fields: Readonly<Record<string, string>>) {
  return JsonText.of(buildJsonObject(Object.entries(fields)));
}
