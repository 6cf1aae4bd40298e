/** The controls that start, signal, cancel, retry and fork a workflow run. */
import { callApi, JsonText } from "../../api/call.ts";
import type { WorkflowRun, WorkflowRunSummary } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, parseTimeField, TimeField } from "../../parts/fields.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { runWithNotice } from "../../state/notices.ts";
import { hasPermission } from "../../state/session.ts";
import { parseTags } from "../../text/filter-line.ts";
import { isJson, buildJsonObject } from "../../text/json-text.ts";
import { isRunActive } from "./run-state.ts";

const jsonHint = 'JSON, such as {"plan": "pro"} or "text". Empty is null';

export function RunActions({ run }: { readonly run: WorkflowRun }) {
  const { id, state, needsForce } = run;
  const isOpen = isRunActive(run) || state === "failed";
  const retry = () =>
    needsForce ? askToForce(run) : runWithNotice(retryRun(run), `Retrying ${id}`);
  return (
    <>
      <ForkButton run={run} />
      {isOpen && hasPermission("signalWorkflowRun") && (
        <Button onClick={() => openDialog(<SignalDialog run={run} />)}>Send a signal…</Button>
      )}
      {isOpen && hasPermission("cancelWorkflowRun") && (
        <Button kind="danger" shortcut={["Delete", "cancel"]} onClick={() => askToCancel(run)}>
          Cancel run…
        </Button>
      )}
      {state === "failed" && hasPermission("retryWorkflowRun") && (
        <Button kind="primary" shortcut={["r", "retry"]} onClick={retry}>
          {needsForce ? "Retry with force…" : "Retry from the failed step"}
        </Button>
      )}
    </>
  );
}

export async function retryRun(
  { workflow, id }: WorkflowRunSummary,
  force = false,
): Promise<string> {
  const { retried } = await callApi("retryWorkflowRun", { workflow, id, force });
  if (!retried) throw new Error(`${id} is not a failed run`);
  return `Retrying ${id}`;
}

function askToForce(run: WorkflowRun): void {
  const text =
    "This run ran steps after its failure, which may have reversed earlier steps, as a refund " +
    "reverses a charge. A retry does not repeat the earlier steps. Fork the run to repeat them.";
  const question = { title: `Retry ${run.id}`, action: "Retry with force", confirm: "force", text };
  confirmAction(question, () => retryRun(run, true));
}

/** Cancels a run. The form must contain CancelFields. */
export async function cancelRun(
  { workflow, id }: WorkflowRunSummary,
  form: FormValueGetter,
): Promise<string> {
  const undo = form("undo") === "yes";
  const { cancelled } = await callApi("cancelWorkflowRun", { workflow, id, undo });
  if (!cancelled) throw new Error(`${id} has ended, or is already being cancelled`);
  return `Cancelled ${id}`;
}

export function CancelFields() {
  return (
    <>
      <p>A cancelled run and its children stop for good.</p>
      <Field
        label="Finished steps"
        name="undo"
        options={[
          ["yes", "Run their undo functions"],
          ["no", "Do not undo them"],
        ]}
      />
    </>
  );
}

function askToCancel(run: WorkflowRun): void {
  openDialog(
    <Dialog
      title={`Cancel ${run.id}`}
      action="Cancel the run"
      isDanger
      onSubmit={(form) => cancelRun(run, form)}
    >
      <CancelFields />
    </Dialog>,
  );
}

export function ForkButton({ run, from }: { readonly run: WorkflowRun; readonly from?: string }) {
  if (!hasPermission("forkWorkflowRun")) return null;
  const { workflow, id } = run;
  const fork = async (form: FormValueGetter): Promise<string> => {
    const body = { id: form("id"), from };
    const { forked } = await callApi("forkWorkflowRun", { workflow, id, body });
    if (!forked) throw new Error(`${workflow} already has a run ${body.id}`);
    navigate(pageUrl("run", { workflow, id: body.id }));
    return `Started ${body.id}`;
  };
  const dialog = (
    <Dialog title={`Fork ${id}`} action="Fork" onSubmit={fork}>
      <p>
        A new run gets the same input, and runs {from ? `${from} and all later` : "all"} steps
        again, with their side effects.
      </p>
      <Field label="New id" name="id" initial={`${id}-fork`} isRequired />
    </Dialog>
  );
  return (
    <Button onClick={() => openDialog(dialog)}>{from ? "Fork from this step…" : "Fork…"}</Button>
  );
}

function SignalDialog({ run: { workflow, id, steps } }: { readonly run: WorkflowRun }) {
  const awaited = steps.flatMap(({ state, signal, signals }) =>
    state === "waiting" ? (signals ?? signal ?? []) : [],
  );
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
    const body = bodyOf({
      id: JSON.stringify(id),
      input: typedJson(form("input")),
      ...(form("tags") && { meta: JSON.stringify(parseTags(form("tags"))) }),
      ...(form("at") && { at: String(parseTimeField(form("at"))) }),
    });
    const { started } = await callApi("startWorkflowRun", { workflow, body });
    if (!started) throw new Error(`${workflow} already has a run ${id}`);
    navigate(pageUrl("run", { workflow, id }));
    return `Started ${id}`;
  };
  return (
    <Dialog title={`Start a run of ${workflow}`} action="Start" onSubmit={start}>
      <Field label="Id" name="id" isRequired />
      <Field label="Input" name="input" rows={5} hint={jsonHint} />
      <Field label="Tags" name="tags" hint="Such as tenant=acme" />
      <TimeField label="Due" name="at" hint="Empty is now" />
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
