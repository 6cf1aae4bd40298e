/** The dialogs that redeliver or purge the dead letters with one error. */
import { call } from "../../api/call.ts";
import type { DeadLetterError } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { close } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { TimeField, typedTime } from "../../parts/fields.tsx";
import { go, link } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { act } from "../../state/notices.ts";
import { useAnswer } from "../../state/poll.ts";
import { distance } from "../../text/times.ts";
import { TaskDialog } from "../server/task-dialog.tsx";

/** An error that occurred within this period is considered ongoing. */
export const STILL_MS = 120_000;

interface Props {
  readonly error: DeadLetterError;
}

export function Retry({ error: { topic, group, pattern, lastAt } }: Props) {
  const filter = { topic, group, pattern };
  const id = useAnswer("searchDeadLetters", { ...filter, limit: 1, payloadBytesMax: 0 }, Infinity)
    .value?.items[0]?.id;
  const tryOne = async (one: string): Promise<void> => {
    close();
    await act(
      call("redriveDeadLetters", { topic, body: { group, ids: [one] } }),
      `${one} will be delivered to ${group} again`,
    );
    go(link("event", { topic, id: one }));
  };
  const more = (form: Form) => ({ at: typedTime(form("at")) });
  return (
    <TaskDialog
      title={`Deliver again to ${group}`}
      verb="Deliver"
      noun="event"
      task={{ action: "retry", filter }}
      more={more}
    >
      {now() - lastAt < STILL_MS && (
        <p class="problem">
          {group} failed with this error {distance(lastAt, now())}. The events will probably fail
          again.
        </p>
      )}
      {id !== undefined && (
        <p>
          Try one first: <Button onClick={() => tryOne(id)}>Deliver only {id}</Button>
        </p>
      )}
      <TimeField label="Start" name="at" initial="now" isRequired />
    </TaskDialog>
  );
}

export function Purge({ error: { topic, group, pattern } }: Props) {
  return (
    <TaskDialog
      title={`Purge dead letters of ${group}`}
      verb="Purge"
      noun="dead letter"
      task={{ action: "purge", filter: { topic, group, pattern } }}
      isDanger
    >
      <p>Purged events count as done and cannot be delivered again.</p>
    </TaskDialog>
  );
}
