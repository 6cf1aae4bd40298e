/**
 * Dialogs that reschedule and cancel events. Events selected by id are changed immediately, and
 * events selected by a filter are changed by a task on the server.
 */
import { callApi } from "../../api/call.ts";
import type { TaskFilter } from "../../api/tasks.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { TimeField, parseTimeField } from "../../parts/fields.tsx";
import { hasPermission } from "../../state/session.ts";
import { formatCount, plural } from "../../text/numbers.ts";
import { TaskDialog } from "../server/task-dialog.tsx";

export type EventSelection = { readonly topic: string } & (
  | { readonly ids: readonly string[] }
  | { readonly filter: Omit<TaskFilter, "topic"> }
);

export function EventActionButtons({ chosen }: { readonly chosen: EventSelection }) {
  const isOne = "ids" in chosen && chosen.ids.length === 1;
  return (
    <>
      {hasPermission("rescheduleEvents") && (
        <>
          <Button
            shortcut={["m", "move"]}
            onClick={() => openDialog(<Move chosen={chosen} at="in 1 h" />)}
          >
            Move to…
          </Button>
          <Button onClick={() => openDialog(<Move chosen={chosen} at="now" />)}>
            Deliver now…
          </Button>
        </>
      )}
      {hasPermission("cancelEvents") && (
        <Button
          kind="danger"
          shortcut={["Delete", "cancel"]}
          onClick={() => openDialog(<Cancel chosen={chosen} />)}
        >
          {isOne ? "Cancel event…" : "Cancel events…"}
        </Button>
      )}
    </>
  );
}

function Move({ chosen, at }: { readonly chosen: EventSelection; readonly at: string }) {
  const field = <TimeField label="New time" name="at" initial={at} isRequired />;
  const timeOf = (form: FormValueGetter) => ({ at: parseTimeField(form("at")) });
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
  const move = async (form: FormValueGetter): Promise<string> => {
    const { rescheduled } = await callApi("rescheduleEvents", {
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

function Cancel({ chosen }: { readonly chosen: EventSelection }) {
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
    outcome("Cancelled", (await callApi("cancelEvents", { topic, body: { ids } })).cancelled, ids);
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
  const rest =
    changed < ids.length ? `; ${formatCount(ids.length - changed)} had finished already` : "";
  return `${verb} ${plural(changed, "event")}${rest}`;
}
