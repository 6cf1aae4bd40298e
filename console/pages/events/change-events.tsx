/**
 * Dialogs that reschedule and cancel events. Events selected by id are changed immediately, and
 * events selected by a filter are changed by a task on the server.
 */
import { call } from "../../api/call.ts";
import type { TaskFilter } from "../../api/tasks.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { TimeField, typedTime } from "../../parts/fields.tsx";
import { may } from "../../state/session.ts";
import { count, plural } from "../../text/figures.ts";
import { TaskDialog } from "../server/task-dialog.tsx";

export type Chosen = { readonly topic: string } & (
  | { readonly ids: readonly string[] }
  | { readonly filter: Omit<TaskFilter, "topic"> }
);

export function ChangeButtons({ chosen }: { readonly chosen: Chosen }) {
  const isOne = "ids" in chosen && chosen.ids.length === 1;
  return (
    <>
      {may("rescheduleEvents") && (
        <>
          <Button
            shortcut={["m", "move"]}
            onClick={() => open(<Move chosen={chosen} at="in 1 h" />)}
          >
            Move to…
          </Button>
          <Button onClick={() => open(<Move chosen={chosen} at="now" />)}>Deliver now…</Button>
        </>
      )}
      {may("cancelEvents") && (
        <Button
          kind="danger"
          shortcut={["Delete", "cancel"]}
          onClick={() => open(<Cancel chosen={chosen} />)}
        >
          {isOne ? "Cancel event…" : "Cancel events…"}
        </Button>
      )}
    </>
  );
}

function Move({ chosen, at }: { readonly chosen: Chosen; readonly at: string }) {
  const field = <TimeField label="New time" name="at" initial={at} isRequired />;
  const timeOf = (form: Form) => ({ at: typedTime(form("at")) });
  if ("filter" in chosen) {
    const filter = { ...chosen.filter, topic: chosen.topic };
    return (
      <TaskDialog
        title="Move all matching events"
        verb="Move"
        noun="event"
        task={{ action: "move", filter }}
        more={timeOf}
      >
        {field}
      </TaskDialog>
    );
  }
  const { topic, ids } = chosen;
  const move = async (form: Form): Promise<string> => {
    const { rescheduled } = await call("rescheduleEvents", {
      topic,
      body: { ids, ...timeOf(form) },
    });
    return outcome("Moved", rescheduled, ids);
  };
  return (
    <Dialog
      title={`Move ${named(ids)}`}
      action={`Move ${plural(ids.length, "event")}`}
      confirm={ids.length}
      onSubmit={move}
    >
      {field}
    </Dialog>
  );
}

function Cancel({ chosen }: { readonly chosen: Chosen }) {
  const warning = <p>Cancelled events are not delivered. This cannot be undone.</p>;
  if ("filter" in chosen) {
    const filter = { ...chosen.filter, topic: chosen.topic };
    return (
      <TaskDialog
        title="Cancel all matching events"
        verb="Cancel"
        noun="event"
        task={{ action: "cancel", filter }}
        isDanger
      >
        {warning}
      </TaskDialog>
    );
  }
  const { topic, ids } = chosen;
  const cancel = async (): Promise<string> =>
    outcome("Cancelled", (await call("cancelEvents", { topic, body: { ids } })).cancelled, ids);
  return (
    <Dialog
      title={`Cancel ${named(ids)}`}
      action={`Cancel ${plural(ids.length, "event")}`}
      isDanger
      confirm={ids.length}
      onSubmit={cancel}
    >
      {warning}
    </Dialog>
  );
}

function named(ids: readonly string[]): string {
  return ids.length === 1 ? String(ids[0]) : plural(ids.length, "event");
}

function outcome(verb: string, changed: number, ids: readonly string[]): string {
  const rest = changed < ids.length ? `; ${count(ids.length - changed)} had finished already` : "";
  return `${verb} ${plural(changed, "event")}${rest}`;
}
